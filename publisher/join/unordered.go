package join

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/task"
)

// CompareUnordered compares two runs on the same items in different orders. Apart from rounding, each file that would be
// joined must have the same lines in both.
func CompareUnordered(first, second Outputs) *Difference {
	for _, name := range (Test{Wholes: []Outputs{first, second}}).names() {
		if !Can(name) && name != task.OutputStdout {
			continue
		}
		want := lines(name, first[name])
		got := lines(name, second[name])
		if IsTable(name) && at(want, 0) != at(got, 0) { // the columns may come in the order in which they first appear
			a := sortColumns(name, first[name])
			b := sortColumns(name, second[name])
			if at(a, 0) == at(b, 0) {
				want, got = a, b
			}
		}
		if text := unmatched(without(want, got), without(got, want)); text != "" {
			return &Difference{Text: strings.TrimPrefix(name, task.OutputDir) + text}
		}
	}
	return nil
}

// sortColumns returns the lines of a table with its columns in alphabetical order, or nil if their names are ambiguous.
func sortColumns(name string, table []byte) []string {
	var b bytes.Buffer
	t := text{rule: task.Join{Name: name, Header: 1}, sorted: true}
	if t.write(&b, slices.Values([][]byte{table})) != nil {
		return nil
	}
	return lines(name, b.Bytes())
}

// without returns the lines that have no exact partner among the others. They are sorted, so that a line's rounded
// partner is usually the first one left.
func without(all, others []string) (rest []string) {
	partners := map[string]int{}
	for _, line := range others {
		partners[line]++
	}
	for _, line := range all {
		partners[line]--
		if partners[line] < 0 {
			rest = append(rest, line)
		}
	}
	slices.Sort(rest)
	return rest
}

// maxSearched is how many bytes unmatched compares in vain before it only counts lines. Its search is quadratic at worst.
const maxSearched = 2 << 20

// unmatched describes a line that only one of two texts has, apart from rounding, or returns "". It overwrites got.
func unmatched(want, got []string) string {
	searched := 0
	for ; len(want) > 0 && searched < maxSearched; want = want[1:] {
		i := slices.IndexFunc(got, func(other string) bool { return differences(want[0], other) == nil })
		if i < 0 {
			return fmt.Sprintf(" loses the line %.100q.", want[0])
		}
		searched += i * len(want[0])
		copy(got[1:], got[:i])
		got = got[1:]
	}
	switch {
	case len(got) == len(want):
		return ""
	case len(want) == 0:
		return fmt.Sprintf(" gains the line %.100q.", got[0])
	}
	return " has a different number of lines."
}

package join

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/task"
)

// Outputs are what one run of a program wrote, by the names in task.OutputFile.
type Outputs map[string][]byte

// Test has the results of a sample, computed in parts and as a whole.
type Test struct {
	Items int
	Parts []Outputs

	// Wholes are runs with different seeds. Whatever differs among them is random, and is not compared.
	Wholes []Outputs
}

// Difference is the first place at which the joined parts of a test differ from its whole.
type Difference struct {
	Test int // its index
	Text string
	line int
}

const maxHeader = 16 // lines

// Learn returns the rules under which the parts of all tests make their wholes. Later tests may repeat items, so they
// count only for the files that several parts of the first test wrote.
func Learn(tests []Test) (rules []task.Join, _ *Difference) {
	for _, name := range tests[0].names() {
		rule := task.Join{Name: name}
		parts, whole := contents(tests[0].Parts, name), tests[0].Wholes[0][name]
		var d *Difference
		known := false
		switch {
		case len(parts) < 2:
			d = compare(tests[:1], rule)
		case Can(name) || name == task.OutputStdout:
			rule.Sparse = len(lines(name, whole)) != tests[0].Items
			rule, d = findHeader(tests, rule)
			known = slices.ContainsFunc(tests, func(t Test) bool { return t.showsHeader(name) })
		default:
			known = slices.ContainsFunc(parts, func(part []byte) bool { return !bytes.Equal(part, whole) })
		}
		if d != nil {
			d.Text = strings.TrimPrefix(name, task.OutputDir) + d.Text
			return nil, d
		}
		if known && len(rules) < task.MaxJoins {
			rules = append(rules, rule)
		}
	}
	return rules, nil
}

// CheckFormats returns an error if several parts wrote a file that no rule can join. The outputs are still compressed.
func CheckFormats(parts []Outputs, whole Outputs) error {
	for _, name := range (Test{Parts: parts, Wholes: []Outputs{whole}}).names() {
		files := contents(parts, name)
		if len(files) < 2 {
			continue
		}
		for _, file := range files {
			_, err := Unzip(name, file)
			if !Can(name) && !bytes.Equal(file, whole[name]) {
				err = Misfit("each task writes it from its part of the input, and " + OnlyKinds)
			}
			if err != nil {
				return fmt.Errorf("%s cannot be joined: %w", strings.TrimPrefix(name, task.OutputDir), err)
			}
		}
	}
	return nil
}

// names returns the names of a test's outputs. If they are random, it leaves out those that only parts have.
func (t Test) names() []string {
	all := Outputs{}
	for _, run := range t.Wholes {
		maps.Copy(all, run)
	}
	if len(all) == len(t.Wholes[0]) {
		for _, run := range t.Parts {
			maps.Copy(all, run)
		}
	}
	return slices.Sorted(maps.Keys(all))
}

// contents returns a file of each run that wrote it.
func contents(runs []Outputs, name string) (files [][]byte) {
	for _, run := range runs {
		if file, ok := run[name]; ok {
			files = append(files, file)
		}
	}
	return files
}

// showsHeader reports whether a wrong header would have made a difference.
func (t Test) showsHeader(name string) bool {
	return len(slices.DeleteFunc(contents(t.Parts, name), isBlank)) > 1 && !t.hasRandomLength(name)
}

// HasRandomLength reports whether chance decides how many lines a joined file has, so that it was not compared.
func (t Test) HasRandomLength() bool {
	return slices.ContainsFunc(t.names(), func(name string) bool {
		return (Can(name) || name == task.OutputStdout) && t.hasRandomLength(name)
	})
}

func (t Test) hasRandomLength(name string) bool {
	want := len(lines(name, t.Wholes[0][name]))
	return slices.ContainsFunc(t.Wholes, func(run Outputs) bool { return len(lines(name, run[name])) != want })
}

// findHeader returns the rule with the shortest header that passes all tests. Otherwise it returns the difference without
// a header or with one line of it, whichever comes later.
func findHeader(tests []Test, rule task.Join) (_ task.Join, latest *Difference) {
	for most := tests[0].headerLimit(rule.Name); rule.Header <= most; rule.Header++ {
		d := compare(tests, rule)
		if d == nil {
			return rule, nil
		}
		if latest == nil || rule.Header == 1 && cmp.Or(d.Test-latest.Test, d.line-latest.line) >= 0 {
			latest = d
		}
	}
	return rule, latest
}

// headerLimit returns how many lines of a file may be its header. A random line is not one.
func (t Test) headerLimit(name string) (n uint8) {
	if hasExt(name, ".npy") {
		return 0
	}
	first, last := lines(name, t.Wholes[0][name]), lines(name, t.Wholes[len(t.Wholes)-1][name])
	for n < maxHeader && at(first, int(n)) == at(last, int(n)) {
		n++
	}
	return n
}

func compare(tests []Test, rule task.Join) *Difference {
	for i, t := range tests {
		d := t.compare(rule.Name, func(w *bytes.Buffer, parts [][]byte) error {
			if len(parts) > 1 {
				return Write(w, rule, slices.Values(parts))
			}
			_, err := w.Write(slices.Concat(parts...))
			return err
		})
		if d == nil {
			continue
		}
		byName := func(w *bytes.Buffer, parts [][]byte) error {
			return (&text{rule: rule, sorted: true}).write(w, slices.Values(parts))
		}
		if rule.Header == 0 || !IsTable(rule.Name) || t.compare(rule.Name, byName) != nil {
			d.Test = i
			return d
		}
	}
	return nil
}

// compare passes the parts of a file, and each whole, through write.
func (t Test) compare(name string, write func(*bytes.Buffer, [][]byte) error) *Difference {
	if t.hasRandomLength(name) {
		return nil
	}
	runs := slices.AppendSeq([][]Outputs{t.Parts}, slices.Chunk(t.Wholes, 1))
	var texts [][]string
	for _, run := range runs {
		var b bytes.Buffer
		if err := write(&b, contents(run, name)); err != nil {
			return &Difference{Text: " cannot be joined: " + err.Error()}
		}
		texts = append(texts, lines(name, b.Bytes()))
	}
	got, want := texts[0], texts[1]
	isRandom := randomFields(texts[1:])
	matters := func(field int) bool { return !isRandom(field) }
	for k := range max(len(got), len(want)) {
		if k >= min(len(got), len(want)) || slices.ContainsFunc(differences(got[k], want[k]), matters) {
			return &Difference{line: k + 1, Text: fmt.Sprintf(" differs in line %d:\n    whole:  %s\n    joined: %s", k+1, show(want, k, got), show(got, k, want))}
		}
	}
	return nil
}

// show quotes line k of a text, from shortly before the place at which it differs from another text.
func show(text []string, k int, other []string) string {
	if k >= len(text) {
		return "(no such line)"
	}
	line, same := text[k], 0
	for same < min(len(line), len(at(other, k))) && line[same] == other[k][same] {
		same++
	}
	if same > 60 {
		line = "…" + line[same-40:]
	}
	return fmt.Sprintf("%.100q", line)
}

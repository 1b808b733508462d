package join

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/sheafgrid/sheaf/internal/text/lazyregexp"
)

// lines returns a file in the form in which it is compared. An array has a line for each row.
func lines(name string, file []byte) (all []string) {
	a, err := decodeArray(file)
	if isBlank(file) {
		return nil
	} else if err != nil || !hasExt(name, ".npy") {
		return strings.Split(strings.TrimSuffix(string(file), "\n"), "\n")
	}
	for row := range slices.Chunk(a.data, max(1, len(a.data)/int(max(1, a.rows)))) {
		var values any = row
		switch a.kind {
		case "'<f4'":
			values = make([]float32, len(row)/4)
		case "'<f8'":
			values = make([]float64, len(row)/8)
		case "'<i8'":
			values = make([]int64, len(row)/8)
		}
		_, _ = binary.Decode(row, binary.LittleEndian, values) // they fit
		all = append(all, fmt.Sprint(values))
	}
	return all
}

// fieldEnd divides a line of a table, of JSON or of prose into fields.
var fieldEnd = lazyregexp.New(`[\s,;|:=()\[\]{}"]`)

func fields(line string) []string { return fieldEnd.Split(strings.TrimSuffix(line, "\r"), -1) }

// at returns "" beyond the end of a list.
func at(list []string, k int) string {
	if k < len(list) {
		return list[k]
	}
	return ""
}

// firstRandomField returns the first field of a line that differs among several runs, or math.MaxInt if none does. Random text
// may have any number of fields, so those behind it cannot be compared either.
func firstRandomField(runs [][]string) int {
	first := math.MaxInt
	for _, run := range runs[1:] {
		for k, line := range run {
			first = min(first, firstDifference(line, at(runs[0], k)))
		}
	}
	return first
}

// firstDifference returns the first field in which two lines differ by more than rounding, or math.MaxInt.
func firstDifference(a, b string) int {
	if a == b {
		return math.MaxInt
	}
	x, y := fields(a), fields(b)
	for k := range max(len(x), len(y)) {
		if at(x, k) != at(y, k) && !sameNumber(at(x, k), at(y, k)) {
			return k
		}
	}
	return math.MaxInt
}

// sameNumber reports whether two fields are numbers that differ only by rounding: by the errors of float32 arithmetic,
// and by one in the last digit that was printed. Integers must be equal.
func sameNumber(a, b string) bool {
	x, errX := strconv.ParseFloat(a, 64)
	y, errY := strconv.ParseFloat(b, 64)
	_, decimalsA, _ := strings.Cut(a, ".")
	_, decimalsB, _ := strings.Cut(b, ".")
	decimals := max(len(decimalsA), len(decimalsB))
	tolerance := 1e-5*(1+math.Abs(min(x, y))) + math.Pow10(-max(2, decimals))
	return errX == nil && errY == nil && strings.ContainsAny(a+b, ".e") && math.Abs(x-y) <= tolerance && !math.IsInf(x-y, 0)
}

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

// randomFields returns a function that tells which fields of a line differ among several runs. If the number of fields is
// random too, nothing behind the first of them can be compared.
func randomFields(runs [][]string) func(field int) bool {
	random, from := map[int]bool{}, math.MaxInt
	for _, run := range runs[1:] {
		for k, line := range run {
			other := at(runs[0], k)
			differing := differences(line, other)
			for _, field := range differing {
				random[field] = true
			}
			if len(differing) > 0 && len(fields(line)) != len(fields(other)) {
				from = min(from, differing[0])
			}
		}
	}
	return func(field int) bool { return random[field] || field >= from }
}

// A long line is taken for a vector, whose small components have the absolute errors of its large ones.
const (
	vectorFields = 32
	vectorError  = 1e-5
)

// differences returns the fields in which two lines differ by more than rounding.
func differences(a, b string) (differing []int) {
	if a == b {
		return nil
	}
	x, y, slack := fields(a), fields(b), 0.
	if len(x) >= vectorFields {
		slack = vectorError
	}
	for k := range max(len(x), len(y)) {
		if at(x, k) != at(y, k) && !sameNumber(at(x, k), at(y, k), slack) {
			differing = append(differing, k)
		}
	}
	return differing
}

// sameNumber reports whether two fields are numbers that differ only by rounding: by the errors of float32 arithmetic,
// and by one in the last digit that was printed. Integers must be equal.
func sameNumber(a, b string, slack float64) bool {
	x, errX := strconv.ParseFloat(a, 64)
	y, errY := strconv.ParseFloat(b, 64)
	size := math.Abs(min(x, y))
	rounding := 1e-5 * size
	if !fitsFloat32(x, a) || !fitsFloat32(y, b) { // as with a Unix time, of which that share would be hours
		rounding = min(rounding, max(1, 1e-12*size))
	}
	tolerance := slack + rounding + 1.5*min(lastDigit(a), lastDigit(b))
	return errX == nil && errY == nil && strings.ContainsAny(a+b, ".eE") && math.Abs(x-y) <= tolerance && !math.IsInf(x-y, 0)
}

// fitsFloat32 reports whether a float32 could have been printed as a text with the value x.
func fitsFloat32(x float64, text string) bool {
	shortest := strconv.FormatFloat(x, 'g', -1, 32)
	return shortest == strconv.FormatFloat(x, 'g', -1, 64) || math.Abs(float64(float32(x))-x) <= lastDigit(text)
}

// lastDigit returns the value of a number's last digit. Trailing zeros may be missing, so it assumes at least two decimals.
func lastDigit(number string) float64 {
	mantissa, exponent, _ := strings.Cut(strings.ToLower(number), "e")
	_, decimals, _ := strings.Cut(mantissa, ".")
	power, _ := strconv.Atoi(exponent) // 0 if there is none
	return math.Pow10(power - max(2, len(decimals)))
}

package table

import (
	"encoding/json"
	"errors"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/sheafgrid/sheaf/internal/text/lazyregexp"
	"github.com/sheafgrid/sheaf/task"
)

// Field is a named value, as it was written.
type Field struct {
	Name string
	Text string
	json string // what stands for it in JSON, unless it is a string there
	file string // in an input column: what precedes Text in the task.Cell

	fortran  bool // Text has an E where the task printed a Fortran exponent
	numbered bool // Name has a suffix, because the task used the name for another value too
}

// Fields are an object whose keys keep their order.
type Fields []Field

// Named pairs the names of parameters with a task's values, of which there are as many.
func Named(names, values []string) Fields {
	fields := make(Fields, len(names))
	for i, name := range names {
		fields[i] = Field{Name: name, Text: values[i]}
	}
	return fields
}

// Parameters is like Named for the values of a job's task. In an input column, Text is the file's name.
func Parameters(spec *task.JobSpec, values []string) Fields {
	fields := Named(spec.Parameters(), values)
	for i, f := range fields {
		if spec.Split.Kind == task.SplitTable && spec.Split.Table.Columns[i].Input != "" {
			c, _ := task.ParseCell(f.Text) // an empty value has no name
			fields[i].Text, fields[i].file = c.Name, strings.TrimSuffix(f.Text, c.Name)
		}
	}
	return fields
}

// Cell returns a parameter's value as the job's table has it. In an input column, that includes the file's digest.
func (f Field) Cell() string { return f.file + f.Text }

// Key identifies a point of a sweep, whatever the order of its parameters.
func (fs Fields) Key() string {
	var pairs []string
	for _, f := range fs {
		pairs = append(pairs, f.Name+"="+f.Cell())
	}
	slices.Sort(pairs)
	return strings.Join(pairs, "\t")
}

// find looks first where most rows have the name.
func (fs Fields) find(name string, usual int) (text string, ok bool) {
	if usual < len(fs) && fs[usual].Name == name {
		return fs[usual].Text, true
	}
	for i := range fs {
		if fs[i].Name == name {
			return fs[i].Text, true
		}
	}
	return "", false
}

// MarshalJSON writes printed numbers as numbers, with all their digits.
func (fs Fields) MarshalJSON() ([]byte, error) { return []byte(fs.encode(true)), nil }

// encode writes an object, or a list of the values.
func (fs Fields) encode(object bool) string {
	items := make([]string, len(fs))
	for i, f := range fs {
		if items[i] = f.json; f.json == "" {
			items[i] = quote(f.Text)
		}
		if object {
			items[i] = quote(f.Name) + ":" + items[i]
		}
	}
	if object {
		return "{" + strings.Join(items, ",") + "}"
	}
	return "[" + strings.Join(items, ",") + "]"
}

func quote(s string) string {
	b, _ := json.Marshal(s) // a string has no way to fail
	return string(b)
}

// Number reads a decimal number, nan or inf, as programs print them.
func Number(s string) (v float64, ok bool) {
	if s == "-nan" { // C's
		return math.NaN(), true
	}
	if s == "" || !strings.Contains("0123456789+-.nNiI", s[:1]) || strings.ContainsAny(s, "xX_") {
		return 0, false
	}
	v, err := strconv.ParseFloat(standardExponent(s), 64)
	return v, err == nil || errors.Is(err, strconv.ErrRange)
}

// Fortran prints D in place of E, and omits the letter if the exponent has three digits. The patterns are narrow, so
// that a code such as 1D23 and a range such as 0.5-100 remain text.
var (
	letterExponent = lazyregexp.New(`^([-+]?(?:[0-9]+\.[0-9]*|\.[0-9]+))[dDQ]([-+]?[0-9]{1,4})$`)
	bareExponent   = lazyregexp.New(`^([-+]?(?:0?\.[1-9]|[1-9]\.[0-9])[0-9]{2,})([-+][1-3][0-9]{2})$`)
)

// standardExponent rewrites a Fortran number with an E, and returns any other text unchanged.
func standardExponent(s string) string {
	var m []string
	if sign := len(s) - len("-104"); strings.ContainsAny(s, "dDQ") {
		m = letterExponent.FindStringSubmatch(s)
	} else if sign > 0 && (s[sign] == '-' || s[sign] == '+') {
		m = bareExponent.FindStringSubmatch(s)
	}
	if m == nil {
		return s
	}
	return m[1] + "E" + m[2]
}

func isNumber(s string) bool {
	_, ok := Number(s)
	return ok
}

// Canonical is the same for all ways to write a number (0.10, 1e-1), and differs where any digit does. Other text, and
// a code such as 007, stays as it is. Exponents are never expanded, so the time depends only on the length of s.
func Canonical(s string) string {
	n := jsonNumber(s)
	if n == "" {
		return s
	}
	n, power, scaled := strings.Cut(strings.ToLower(n), "e")
	exponent, err := strconv.ParseInt(power, 10, 32)
	if scaled && err != nil {
		return s
	}
	whole, fraction, _ := strings.Cut(n, ".")
	digits := strings.TrimLeft(whole+fraction, "-0")
	short := strings.TrimRight(digits, "0")
	if short == "" {
		return "0"
	}
	exponent += int64(len(digits) - len(short) - len(fraction))
	if n[0] == '-' {
		short = "-" + short
	}
	return short + "e" + strconv.FormatInt(exponent, 10)
}

// jsonNumber spells a number as JSON wants it (+1, .5 and 2. are not); "" where it has no such spelling.
func jsonNumber(s string) string {
	if !isNumber(s) {
		return ""
	}
	s = strings.TrimPrefix(standardExponent(s), "+")
	if whole, fraction, ok := strings.Cut(s, "."); ok {
		if whole == "" || whole == "-" {
			whole += "0"
		}
		if fraction == "" || fraction[0] > '9' {
			fraction = "0" + fraction
		}
		s = whole + "." + fraction
	}
	if !json.Valid([]byte(s)) {
		return ""
	}
	return s
}

// word is a value without quotes or brackets.
func word(s string) Field {
	switch s {
	case "true", "True", "false", "False":
		return Field{Text: s, json: strings.ToLower(s)}
	case "np.True_", "np.False_":
		return word(s[len("np.") : len(s)-1])
	case "null", "None":
		return Field{json: "null"}
	}
	text := standardExponent(s)
	return Field{Text: text, json: jsonNumber(text), fortran: text != s}
}

// isData tells numbers, truth values and lists from words.
func (f Field) isData() bool { return f.json != "" || isNumber(f.Text) }

package yamlfile

import (
	"errors"
	"fmt"
	"math"
	"math/big"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"go.yaml.in/yaml/v3"

	"github.com/sheafgrid/sheaf/internal/text/lazyregexp"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
)

// Field is one key of a mapping with its value.
type Field struct {
	Name  string
	Key   *yaml.Node
	Value *yaml.Node
}

// Fields are a mapping's keys in their order. A nil node has none.
func (r *Reader) Fields(path string, n *yaml.Node, want string) []Field {
	if n == nil {
		return nil
	}
	if n.Kind != yaml.MappingNode {
		r.Wrong(path, n, want)
		return nil
	}
	var out []Field
	first := make(map[string]int, len(n.Content)/2)
	for i := 0; i+1 < len(n.Content) && len(r.mistakes) <= MaxMistakes; i += 2 {
		k, v := n.Content[i], n.Content[i+1]
		line, twice := first[k.Value]
		switch {
		case k.Kind != yaml.ScalarNode || k.ShortTag() == "!!merge":
			r.Fail(k, "%sa key must be plain text", prefix(path))
		case twice:
			r.Fail(k, "%s is given twice, first on line %d; keep only one", quoteKey(path, k.Value), line)
		case i > 0 && v.ShortTag() == "!!null" && v.Value == "" && fraction.MatchString(k.Value) && number.MatchString(n.Content[i-1].Value):
			before := n.Content[i-1]
			meant := together(before.Value, k.Value)
			r.Fail(k, "%s,%s: a comma separates values here; write %s", before.Value, k.Value, meant)
			before.Value = meant // half of it would be told as another mistake
		default:
			out = append(out, Field{k.Value, k, v})
			if r.Lines != nil {
				r.Lines[join(path, k.Value)] = k.Line
			}
		}
		first[k.Value] = k.Line
	}
	return out
}

// fraction is what may stand behind a decimal comma: digits, and a unit.
var fraction = lazyregexp.New(`^([0-9]+)(?:\s*[^0-9\s].*)?$`)

// together is a number that a comma took apart.
func together(a, b string) string {
	if len(fraction.FindStringSubmatch(b)[1]) == 3 && a != "0" {
		return a + b
	}
	return a + "." + b
}

// Keys are the values of a mapping of which all keys are known.
func (r *Reader) Keys(path string, n *yaml.Node, known ...string) map[string]*yaml.Node {
	values := map[string]*yaml.Node{}
	for _, f := range r.Fields(path, n, "a mapping with the keys "+strings.Join(known, ", ")) {
		if slices.Contains(known, f.Name) {
			values[f.Name] = f.Value
			continue
		}
		if len(r.mistakes) > MaxMistakes {
			break
		}
		meant := "valid keys are " + strings.Join(known, ", ")
		if near := Nearest(strings.ReplaceAll(strings.ToLower(f.Name), "-", "_"), known); near != "" {
			meant = fmt.Sprintf("did you mean %q?", near)
		}
		r.Fail(f.Key, "%s is not a known key; %s", quoteKey(path, f.Name), meant)
	}
	return values
}

// Part is the value of a mapping's one key: {every: 10}.
func (r *Reader) Part(path string, n *yaml.Node, key string) *yaml.Node {
	before := len(r.mistakes)
	v := r.Keys(path, n, key)[key]
	if v == nil && len(r.mistakes) == before {
		r.Fail(n, "%s: %s is missing", path, key)
	}
	return v
}

// List are the elements of a list. A nil node has none.
func (r *Reader) List(path string, n *yaml.Node, want string) []*yaml.Node {
	if n == nil {
		return nil
	}
	if n.Kind != yaml.SequenceNode {
		r.Wrong(path, n, want)
		return nil
	}
	for i, c := range n.Content {
		if r.Lines != nil {
			r.Lines[fmt.Sprintf("%s[%d]", path, i)] = c.Line
		}
	}
	return n.Content
}

// hash begins what YAML takes for a remark and people for a part of a name: run #5.
var hash = lazyregexp.New(`^#[0-9]`)

// Text is a value as it is spelled: numbers keep their zeros.
func (r *Reader) Text(path string, n *yaml.Node, example string) string {
	if n == nil {
		return ""
	}
	if n.Kind != yaml.ScalarNode || n.ShortTag() == "!!null" && n.Style == 0 {
		r.Wrong(path, n, "text, such as "+example)
		return ""
	}
	return n.Value
}

// Name is a text for people. A number sign and a number behind it belong to it.
func (r *Reader) Name(path string, n *yaml.Node, example string) string {
	text := strings.Map(func(c rune) rune {
		if unicode.Is(unicode.Zs, c) {
			return ' '
		}
		return c
	}, r.Text(path, n, example))
	if n != nil && n.Style == 0 && hash.MatchString(n.LineComment) {
		part, _, _ := strings.Cut(n.LineComment, " #")
		text += " " + part
	}
	return text
}

// Texts is a list of values as they are spelled.
func (r *Reader) Texts(path string, n *yaml.Node, example string) []string {
	var out []string
	for i, c := range r.List(path, n, "a list, such as "+example) {
		out = append(out, r.Text(fmt.Sprintf("%s[%d]", path, i), c, example))
	}
	return out
}

// Number reads a number between two bounds, both allowed. What is not there stays as it is.
func (r *Reader) Number(path string, n *yaml.Node, to *float64, low, high float64) {
	if n == nil {
		return
	}
	v, err := quantity.Decimal(n.Value, low, high)
	switch {
	case r.asked(path, n, err):
	case err == nil && v >= low && v <= high:
		*to = v
	case high == math.MaxFloat64:
		r.Wrong(path, n, "a number of at least "+decimal(low))
	default:
		r.Wrong(path, n, "a number from "+decimal(low)+" to "+decimal(high))
	}
}

// Whole reads a whole number in the same way.
func (r *Reader) Whole(path string, n *yaml.Node, to *int, low, high int) {
	if n == nil {
		return
	}
	if v := r.Integer(path, n, big.NewInt(int64(low)), big.NewInt(int64(high)), fmt.Sprintf("a whole number from %d to %d", low, high)); v != nil {
		*to = int(v.Int64())
	}
}

// Integer is a whole number between two bounds, both allowed; nil where there is none.
func (r *Reader) Integer(path string, n *yaml.Node, low, high *big.Int, want string) *big.Int {
	v, err := quantity.Whole(n.Value) // other nodes than scalars have none
	switch {
	case r.asked(path, n, err):
		return nil
	case err != nil:
		r.Wrong(path, n, want)
		return nil
	case v.Cmp(low) < 0 || v.Cmp(high) > 0:
		r.Fail(n, "%s: %s is out of range; expected %s to %s", path, clip(n.Value), low, high)
		return nil
	}
	return v
}

// Amount is a number with a unit, read by parse. read is false where that cannot.
func (r *Reader) Amount(path string, n *yaml.Node, parse func(string) (uint64, error), want string) (v uint64, read bool) {
	if n.Kind != yaml.ScalarNode || n.ShortTag() == "!!null" {
		r.Wrong(path, n, want)
		return 0, false
	}
	v, err := parse(n.Value)
	if err != nil && !r.asked(path, n, err) {
		r.Fail(n, "%s: %s is invalid: %v; expected %s", path, found(n), err, want)
	}
	return v, err == nil
}

// Flag reads yes or no.
func (r *Reader) Flag(path string, n *yaml.Node, to *bool) {
	if n == nil {
		return
	}
	yes, known := quantity.Yes(n.Value)
	if n.Kind != yaml.ScalarNode || !known {
		r.Wrong(path, n, "yes or no")
		return
	}
	*to = yes
}

// asked reports whether an error is a question, which then is the whole mistake.
func (r *Reader) asked(path string, n *yaml.Node, err error) bool {
	question, ok := errors.AsType[quantity.Question](err)
	if ok {
		r.Fail(n, "%s: %s", path, question)
	}
	return ok
}

// Wrong says that something else stands where a value was wanted.
func (r *Reader) Wrong(path string, n *yaml.Node, want string) {
	if n.Style == 0 && oddSpace.MatchString(n.Value) { // which made one text of a key and its value
		r.Fail(n, "%s", notSpace)
		return
	}
	r.Fail(n, "%sfound %s, expected %s", prefix(path), found(n), want)
}

// found says what stands where something else was wanted.
func found(n *yaml.Node) string {
	switch n.Kind {
	case yaml.SequenceNode:
		return "a list"
	case yaml.MappingNode:
		return "a mapping"
	}
	switch n.ShortTag() {
	case "!!null":
		return "nothing"
	case "!!int", "!!float":
		return "the number " + clip(n.Value)
	}
	return fmt.Sprintf("the text %q", clip(n.Value))
}

// Is reports whether a value is a word, in any case.
func Is(n *yaml.Node, word string) bool {
	return n.Kind == yaml.ScalarNode && strings.EqualFold(quantity.Plain(n.Value), word)
}

func join(path, key string) string {
	if path == "" {
		return key
	}
	return path + "." + key
}

func quoteKey(path, key string) string { return strconv.Quote(clip(join(path, key))) }

func prefix(path string) string {
	if path == "" {
		return ""
	}
	return path + ": "
}

func clip(s string) string { return quantity.Clip(s, 80) }

func decimal(v float64) string { return strconv.FormatFloat(v, 'f', -1, 64) }

var (
	number = lazyregexp.New(`^-?[0-9]+$`)
	whole  = lazyregexp.New(`^-?(?:0|[1-9][0-9]*)$`)
	digits = lazyregexp.New(`^[0-9]+$`)
	either = lazyregexp.New(`^-?[0-9]+(?:[.,][0-9]+)?$`)
)

// commas looks for fractions with a comma in a list in brackets, where a comma ends a value: [0,5] has two. It reports
// whether that is a mistake, as in [0,02, 0,05]. What whole numbers can also be is only doubted.
func (r *Reader) commas(n *yaml.Node) (wrong bool) {
	c := n.Content
	tight := func(i int) bool { // no space is before this value
		return i > 0 && i < len(c) && c[i-1].Kind == yaml.ScalarNode && c[i-1].Style == 0 && c[i].Style == 0 &&
			c[i-1].Line == c[i].Line && c[i-1].Column+len(c[i-1].Value)+1 == c[i].Column
	}
	if r.semicolons(n, tight) {
		return true
	}
	var first, sure, pairs int
	seen, twice := map[string]bool{}, false
	for i, v := range c {
		twice, seen[v.Value] = twice || seen[v.Value], true
		if !tight(i) || tight(i-1) || tight(i+1) || !number.MatchString(c[i-1].Value) || !digits.MatchString(v.Value) {
			continue
		}
		if pairs++; first == 0 {
			first = i
		}
		if sure == 0 && len(v.Value) > 1 && v.Value[0] == '0' && whole.MatchString(c[i-1].Value) {
			sure = i
		}
	}
	if sure == 0 && pairs > 1 && 2*pairs == len(c) && twice {
		sure = first
	}
	switch {
	case sure > 0:
		a, b := c[sure-1].Value, c[sure].Value
		r.Fail(c[sure], "%s,%s: a comma separates values here. Write %s.%s for a decimal number, or put a space after each comma between values", a, b, a, b)
	case first > 0:
		a, b := c[first-1].Value, c[first].Value
		r.Doubt(c[first], "%s,%s is read as two values; write %s.%s for a decimal number, or put a space after the comma", a, b, a, b)
	}
	return sure > 0
}

// semicolons looks for numbers with semicolons between them: [0,5; 1,0].
func (r *Reader) semicolons(n *yaml.Node, tight func(int) bool) (wrong bool) {
	var values []string
	for i, v := range n.Content {
		if v.Kind != yaml.ScalarNode || v.Style != 0 || i > 0 && !tight(i) {
			return false
		}
		values = append(values, v.Value)
	}
	text := strings.Join(values, ",")
	parts := strings.Split(text, ";")
	for i := range parts {
		if parts[i] = strings.TrimSpace(parts[i]); !either.MatchString(parts[i]) {
			return false
		}
	}
	if len(parts) == 1 {
		return false
	}
	meant := strings.ReplaceAll(strings.Join(parts, "; "), ",", ".")
	meant = strings.ReplaceAll(meant, ";", ",")
	if slices.ContainsFunc(parts, func(s string) bool { return !strings.Contains(s, ",") }) {
		r.Doubt(n, "%s: commas separate the values here; if these are numbers, write [%s]", clip(text), clip(meant))
		return false
	}
	r.Fail(n, "%s: commas separate values here, and numbers use a decimal point; write [%s]", clip(text), clip(meant))
	return true
}

// plainText needs no quotes within brackets of YAML.
var plainText = lazyregexp.New(`^[\pL\pN_./][\pL\pN_./ -]*$`)

// Quote returns text as it must be written in a YAML list or mapping.
func Quote(s string) string {
	if plainText.MatchString(s) {
		return s
	}
	return "'" + strings.ReplaceAll(s, "'", "''") + "'"
}

package table

import (
	"encoding/json"
	"slices"
	"strconv"
	"strings"
)

const maxDepth = 16 // of brackets

// literal is a value as JSON or Python writes it: {"a": 1}, (1, 'x'), np.float64(0.5), [1. 2.], Result(mean=3).
type literal struct {
	Field           // its name within an object, and its value if it has no brackets
	items []literal // not nil if it has brackets
	named bool      // the items are
	bare  bool      // it is a word without quotes
}

// readLiteral reads one from the start of a text.
func readLiteral(s string, depth int) (l literal, rest string, ok bool) {
	if s == "" || depth > maxDepth {
		return l, s, false
	}
	if i := strings.IndexByte("{[(", s[0]); i >= 0 {
		l, rest, ok = readItems(s[1:], "}])"[i], depth)
		return l, rest, ok && (l.named || !slices.ContainsFunc(l.items, func(item literal) bool { return item.bare })) // not "[done]"
	}
	if s[0] == '"' || s[0] == '\'' {
		l.Text, rest, ok = readString(s)
		return l, rest, ok
	}
	end := strings.IndexAny(s, " \t\n,:=()[]{}")
	if end < 0 {
		end = len(s)
	}
	name, rest := s[:end], s[end:]
	if !strings.HasPrefix(rest, "(") {
		f := word(name)
		return literal{Field: f, bare: !f.isData()}, rest, name != ""
	}
	l, rest, ok = readItems(rest[1:], ')', depth)
	if ok && len(l.items) > 0 && (strings.HasPrefix(name, "np.") || name == "array" || name == "Decimal" || name == "Counter") {
		return l.items[0], rest, true // its type and dtype say nothing of its value
	}
	return l, rest, ok && l.named
}

// readItems reads up to a closing bracket. Commas may be missing, as in numpy's arrays.
func readItems(s string, closing byte, depth int) (l literal, rest string, ok bool) {
	l.items, l.named = []literal{}, closing == '}'
	for {
		if s = strings.TrimLeft(s, " \t\n,"); s != "" && s[0] == closing {
			return l, s[1:], true
		}
		var item literal
		if item, s, ok = readLiteral(s, depth+1); !ok {
			return l, s, false
		}
		s = strings.TrimLeft(s, " ")
		named := strings.HasPrefix(s, ":") && closing == '}' || strings.HasPrefix(s, "=")
		if named {
			name := item.Text
			if item.items != nil { // quoted again at each depth, it would double each time
				return l, s, false
			}
			if item, s, ok = readLiteral(strings.TrimLeft(s[1:], " \t\n"), depth+1); !ok {
				return l, s, false
			}
			item.Name = name
		}
		l.named = named && (l.named || len(l.items) == 0)
		l.items = append(l.items, item)
	}
}

// readString reads a string in either kind of quotes, within one line.
func readString(s string) (text, rest string, ok bool) {
	for i := 1; i < len(s) && s[i] != '\n'; i++ {
		switch s[i] {
		case '\\':
			i++
		case s[0]:
			return unescape(s[:i+1]), s[i+1:], true
		}
	}
	return "", s, false
}

func unescape(quoted string) (text string) {
	inner := quoted[1 : len(quoted)-1]
	if !strings.Contains(inner, `\`) {
		return inner
	}
	if json.Unmarshal([]byte(quoted), &text) == nil {
		return text
	}
	var runes []rune
	for s := inner; s != ""; {
		r, _, rest, err := strconv.UnquoteChar(s, quoted[0])
		if err != nil {
			return inner
		}
		runes, s = append(runes, r), rest
	}
	return string(runes)
}

// field is the literal in one cell: what has brackets becomes JSON.
func (l literal) field() Field {
	if l.items == nil {
		return l.Field
	}
	text := l.fields().encode(l.named)
	return Field{Name: l.Name, Text: text, json: text}
}

func (l literal) fields() Fields {
	fields := make(Fields, len(l.items))
	for i, item := range l.items {
		fields[i] = item.field()
	}
	return fields
}

// flatten gives each value of an object a cell, and those of objects within it names such as "fit.slope".
func (l literal) flatten(prefix string, into Fields) Fields {
	for _, item := range l.items {
		item.Name = prefix + item.Name
		if item.named && len(item.items) > 0 && len(item.Name) <= maxName {
			into = item.flatten(item.Name+".", into)
		} else {
			into = append(into, item.field())
		}
	}
	return into
}

// cell reads all of a text as one value.
func cell(s string) Field {
	s = strings.TrimSpace(s)
	if l, rest, ok := readLiteral(s, 0); ok && rest == "" {
		return l.field()
	}
	return Field{Text: s}
}

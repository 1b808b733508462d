package gateway

import (
	"bytes"
	"errors"
	"fmt"
	"html"
	"math"
	"strconv"
	"strings"
	"unicode"
)

// What BOINC's client writes only looks like XML: it leaves some texts unescaped, and an upload is never closed. So an
// element is all up to its end tag, and is looked into only if it is wanted. That is also several times as fast.

var errNoXML = errors.New("it is not XML")

const maxTag = 64 // bytes of an element's name

// element is a name and what stands between its tags. It shares the request's memory.
type element struct{ name, body []byte }

// children calls fn for each element directly inside of e, until one returns an error.
func (e element) children(fn func(element) error) error {
	for rest := e.body; ; {
		child, after, err := nextElement(rest)
		if err != nil || child.name == nil {
			return err
		}
		if err := fn(child); err != nil {
			return err
		}
		rest = after
	}
}

// nextElement finds the first element of b. Its name is nil if there is none.
func nextElement(b []byte) (e element, rest []byte, err error) {
	for {
		at := bytes.IndexByte(b, '<')
		if at < 0 {
			return e, nil, nil
		}
		end := ">"
		if bytes.HasPrefix(b[at:], []byte("<!--")) {
			end = "-->"
		}
		tag, after, ok := bytes.Cut(b[at+1:], []byte(end))
		if !ok || len(tag) == 0 {
			return e, nil, errNoXML
		}
		if b = after; tag[0] == '!' || tag[0] == '?' {
			continue
		}
		tag, empty := bytes.CutSuffix(tag, []byte("/"))
		if e.name, _, _ = bytes.Cut(tag, []byte(" ")); len(e.name) == 0 || len(e.name) > maxTag || e.name[0] == '/' {
			return element{}, nil, errNoXML
		}
		if empty {
			return e, b, nil
		}
		if at = endOf(b, e.name); at < 0 {
			return element{}, nil, fmt.Errorf("element %q has no closing tag", e.name)
		}
		e.body = b[:at]
		return e, b[at+len(e.name)+len("</>"):], nil
	}
}

// endOf is where an element's end tag begins, outside of CDATA; or -1.
func endOf(b, name []byte) int {
	var room [maxTag + len("</>")]byte
	tag := append(append(append(room[:0], "</"...), name...), '>')
	end := bytes.Index(b, tag)
	for from := 0; end >= 0; {
		data := indexCDATA(b[from:end])
		if data < 0 {
			break
		}
		length := bytes.Index(b[from+data:], []byte("]]>"))
		if length < 0 {
			break // the client has cut a long text short
		}
		if from += data + length; from > end {
			if end = bytes.Index(b[from:], tag); end >= 0 {
				end += from
			}
		}
	}
	return end
}

func indexCDATA(b []byte) int { return bytes.Index(b, []byte("![CDATA[")) } // without "<", which is everywhere

func (e element) trimmed() string { return string(bytes.TrimSpace(e.body)) }

// integer reads a number from 0 to math.MaxInt32.
func (e element) integer() (uint64, error) {
	n, err := strconv.ParseUint(e.trimmed(), 10, 31)
	if err != nil {
		return 0, fmt.Errorf("%s is %.40q; expected an integer from 0 to %d", e.name, e.body, math.MaxInt32)
	}
	return n, nil
}

// amount reads a decimal number. What is below zero or not finite counts as zero: real clients send such.
func (e element) amount() (float64, error) {
	text, negative := strings.CutPrefix(e.trimmed(), "-")
	f, err := strconv.ParseFloat(text, 64)
	switch {
	case err != nil:
		return 0, fmt.Errorf("%s is %.40q; expected a number", e.name, e.body)
	case math.IsNaN(f), math.IsInf(f, 0), negative:
		return 0, nil
	}
	return f, nil
}

// shown is a client's text as others may see it: one line of at most so many bytes, which can be printed.
func shown(text []byte, most int) string {
	s := html.UnescapeString(string(text[:min(len(text), 8*most)]))
	s = strings.Join(strings.FieldsFunc(s, func(r rune) bool { return r == ' ' || r == unicode.ReplacementChar || !unicode.IsPrint(r) }), " ")
	return strings.ToValidUTF8(s[:min(len(s), most)], "")
}

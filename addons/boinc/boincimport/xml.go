package boincimport

import (
	"bytes"
	"cmp"
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strconv"
	"strings"

	"golang.org/x/text/encoding/charmap"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/text/lazyregexp"
	"github.com/sheafgrid/sheaf/internal/text/textfile"
)

// Limits of the files that describe an application.
const (
	maxXML   = 1 << 20 // bytes
	maxDepth = 16
)

// element is an XML element. The methods of a nil one answer as those of an empty one.
type element struct {
	name     string
	content  []byte
	children []*element
}

func readText(ctx context.Context, path string, limit int64) ([]byte, error) {
	b, err := fsutil.ReadSmall(ctx, path, limit)
	if err != nil {
		return nil, err
	}
	text, err := textfile.Decode(b)
	if _, other := textfile.KindOf(b); err != nil && !other && !bytes.Contains(b, []byte{0}) {
		text, err = charmap.Windows1252.NewDecoder().Bytes(b) // BOINC's own Latin-1, with the letters that Windows adds
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return text, nil
}

// readXML returns a file's element with a name. Old templates have no outer element: then it is the file as a whole.
func readXML(ctx context.Context, path, name string) (*element, error) {
	text, err := readText(ctx, path, maxXML)
	if err != nil {
		return nil, err
	}
	root, err := parseXML(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	if outer := root.first(name); outer != nil {
		return outer, nil
	}
	return root, nil
}

var comment = regexp.MustCompile(`(?s)<!\[CDATA\[.*?]]>|<!--.*?-->`)

// parseXML is about as lenient as BOINC: a bare & is text, there may be several outer elements, and a comment may hold
// flags such as --seed.
func parseXML(text []byte) (*element, error) {
	text = comment.ReplaceAllFunc(text, func(found []byte) []byte {
		if found[2] == '[' {
			return found
		}
		return bytes.Repeat([]byte("\n"), bytes.Count(found, []byte("\n"))) // errors name lines
	})
	d := xml.NewDecoder(bytes.NewReader(text))
	d.Strict = false
	d.CharsetReader = func(_ string, r io.Reader) (io.Reader, error) { return r, nil } // it is UTF-8 by now
	open := []*element{{}}
	for {
		token, err := d.Token()
		if errors.Is(err, io.EOF) {
			return open[0], nil
		}
		if err != nil {
			return nil, err
		}
		switch top := open[len(open)-1]; t := token.(type) {
		case xml.StartElement:
			if len(open) > maxDepth {
				return nil, fmt.Errorf("elements are nested more than %d deep", maxDepth)
			}
			e := &element{name: t.Name.Local}
			top.children, open = append(top.children, e), append(open, e)
		case xml.EndElement:
			open = open[:len(open)-1]
		case xml.CharData:
			top.content = append(top.content, t...)
		}
	}
}

func (e *element) all(name string) (found []*element) {
	if e == nil {
		return nil
	}
	for _, c := range e.children {
		if c.name == name {
			found = append(found, c)
		}
	}
	return found
}

func (e *element) first(name string) *element {
	if found := e.all(name); len(found) > 0 {
		return found[0]
	}
	return nil
}

// text is that of the first child with a name.
func (e *element) text(name string) string {
	if c := e.first(name); c != nil {
		return strings.TrimSpace(string(c.content))
	}
	return ""
}

// has reports whether a child is there and does not say 0, which is how BOINC writes "yes".
func (e *element) has(name string) bool { return e.first(name) != nil && e.text(name) != "0" }

// number is 0 unless a child holds a positive one.
func (e *element) number(name string) float64 {
	if n, err := strconv.ParseFloat(e.text(name), 64); err == nil && n > 0 {
		return min(n, 1e30)
	}
	return 0
}

// words splits a command line as BOINC does: at spaces, except in quotes that begin a word. Nothing is escaped.
func words(line string) (all []string) {
	for _, m := range commandWord.FindAllStringSubmatch(line, -1) {
		all = append(all, cmp.Or(m[1:]...))
	}
	return all
}

var commandWord = lazyregexp.New(`"([^"]*)"?|'([^']*)'?|([^ \t\r\n]+)`)

// Package scenario reads the YAML files that describe simulations.
package scenario

import (
	"errors"
	"fmt"
	"reflect"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/sheafgrid/sheaf/internal/text/yamlfile"
)

// Err is wrapped by every error about what a scenario says.
var Err = errors.New("scenario cannot be used")

// MaxSize is the most bytes that a scenario may have.
const MaxSize = 1 << 20

// Reader reads a scenario, and collects its mistakes.
type Reader struct{ yamlfile.Reader }

// Parse calls read with a file's document, and returns all mistakes. The example is a setting to suggest for an empty file.
func Parse(file []byte, example string, read func(*Reader, *yaml.Node)) error {
	r := &Reader{yamlfile.Reader{What: "scenario", Most: MaxSize, Empty: "the file is empty; specify at least one setting, such as " + example}}
	if n := r.Document(file); n != nil {
		read(r, n)
	}
	return r.Err(Err)
}

// Fill reads a mapping into those fields of a struct that have a tag such as key:"hosts". A number also needs a tag such as
// range:"1 to 100". The mapping may have the other keys too, which the caller reads from the result.
func (r *Reader) Fill(path string, n *yaml.Node, into any, others ...string) map[string]*yaml.Node {
	fields := reflect.ValueOf(into).Elem().Fields()
	var keys []string
	for field := range fields {
		if key := field.Tag.Get("key"); key != "" {
			keys = append(keys, key)
		}
	}
	values := r.Keys(path, n, append(keys, others...)...)
	for field, value := range fields {
		key := field.Tag.Get("key")
		given, name := values[key], strings.TrimPrefix(path+"."+key, ".")
		if given == nil {
			continue
		}
		var low, high float64
		_, _ = fmt.Sscanf(field.Tag.Get("range"), "%g to %g", &low, &high) // without a range, only 0 is valid
		switch to := value.Addr().Interface().(type) {
		case *bool:
			r.Flag(name, given, to)
		case *int:
			r.Whole(name, given, to, int(low), int(high))
		case *float64:
			r.Number(name, given, to, low, high)
		}
	}
	return values
}

// Seed reads the key "seed".
func (r *Reader) Seed(n *yaml.Node, to *uint64) {
	seed := int(*to)
	r.Whole("seed", n, &seed, 0, 1<<53)
	*to = uint64(seed)
}

// Details reports whether a value is a mapping. Otherwise it must be missing, or the word that stands for the default.
func (r *Reader) Details(path string, n *yaml.Node, word, example string) bool {
	if n == nil || yamlfile.Is(n, word) {
		return false
	}
	if n.Kind != yaml.MappingNode {
		r.Wrong(path, n, word+" or "+example)
	}
	return n.Kind == yaml.MappingNode
}

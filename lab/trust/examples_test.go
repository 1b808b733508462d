package trust_test

import (
	"os"
	"path/filepath"
	"reflect"
	"testing"

	"github.com/sheafgrid/sheaf/lab/trust"
)

// The scenarios that come with the sources can be read, and do something.
func TestExamples(t *testing.T) {
	found := 0
	for _, pattern := range []string{"*.yaml", "reach/*.yaml"} {
		paths, err := filepath.Glob(filepath.Join("..", "..", "examples", "scenarios", pattern))
		if err != nil {
			t.Fatal(err)
		}
		for _, path := range paths {
			found++
			b, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			if s, err := trust.Parse(b); err != nil || s.Hosts != 10_000 || s.Tasks != 1_000_000 {
				t.Errorf("%s: %v", path, err)
			}
		}
	}
	if found != 6+36 {
		t.Errorf("there are %d scenarios", found)
	}
}

// The one with every key has the values that hold where a file says nothing.
func TestDocumentedDefaults(t *testing.T) {
	b, err := os.ReadFile(filepath.Join("..", "..", "examples", "scenarios", "all-keys.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	documented, err := trust.Parse(b)
	if err != nil {
		t.Fatal(err)
	}
	if plain, err := trust.Parse([]byte("groups: [{}]")); err != nil || !reflect.DeepEqual(documented, plain) {
		t.Errorf("documented is %+v, true %+v: %v", documented, plain, err)
	}
}

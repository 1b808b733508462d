package jsonfile_test

import (
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/addons/desktop/jsonfile"
)

func TestMissingFileIsNoError(t *testing.T) {
	found, err := jsonfile.Read(filepath.Join(t.TempDir(), "none.json"), new(int), "")
	if found || err != nil {
		t.Errorf("found: %t, error: %v", found, err)
	}
}

// A file is either refused with the remedy, or survives being written to a new directory.
func FuzzRead(f *testing.F) {
	f.Add([]byte(`{"a":"b"}`))
	f.Add([]byte(`{"a":"b"}{`))
	f.Fuzz(func(t *testing.T, b []byte) {
		path := filepath.Join(t.TempDir(), "given.json")
		if err := os.WriteFile(path, b, 0o600); err != nil {
			t.Fatal(err)
		}
		var v, again map[string]string
		if _, err := jsonfile.Read(path, &v, "delete it"); err != nil {
			if !strings.HasSuffix(err.Error(), "; delete it") {
				t.Errorf("no remedy in: %v", err)
			}
			return
		}
		path = filepath.Join(t.TempDir(), "new", "copy.json")
		if err := jsonfile.Write(path, v); err != nil {
			t.Fatal(err)
		}
		if found, err := jsonfile.Read(path, &again, ""); !found || err != nil || !reflect.DeepEqual(v, again) {
			t.Errorf("wrote %v, read %v: %v", v, again, err)
		}
	})
}

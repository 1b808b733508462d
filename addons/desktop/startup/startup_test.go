package startup

import (
	"os"
	"path/filepath"
	"reflect"
	"testing"

	"github.com/sheafgrid/sheaf/addons/desktop/supervise"
	"github.com/sheafgrid/sheaf/internal/fsutil/userdir"
)

func TestSavedClient(t *testing.T) {
	t.Setenv("XDG_DATA_HOME", t.TempDir())
	want := supervise.Plain("sheaf.exe", `D:\Zoë Müller`)
	if err := Save(want); err != nil {
		t.Fatal(err)
	}
	if got, err := Load("sheaf.exe"); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v", got, err)
	}
	if err := os.WriteFile(File(), []byte("{}"), 0o600); err != nil {
		t.Fatal(err)
	}
	if got, err := Load("sheaf.exe"); err == nil || got.Dir != userdir.Client() {
		t.Errorf("from a damaged file: %+v, %v", got, err)
	}
}

func TestDefaultClientRepeatsItsLastStart(t *testing.T) {
	t.Setenv("XDG_DATA_HOME", t.TempDir())
	err := Remember(supervise.Client{Dir: userdir.Client(), Args: []string{"client", "--account", "a.key", "--name", "old", "--plain-http"}})
	if err != nil {
		t.Fatal(err)
	}
	got, err := Load("sheaf.exe")
	if err != nil || !reflect.DeepEqual(got.Args, []string{"client", "--plain-http"}) {
		t.Errorf("got %+v, %v", got, err)
	}
}

// The file never chooses the program.
func FuzzLoad(f *testing.F) {
	f.Add([]byte(`{"data":"d","args":["client"],"Program":"other.exe"}`))
	f.Fuzz(func(t *testing.T, b []byte) {
		path := filepath.Join(t.TempDir(), "startup.json")
		if err := os.WriteFile(path, b, 0o600); err != nil {
			t.Fatal(err)
		}
		if c, err := load(path, supervise.Client{}); err == nil && (c.Program != "" || c.Dir == "") {
			t.Errorf("got %+v", c)
		}
	})
}

package cpython

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestHostPythonAvoidsTheStoresPlaceholder(t *testing.T) {
	root := t.TempDir()
	for _, name := range []string{`WindowsApps\python.exe`, `WindowsApps\python3.exe`, `Launcher\py.exe`, `Scripts\python.exe`} {
		path := filepath.Join(root, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, nil, 0o700); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("SHEAF_HOST_PYTHON", "")
	for dirs, want := range map[string]string{
		`~\Scripts;~\WindowsApps;~\Launcher`: `Scripts\python.exe`,
		`~\WindowsApps;~\Launcher`:           `Launcher\py.exe`,
		`~\WindowsApps`:                      `WindowsApps\python.exe`,
	} {
		t.Setenv("PATH", strings.ReplaceAll(dirs, "~", root))
		if got := hostPython(); got != filepath.Join(root, want) {
			t.Errorf("with PATH=%s: got %s, want %s", dirs, got, want)
		}
	}
}

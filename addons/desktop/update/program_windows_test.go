package update_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/addons/desktop/update"
)

func TestBrokenTrayPreventsTheUpdate(t *testing.T) {
	t.Parallel()
	next := program(t, "1.1.0", "good")
	r := serve(t, "1.1.0", next)
	r.files[update.Tray] = []byte("not a program")
	r.offer(t, "1.1.0", next)
	u := machine(t, r)
	if err := os.WriteFile(filepath.Join(filepath.Dir(u.Program.Path()), update.Tray), program(t, "1.0.0", "good"), 0o700); err != nil {
		t.Fatal(err)
	}
	if _, err := updateNow(t.Context(), u); err == nil || !strings.Contains(err.Error(), "stays in use: its sheaf-tray.exe does not work") {
		t.Errorf("got %v", err)
	}
	onlyIn(t, u.Program.Path(), ".sheaf.exe.lock", update.Tray, "sheaf.exe")
}

func TestRecoverFromInterruptedSwap(t *testing.T) {
	p := update.At(filepath.Join(t.TempDir(), "sheaf.exe"))
	for _, old := range []string{"first", "second"} { // the second time, the program is not missing
		if err := os.WriteFile(p.Before(), []byte(old), 0o700); err != nil {
			t.Fatal(err)
		}
		err := update.Recover(p.Path())
		if got, _ := os.ReadFile(p.Path()); err != nil || string(got) != "first" {
			t.Errorf("the program is %q, %v", got, err)
		}
	}
}

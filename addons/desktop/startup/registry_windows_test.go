package startup

import (
	"crypto/rand"
	"errors"
	"strings"
	"testing"

	"golang.org/x/sys/windows/registry"

	"github.com/sheafgrid/sheaf/addons/desktop/supervise"
)

func TestRegistration(t *testing.T) {
	key := `Software\SheafTest` + rand.Text()
	runValue.key, pathValue.key = key, key
	switchValue = value{key, "Switch"}
	defer registry.DeleteKey(registry.CURRENT_USER, key)
	const program, before = `C:\Zoë Müller\sheaf.exe`, `%USERPROFILE%\bin;;"C:\a;b";`
	expect := func(err error, wantRun, wantPath string) {
		t.Helper()
		run, _, _ := runValue.read()
		path, expands, _ := pathValue.read()
		if err != nil || run != wantRun || path != wantPath || !expands {
			t.Fatalf("Run is %s, PATH is %s (expands: %t), error %v", run, path, expands, err)
		}
	}
	expect(Remove(program), "", "")
	expect(pathValue.write(before, true), "", before)
	expect(switchValue.write("off", false), "", before)
	run, path := `"`+program+`" client start --data "D:\my data"`, before+`;C:\Zoë Müller`
	expect(errors.Join(Enable(supervise.Plain(program, `D:\my data`)), AddToPath(program)), run, path)
	if state, _, err := switchValue.read(); state != "" || err != nil {
		t.Errorf("an earlier installation's switch in Settings still applies: %q, %v", state, err)
	}
	expect(AddToPath(strings.ToUpper(program)), run, path)
	expect(Remove(`C:\another copy\sheaf.exe`), run, path)
	expect(Remove(program), "", before)
	if err := Enable(supervise.Plain(program, strings.Repeat("d", 250))); err == nil || Enabled() {
		t.Error("a command that Windows would ignore was accepted")
	}
}

package update_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/addons/desktop/update"
	"github.com/sheafgrid/sheaf/lab/system"
)

func TestCompanionsAreReplacedTogetherOrNotAtAll(t *testing.T) {
	t.Parallel()
	const helper = "#!/bin/sh\necho 'sheaf-gpu: usage' >&2; exit 1\n"
	old := map[string]string{update.Licenses: "old", update.GPUHelper: helper}
	next := map[string]string{update.Licenses: "newer", update.GPUHelper: helper + "# new"}
	good := program(t, "1.1.0", "good")
	r := serve(t, "1.1.0", good)
	u := machine(t, r)
	dir := filepath.Dir(u.Program.Path())
	for name, text := range old {
		if err := system.WriteProgram(filepath.Join(dir, name), []byte(text)); err != nil {
			t.Fatal(err)
		}
	}
	for _, k := range []struct{ file, signed, served, says string }{
		{update.Licenses, "newer", "ne", "sheaf-licenses.txt: size mismatch: the manifest lists 5 bytes"},
		{update.GPUHelper, "junk", "junk", "its sheaf-gpu does not work"},
		{update.GPUHelper, "junk", "junk", "will not be retried"},
		{update.Tray, "not installed here", "", ""},
	} {
		for name, text := range next {
			r.files[name] = []byte(text)
		}
		r.files[k.file] = []byte(k.signed)
		r.offer(t, "1.1.0", good)
		r.files[k.file] = []byte(k.served)
		_, err := updateNow(t.Context(), u)
		if (err == nil) != (k.says == "") || err != nil && !strings.Contains(err.Error(), k.says) {
			t.Fatalf("%+v: got %v", k, err)
		}
		want := next
		if err != nil {
			want = old
			onlyIn(t, u.Program.Path(), ".sheaf.lock", "sheaf", "sheaf-gpu", "sheaf-licenses.txt")
		}
		for name, text := range want {
			if got, err := os.ReadFile(filepath.Join(dir, name)); string(got) != text {
				t.Errorf("%+v: %s holds %q, %v", k, name, got, err)
			}
		}
	}
}

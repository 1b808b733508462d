package userdir

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestDataOfEarlierReleasesStaysInUse(t *testing.T) {
	home := t.TempDir()
	t.Setenv("XDG_DATA_HOME", "")
	t.Setenv("USERPROFILE", home)
	t.Setenv("LOCALAPPDATA", home+`\Local`)
	for _, step := range []struct{ create, want string }{
		{`\Local\Sheaf\cache\code`, `\Local\Sheaf`},
		{`\.local\share\sheaf\account.key`, `\.local\share\sheaf`},
		{`\Local\Sheaf\account.key`, `\Local\Sheaf`},
	} {
		path := home + step.create
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, nil, 0o600)); err != nil {
			t.Fatal(err)
		}
		if got := Data(); got != home+step.want {
			t.Errorf("with %s, the data is in %s", step.create, got)
		}
	}
}

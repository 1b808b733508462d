// Package startup registers the client with a Windows user's account: as a startup app, and in the PATH. Nothing here
// needs an administrator or affects other users.
package startup

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/sheafgrid/sheaf/client/supervise"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/userdir"
)

// File returns the path of the file with the installed client's arguments, which are too long for the Run key.
func File() string { return filepath.Join(userdir.Data(), "startup.json") }

// Save makes c the client that the tray program runs.
func Save(c supervise.Client) error {
	b, err := json.MarshalIndent(c, "", "  ")
	if err != nil {
		return err
	}
	if err := os.MkdirAll(userdir.Data(), 0o700); err != nil {
		return err
	}
	return fsutil.WriteFileAtomic(File(), b, 0o600)
}

// Load returns the saved client. It returns the default client if none is saved, and also along with an error.
func Load(program string) (supervise.Client, error) {
	plain := supervise.Plain(program, userdir.Client())
	b, err := fsutil.ReadFile(File())
	if errors.Is(err, fs.ErrNotExist) {
		return plain, nil
	}
	if err != nil {
		return plain, err
	}
	c, err := decode(b)
	if err != nil {
		return plain, fmt.Errorf("%s is damaged (%w); delete it to use the default settings", File(), err)
	}
	c.Program = program
	return c, nil
}

func decode(b []byte) (c supervise.Client, err error) {
	err = json.Unmarshal(b, &c)
	if err == nil && (c.Dir == "" || len(c.Args) == 0) {
		err = errors.New("data or args is missing")
	}
	return c, err
}

// Package startup remembers how to start the client. On Windows, it also registers the client as a startup app and in
// the PATH. Nothing here needs an administrator or affects other users.
package startup

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/sheafgrid/sheaf/addons/desktop/supervise"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/fsutil/userdir"
)

// File returns the path of the file with the installed client's arguments, which are too long for the Run key.
func File() string { return filepath.Join(userdir.Data(), "startup.json") }

// Save makes c the client that the tray program runs.
func Save(c supervise.Client) error { return save(File(), c) }

// Remember records how a client was started in the background. It leaves out the name and the account, which the
// client remembers itself, and which a later run may change.
func Remember(c supervise.Client) error {
	for _, flag := range []string{"--name", "--account"} {
		if i := slices.Index(c.Args, flag); i >= 0 && i+1 < len(c.Args) {
			c.Args = slices.Concat(c.Args[:i], c.Args[i+2:])
		}
	}
	return save(filepath.Join(c.Dir, supervise.LastStartName), c)
}

// LastArgs returns the arguments that Remember recorded for a data directory. It returns nil if there are none, or if
// the directory has been moved since.
func LastArgs(dir string) ([]string, error) {
	c, err := load(filepath.Join(dir, supervise.LastStartName), supervise.Client{})
	if c.Dir != dir {
		return nil, err
	}
	return c.Args, nil
}

func save(path string, c supervise.Client) error {
	b, err := json.MarshalIndent(c, "", "  ")
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	return fsutil.WriteFileAtomic(path, b, 0o600)
}

// Load returns the saved client. It returns the default client if none is saved, and also along with an error.
func Load(program string) (supervise.Client, error) {
	return load(File(), Last(program, userdir.Client()))
}

// Last returns the client of a data directory, with the arguments of its last start if they can be read.
func Last(program, dir string) supervise.Client {
	c := supervise.Plain(program, dir)
	args, _ := LastArgs(dir)
	if args != nil {
		c.Args = args
	}
	return c
}

func load(path string, plain supervise.Client) (supervise.Client, error) {
	b, err := fsutil.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return plain, nil
	}
	if err != nil {
		return plain, err
	}
	c, err := decode(b)
	if err != nil {
		return plain, fmt.Errorf("%s is damaged (%w); delete it to use the default settings", path, err)
	}
	c.Program = plain.Program
	return c, nil
}

func decode(b []byte) (c supervise.Client, err error) {
	err = json.Unmarshal(b, &c)
	if err == nil && (c.Dir == "" || len(c.Args) == 0) {
		err = errors.New("data or args is missing")
	}
	return c, err
}

// Package startup remembers how to start the client. On Windows, it also registers the client as a startup app and in
// the PATH. Nothing here needs an administrator or affects other users.
package startup

import (
	"fmt"
	"path/filepath"
	"slices"

	"github.com/sheafgrid/sheaf/addons/desktop/jsonfile"
	"github.com/sheafgrid/sheaf/addons/desktop/supervise"
	"github.com/sheafgrid/sheaf/internal/fsutil/userdir"
)

// File returns the path of the file with the installed client's arguments, which are too long for the Run key.
func File() string { return filepath.Join(userdir.Data(), "startup.json") }

// Save makes c the client that the tray program runs.
func Save(c supervise.Client) error { return jsonfile.Write(File(), c) }

// Remember records how a client was started in the background. It leaves out the name and the account, which the
// client remembers itself, and which a later run may change.
func Remember(c supervise.Client) error {
	for _, flag := range []string{"--name", "--account"} {
		if i := slices.Index(c.Args, flag); i >= 0 && i+1 < len(c.Args) {
			c.Args = slices.Concat(c.Args[:i], c.Args[i+2:])
		}
	}
	return jsonfile.Write(filepath.Join(c.Dir, supervise.LastStartName), c)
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

// load returns the client in a file, with the program of plain. It returns plain if the file is missing or unusable.
func load(path string, plain supervise.Client) (supervise.Client, error) {
	const remedy = "delete it to use the default settings"
	c := supervise.Client{Program: plain.Program}
	found, err := jsonfile.Read(path, &c, remedy)
	if !found || err != nil {
		return plain, err
	}
	if c.Dir == "" || len(c.Args) == 0 {
		return plain, fmt.Errorf("%s lacks data or args; %s", path, remedy)
	}
	return c, nil
}

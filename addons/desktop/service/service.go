// Package service makes a client start automatically, and starts and stops it. It uses systemd, launchd, or the user's
// Run key on Windows. On Linux, root installs a system-wide service that runs as a dedicated user. In all other cases,
// the client runs as the user who installs it.
package service

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"runtime"

	"github.com/sheafgrid/sheaf/addons/desktop/update"
	"github.com/sheafgrid/sheaf/internal/fsutil/userdir"
)

// The service's name, and the home directory and user of a system-wide service.
const (
	Name       = "sheaf-client"
	Home       = "/var/lib/sheaf-client"
	systemUser = "sheaf"
)

// Unit describes a client's service.
type Unit struct {
	System  bool   // the service is system-wide
	Path    string // the file that defines the service
	Data    string // the client's data directory
	Account string // the account key's path

	// These fields are needed only for Text and Install.
	Program string // set by UseThisProgram
	Args    []string
	Version string // of the running program
	KeyFrom string // for a system-wide service, an account key to copy to Account; may be empty

	pathErr error  // why Path is unknown
	from    string // the file to copy to Program; empty if the program is already there
}

// SystemWide reports whether the current user manages the system-wide service.
func SystemWide() bool { return runtime.GOOS == "linux" && os.Getuid() == 0 }

// New returns the system-wide service or the current user's service, with the default paths.
func New(system bool) *Unit {
	u := &Unit{System: system, Data: userdir.Client(), Account: userdir.AccountFile()}
	if system {
		u.Data, u.Account = Home+"/client", Home+"/account.key"
	}
	u.Path, u.pathErr = u.path()
	return u
}

// UseThisProgram makes the service run the current executable. A system-wide service gets a private copy that it can
// update, unless the executable is in /usr/bin, where a package manager updates it.
func (u *Unit) UseThisProgram() error {
	program, err := update.Running()
	u.Program = withoutVersion(program.Path())
	if u.System && filepath.Dir(u.Program) != "/usr/bin" {
		u.Program, u.from = Home+"/bin/sheaf", u.Program
	}
	return err
}

// withoutVersion returns the path by which a program from Homebrew is still found after an upgrade.
func withoutVersion(program string) string {
	return regexp.MustCompile(`/Cellar/([^/]+)/[^/]+/`).ReplaceAllString(program, "/opt/$1/")
}

// Of returns the installed service that runs the client in a data directory, or nil if there is none.
func Of(data string) *Unit {
	u := New(data == Home+"/client")
	u.Data = data
	if !u.manages() {
		return nil
	}
	return u
}

// Command returns the command line with which the owner runs a "sheaf client" subcommand on this service.
func (u *Unit) Command(name string) string {
	switch {
	case !u.System:
		return "sheaf client " + name
	case name == "uninstall":
		return "sudo sheaf client uninstall"
	}
	return fmt.Sprintf("sudo sheaf client %s --data %s/client", name, Home)
}

// StoppedText tells the owner of a stopped client what to do. A service that keeps failing explains why in its log.
func StoppedText(data string) string {
	if u := Of(data); u != nil {
		return "The client's service is not running: it was stopped or failed to start. Start it with: " + u.Command("start") + ". Its log: " + u.Logs()
	}
	return "The client is not running. Start it with: sheaf client"
}

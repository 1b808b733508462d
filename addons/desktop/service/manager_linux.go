package service

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strings"

	"github.com/sheafgrid/sheaf/addons/desktop/update"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/protocol"
)

// path returns where systemd looks for the unit file.
func (u *Unit) path() (string, error) {
	if u.System {
		return "/etc/systemd/system/" + Name + ".service", nil
	}
	dir, err := os.UserConfigDir()
	return filepath.Join(dir, "systemd", "user", Name+".service"), err
}

// Text returns the definition that the service manager is given.
func (u *Unit) Text() string { return u.systemd() }

// Logs returns the command that shows the service's log.
func (u *Unit) Logs() string {
	if u.System {
		return "sudo journalctl -u " + Name
	}
	return "journalctl --user -u " + Name
}

func (u *Unit) systemctl(ctx context.Context, args ...string) error {
	if !u.System {
		args = append([]string{"--user"}, args...)
	}
	return run(ctx, "systemctl "+strings.Join(args, " "), "systemctl", args...)
}

// checkManager returns an error with advice if systemd is not running, or is not running for this user.
func (u *Unit) checkManager(ctx context.Context) error {
	err := u.systemctl(ctx, "show", "--property=Version")
	if err != nil {
		program := cmp.Or(u.from, u.Program)
		return fmt.Errorf("systemd is not available, so nothing was installed (%w). Use another service manager to run: %s %s", err, program, strings.Join(u.Args, " "))
	}
	return nil
}

// register writes the unit file, then enables and starts the service. On failure it removes the service again.
func (u *Unit) register(ctx context.Context) error {
	if err := u.write(); err != nil {
		return err
	}
	err := u.systemctl(ctx, "daemon-reload")
	if err == nil {
		err = u.systemctl(ctx, "enable", "--now", Name)
	}
	if err != nil {
		_ = u.systemctl(ctx, "disable", "--now", Name) // the service may be partly enabled
		return errors.Join(err, os.Remove(u.Path), u.systemctl(ctx, "daemon-reload"))
	}
	return nil
}

func (u *Unit) start(ctx context.Context) error { return u.systemctl(ctx, "start", Name) }

func (u *Unit) stop(ctx context.Context) error { return u.systemctl(ctx, "stop", Name) }

// manages reports whether the service is installed, and runs the client in u.Data.
func (u *Unit) manages() bool {
	if u.System {
		return u.Installed() || fsutil.Exists("/lib/systemd/system/"+Name+".service") || fsutil.Exists("/usr/lib/systemd/system/"+Name+".service")
	}
	return u.mentions(" --data " + quoteForSystemd(u.Data) + " ")
}

// unregister stops the service and removes it from systemd.
func (u *Unit) unregister(ctx context.Context) error {
	if err := u.systemctl(ctx, "disable", "--now", Name); err != nil {
		return err
	}
	if err := os.Remove(u.Path); err != nil {
		return err
	}
	return u.systemctl(ctx, "daemon-reload")
}

// setUpHome creates the system-wide service's user, and gives that user the account key, the program and all of Home.
func (u *Unit) setUpHome(ctx context.Context, made *undoLog) error {
	if u.KeyFrom != "" && u.KeyFrom != u.Account {
		key, err := os.ReadFile(u.KeyFrom)
		if err != nil {
			return fmt.Errorf("account key: %w", err)
		}
		if err := made.record(u.Account); err != nil {
			return err
		}
		if err := fsutil.WriteFileAtomic(u.Account, key, 0o600); err != nil {
			return err
		}
	}
	if _, err := user.Lookup(systemUser); err != nil {
		err := run(ctx, "creating the user "+systemUser, "useradd", "--system", "--user-group", "--no-create-home", "--home-dir", Home, "--shell", "/usr/sbin/nologin", systemUser)
		if err != nil {
			return err
		}
		made.steps = append(made.steps, exec.Command("userdel", systemUser).Run)
	}
	if err := u.copyPrograms(ctx, made); err != nil {
		return err
	}
	return run(ctx, "changing the owner of "+Home, "/bin/chown", "-Rh", systemUser+":", Home) // the unit runs the same command at each start
}

// copyPrograms installs the service's private copy of the program, and of the GPU helper if that exists.
func (u *Unit) copyPrograms(ctx context.Context, made *undoLog) error {
	if u.from == "" {
		return nil
	}
	if there, err := update.VersionOf(ctx, u.Program); err == nil {
		if this, err := protocol.ParseReleaseVersion(u.Version); err == nil && there.Compare(this) >= 0 {
			return nil // the installed copy is at least as new
		}
	}
	if helper := filepath.Join(filepath.Dir(u.from), update.GPUHelper); fsutil.Exists(helper) { // so that updates replace both
		if err := copyProgram(helper, filepath.Join(filepath.Dir(u.Program), update.GPUHelper), made); err != nil {
			return err
		}
	}
	return copyProgram(u.from, u.Program, made)
}

func copyProgram(from, to string, made *undoLog) error {
	b, err := os.ReadFile(from)
	if err != nil {
		return err
	}
	if err := errors.Join(made.record(to), os.MkdirAll(filepath.Dir(to), 0o755)); err != nil {
		return err
	}
	return fsutil.Save(to, b, 0o755)
}

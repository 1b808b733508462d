package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/sheafgrid/sheaf/client/update"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/protocol"
)

// path is where systemd looks for the unit.
func (u *clientUnit) path() (string, error) {
	if u.system {
		return "/etc/systemd/system/" + serviceName + ".service", nil
	}
	dir, err := os.UserConfigDir()
	return filepath.Join(dir, "systemd", "user", serviceName+".service"), err
}

// text is what systemd is given.
func (u *clientUnit) text() string { return u.systemd() }

// logs is how its owner reads what it says.
func (u *clientUnit) logs() string {
	if u.system {
		return "sudo journalctl -u " + serviceName
	}
	return "journalctl --user -u " + serviceName
}

func (u *clientUnit) systemctl(ctx context.Context, args ...string) error {
	if !u.system {
		args = append([]string{"--user"}, args...)
	}
	out, err := exec.CommandContext(ctx, "systemctl", args...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("systemctl %s: %w: %s", strings.Join(args, " "), err, strings.TrimSpace(string(out)))
	}
	return nil
}

// manages says what to do instead where systemd does not run, or not for this user.
func (u *clientUnit) manages(ctx context.Context) error {
	err := u.systemctl(ctx, "show", "--property=Version")
	if err != nil {
		program := cmp.Or(u.from, u.program)
		return fmt.Errorf("no systemd answers here, so nothing was installed (%w). Have this started otherwise: %s %s", err, program, strings.Join(u.args, " "))
	}
	return nil
}

// install has systemd start it now, and from now on. After an error nothing of it is left.
func (u *clientUnit) install(ctx context.Context) error {
	path, err := u.path()
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		return fmt.Errorf("%s is no file: somebody has told systemd never to start this service (masked it); to allow that again, remove it", path)
	}
	if err := fsutil.Save(path, []byte(u.text()), 0o644); err != nil {
		return err
	}
	if err = u.systemctl(ctx, "daemon-reload"); err == nil {
		err = u.systemctl(ctx, "enable", "--now", serviceName)
	}
	if err != nil {
		_ = u.systemctl(ctx, "disable", "--now", serviceName) // as much of it as there is
		return errors.Join(err, os.Remove(path), u.systemctl(ctx, "daemon-reload"))
	}
	return nil
}

// uninstall ends it, and has systemd forget it.
func (u *clientUnit) uninstall(ctx context.Context) error {
	path, err := u.path()
	if err != nil {
		return err
	}
	if err := u.systemctl(ctx, "disable", "--now", serviceName); err != nil {
		return err
	}
	if err := os.Remove(path); err != nil {
		return err
	}
	return u.systemctl(ctx, "daemon-reload")
}

// settle gives a client of the whole machine its user and its folder, and puts the program where the unit says.
func (u *clientUnit) settle(ctx context.Context, made *traces) error {
	if _, err := user.Lookup(serviceUser); err != nil {
		out, err := exec.CommandContext(ctx, "useradd", "--system", "--user-group", "--no-create-home", "--home-dir", serviceHome, "--shell", "/usr/sbin/nologin", serviceUser).CombinedOutput()
		if err != nil {
			return fmt.Errorf("making the user %s: %w: %s", serviceUser, err, strings.TrimSpace(string(out)))
		}
		*made = append(*made, func() error { return exec.Command("userdel", serviceUser).Run() })
	}
	if u.from == "" {
		return nil
	}
	if there, err := update.VersionOf(ctx, u.program); err == nil {
		if this, err := protocol.ParseReleaseVersion(version); err == nil && there.Compare(this) >= 0 {
			return nil // it has updated itself since
		}
	}
	if helper := filepath.Join(filepath.Dir(u.from), update.GPUHelper); isThere(helper) { // so that updates replace both
		if err := copyProgram(helper, filepath.Join(filepath.Dir(u.program), update.GPUHelper), made); err != nil {
			return err
		}
	}
	return copyProgram(u.from, u.program, made)
}

func copyProgram(from, to string, made *traces) error {
	b, err := os.ReadFile(from)
	if err != nil {
		return err
	}
	if err := errors.Join(made.keep(to), os.MkdirAll(filepath.Dir(to), 0o755)); err != nil {
		return err
	}
	return fsutil.Save(to, b, 0o755)
}

// handOver gives a folder, and what is in it, to the service's user.
func handOver(dir string) error {
	who, err := user.Lookup(serviceUser)
	if err != nil {
		return err
	}
	uid, err := strconv.Atoi(who.Uid)
	if err != nil {
		return err
	}
	gid, err := strconv.Atoi(who.Gid)
	if err != nil {
		return err
	}
	return filepath.WalkDir(dir, func(path string, _ os.DirEntry, err error) error {
		if err == nil {
			err = os.Lchown(path, uid, gid)
		}
		return err
	})
}

// Package desk is a desktop that says what it is told, on a real message bus: for tests, and to
// measure how soon a client notices that somebody is back.
package desk

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"github.com/godbus/dbus/v5"
)

// ErrNoBus is returned where the system has no dbus-daemon.
var ErrNoBus = errors.New("dbus-daemon is not installed; on Debian, run: sudo apt install dbus-daemon")

// Desk is GNOME's part of a conversation, as far as it is needed.
type Desk struct {
	Address string // of its bus, as DBUS_SESSION_BUS_ADDRESS

	used   atomic.Int64 // Unix milliseconds
	conn   *dbus.Conn
	daemon *exec.Cmd
}

// Open starts a message bus with a desktop on it, whose files are in a folder. Nobody has used
// the machine for a year.
func Open(dir string) (*Desk, error) {
	program, err := exec.LookPath("dbus-daemon")
	if err != nil {
		return nil, ErrNoBus
	}
	config := filepath.Join(dir, "bus.conf")
	rules := `<busconfig><type>session</type><listen>unix:tmpdir=` + dir + `</listen>
<policy context="default"><allow send_destination="*" eavesdrop="true"/><allow eavesdrop="true"/><allow own="*"/></policy></busconfig>`
	if err := os.WriteFile(config, []byte(rules), 0o600); err != nil {
		return nil, err
	}
	d := &Desk{daemon: exec.Command(program, "--config-file="+config, "--print-address", "--nofork")}
	d.Use(time.Now().AddDate(-1, 0, 0))
	out, err := d.daemon.StdoutPipe()
	if err == nil {
		err = d.daemon.Start()
	}
	if err != nil {
		return nil, fmt.Errorf("starting a message bus: %w", err)
	}
	address, err := bufio.NewReader(out).ReadString('\n')
	if err == nil {
		d.Address = strings.TrimSpace(address)
		err = d.offer()
	}
	if err != nil {
		d.Close()
		return nil, fmt.Errorf("private message bus: %w", err)
	}
	return d, nil
}

// offer puts the desktop on the bus, under GNOME's names.
func (d *Desk) offer() (err error) {
	if d.conn, err = dbus.Connect(d.Address); err != nil {
		return err
	}
	for name, path := range map[string]dbus.ObjectPath{
		"org.gnome.Mutter.IdleMonitor": "/org/gnome/Mutter/IdleMonitor/Core", "org.gnome.SessionManager": "/org/gnome/SessionManager",
	} {
		if err := d.conn.Export(voice{d}, path, name); err != nil {
			return err
		}
		if _, err := d.conn.RequestName(name, dbus.NameFlagDoNotQueue); err != nil {
			return err
		}
	}
	return nil
}

// Use says when somebody touched a key last.
func (d *Desk) Use(at time.Time) { d.used.Store(at.UnixMilli()) }

// Close ends the bus.
func (d *Desk) Close() {
	if d.conn != nil {
		_ = d.conn.Close() // nothing was left unsaid
	}
	_ = d.daemon.Process.Kill() // it may have ended
	_ = d.daemon.Wait()
}

// voice is what others may ask over the bus.
type voice struct{ d *Desk }

// GetIdletime is Mutter's: milliseconds since the last key.
func (v voice) GetIdletime() (uint64, *dbus.Error) {
	return uint64(max(0, time.Now().UnixMilli()-v.d.used.Load())), nil
}

// IsInhibited is the session manager's. No program, such as a video player, keeps this desktop from becoming idle.
func (voice) IsInhibited(uint32) (bool, *dbus.Error) { return false, nil }

package startup

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"unicode/utf16"
	"unsafe"

	"golang.org/x/sys/windows"
	"golang.org/x/sys/windows/registry"

	"github.com/sheafgrid/sheaf/addons/desktop/supervise"
)

// value is a string in the current user's part of the registry.
type value struct{ key, name string }

var (
	runValue  = value{`Software\Microsoft\Windows\CurrentVersion\Run`, "Sheaf"}
	pathValue = value{"Environment", "Path"}

	// switchValue is Sheaf's switch in Settings > Apps > Startup. It overrides runValue, and Windows never removes it.
	switchValue = value{`Software\Microsoft\Windows\CurrentVersion\Explorer\StartupApproved\Run`, "Sheaf"}
)

const maxRunCommand = 260 // characters; Windows ignores longer commands in the Run key

// read returns the value without expanding variables, or "" if it is missing.
func (v value) read() (text string, expands bool, err error) {
	var kind uint32
	key, err := registry.OpenKey(registry.CURRENT_USER, v.key, registry.QUERY_VALUE)
	if err == nil {
		defer key.Close()
		text, kind, err = key.GetStringValue(v.name)
	}
	if errors.Is(err, registry.ErrNotExist) {
		return "", true, nil
	}
	return text, kind == registry.EXPAND_SZ, v.explain(err)
}

// write sets the value, or deletes it if text is empty.
func (v value) write(text string, expands bool) error {
	key, _, err := registry.CreateKey(registry.CURRENT_USER, v.key, registry.SET_VALUE)
	if err != nil {
		return v.explain(err)
	}
	defer key.Close()
	switch {
	case text == "":
		return v.explain(key.DeleteValue(v.name))
	case expands:
		return v.explain(key.SetExpandStringValue(v.name, text))
	}
	return v.explain(key.SetStringValue(v.name, text))
}

func (v value) explain(err error) error {
	if err == nil || errors.Is(err, registry.ErrNotExist) {
		return nil
	}
	return fmt.Errorf(`registry value HKCU\%s\%s: %w`, v.key, v.name, err)
}

// Enable makes the client start when the user logs in. Call it only at the user's request, because it also resets the
// switch in Settings.
func Enable(c supervise.Client) error {
	command := `"` + c.Program + `" client start --data ` + windows.EscapeArg(c.Dir)
	if tray := c.Tray(); tray != "" {
		command = `"` + tray + `"`
	}
	if len(utf16.Encode([]rune(command))) >= maxRunCommand {
		return fmt.Errorf("a startup app's command must be shorter than %d characters; use the installer, or shorter paths than in: %s", maxRunCommand, command)
	}
	return errors.Join(runValue.write(command, false), switchValue.write("", false))
}

// Register calls Enable and AddToPath. If either fails, the startup entry and the PATH stay as they were.
func Register(c supervise.Client) error {
	before, expands, err := runValue.read()
	if err != nil {
		return err
	}
	err = Enable(c)
	if err == nil {
		err = AddToPath(c.Program)
	}
	if err != nil {
		return errors.Join(err, runValue.write(before, expands))
	}
	return nil
}

// Enabled reports whether any copy of Sheaf starts when the user logs in.
func Enabled() bool {
	command, _, _ := runValue.read()
	return command != ""
}

// Disable undoes Enable.
func Disable() error { return runValue.write("", false) }

// AddToPath adds a program's directory to the end of the user's PATH, unless it is already there.
func AddToPath(program string) error { return setInPath(filepath.Dir(program), true) }

// Remove takes a program out of the PATH and the startup apps. The entries of a copy in another directory are kept.
func Remove(program string) error {
	dir := filepath.Dir(program)
	command, _, err := runValue.read()
	started, _, _ := strings.Cut(strings.TrimPrefix(command, `"`), `"`)
	if sameDir(filepath.Dir(started), dir) {
		err = Disable()
	}
	return errors.Join(err, setInPath(dir, false))
}

// setInPath adds or removes a directory, and leaves the other entries exactly as they are.
func setInPath(dir string, wanted bool) error {
	path, expands, err := pathValue.read()
	if err != nil || strings.Contains(dir, ";") { // many programs would split such an entry, even in quotes
		return err
	}
	var entries []string
	if path != "" {
		entries = strings.Split(path, ";")
	}
	matches := func(entry string) bool { return sameDir(entry, dir) }
	switch {
	case slices.ContainsFunc(entries, matches) == wanted:
		return nil
	case wanted:
		entries = append(entries, dir)
	default:
		entries = slices.DeleteFunc(entries, matches)
	}
	defer announceEnvironment()
	return pathValue.write(strings.Join(entries, ";"), expands)
}

func sameDir(entry, dir string) bool {
	expanded, err := registry.ExpandString(strings.Trim(entry, `"`))
	return err == nil && strings.EqualFold(filepath.Clean(expanded), dir)
}

// announceEnvironment makes Explorer give the new PATH to new terminals. If that fails, the next login does.
func announceEnvironment() {
	const broadcast, settingChange, abortIfHung, milliseconds = 0xffff, 0x1a, 2, 1000
	send := windows.NewLazySystemDLL("user32.dll").NewProc("SendMessageTimeoutW")
	_, _, _ = send.Call(broadcast, settingChange, 0, uintptr(unsafe.Pointer(windows.StringToUTF16Ptr("Environment"))), abortIfHung, milliseconds, 0)
}

package service

import (
	"encoding/xml"
	"errors"
	"flag"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
)

var rewriteUnit = flag.Bool("rewrite-unit", false, "write deploy/sheaf-client.service anew")

// packagedUnit returns the unit that the Debian package installs.
func packagedUnit() *Unit {
	return &Unit{Program: "/usr/bin/sheaf", System: true, Args: []string{"client", "run", "--data", Home + "/client", "--account", Home + "/account.key"}}
}

// The unit in deploy/ matches the unit that sheaf client install writes.
func TestPackagedUnit(t *testing.T) {
	const path = "../../../deploy/sheaf-client.service"
	want := packagedUnit().systemd()
	if *rewriteUnit {
		if err := os.WriteFile(path, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := os.ReadFile(path); string(got) != want {
		t.Errorf("%s is another one (%v); write it anew: go test ./addons/desktop/service -run TestPackagedUnit -args -rewrite-unit", path, err)
	}
}

// systemd finds no errors in the units, even if the arguments contain special characters.
func TestUnitsAreUnderstood(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("Windows lacks systemd")
	}
	verify, err := exec.LookPath("systemd-analyze")
	if err != nil {
		t.Skip("there is no systemd-analyze")
	}
	dir := t.TempDir()
	program := filepath.Join(dir, "a folder with 100% $HOME")
	if err := os.MkdirAll(program, 0o755); err != nil {
		t.Fatal(err)
	}
	program = filepath.Join(program, "sheaf; new")
	if err := os.WriteFile(program, []byte("#!/bin/sh\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	for name, u := range map[string]*Unit{"own": {Program: program}, "system": {Program: program, System: true}} {
		u.Args = []string{"client", "run", "--data", `C:\it's; 5%`, ""}
		path := filepath.Join(dir, name+".service")
		if err := os.WriteFile(path, []byte(u.systemd()), 0o644); err != nil {
			t.Fatal(err)
		}
		out, err := exec.Command(verify, "verify", "--man=no", path).CombinedOutput()
		if err != nil || strings.Contains(string(out), name+".service") {
			t.Errorf("%s: %v: %s", name, err, out)
		}
	}
}

func TestPropertyList(t *testing.T) {
	u := &Unit{Program: "/Users/me & you/sheaf", Args: []string{"client", "run", "--name", "<me>"}}
	var words []string
	for d := xml.NewDecoder(strings.NewReader(u.launchd("/tmp/log"))); ; {
		token, err := d.Token()
		if err == io.EOF {
			break
		}
		if err != nil {
			t.Fatal(err)
		}
		if text, ok := token.(xml.CharData); ok && strings.TrimSpace(string(text)) != "" {
			words = append(words, string(text))
		}
	}
	want := "Label|sheaf-client|ProgramArguments|/Users/me & you/sheaf|client|run|--name|<me>|RunAtLoad|KeepAlive|SuccessfulExit|ProcessType|Interactive|StandardOutPath|/tmp/log|StandardErrorPath|/tmp/log"
	if got := strings.Join(words, "|"); got != want {
		t.Errorf("got %s", got)
	}
}

// Undoing an installation removes new files along with their new parent directories, and restores changed files.
func TestTraces(t *testing.T) {
	dir := t.TempDir()
	there, made := filepath.Join(dir, "rules.yaml"), filepath.Join(dir, "a", "b", "new")
	write := func(path, text string) {
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	write(there, "mine")
	steps := &undoLog{}
	for _, path := range []string{dir, there, made} {
		if err := steps.record(path); err != nil {
			t.Fatal(err)
		}
		if path != dir {
			write(path, "other")
		}
	}
	if err := steps.undo(); err != nil {
		t.Fatal(err)
	}
	if b, err := os.ReadFile(there); string(b) != "mine" || err != nil {
		t.Errorf("the file has %q, %v", b, err)
	}
	if _, err := os.Stat(filepath.Join(dir, "a")); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a new folder is left behind: %v", err)
	}
}

func TestServiceSurvivesHomebrewUpgrade(t *testing.T) {
	if got := withoutVersion("/opt/homebrew/Cellar/sheaf/1.2.0/bin/sheaf"); got != "/opt/homebrew/opt/sheaf/bin/sheaf" {
		t.Errorf("got %s", got)
	}
}

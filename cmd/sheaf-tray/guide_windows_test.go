package main

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"
	"unsafe"

	"aead.dev/minisign"
	"github.com/rogpeppe/go-internal/testscript"
	"golang.org/x/sys/windows"

	"github.com/sheafgrid/sheaf/addons/desktop/startup"
	"github.com/sheafgrid/sheaf/addons/desktop/supervise"
	"github.com/sheafgrid/sheaf/addons/desktop/update"
	"github.com/sheafgrid/sheaf/lab/freeport"
	"github.com/sheafgrid/sheaf/lab/wine"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// builtVersion is unusual enough to be found in the program, so that later releases can be made without a compiler.
const builtVersion = "1.0.7001"

var programs = flag.String("programs", "", "a directory with sheaf-tray.exe, and sheaf.exe of version "+builtVersion)

// TestGuide runs the real programs against real coordinators. It needs a desktop, and changes the user's startup apps
// and PATH while it runs.
func TestGuide(t *testing.T) {
	if *programs == "" {
		t.Skip("it needs the built programs: run .ci/windows-guide.sh")
	}
	if startup.Enabled() {
		t.Fatal("Sheaf is installed for this user, and the test would uninstall it")
	}
	key, private, err := minisign.GenerateKey(nil)
	if err != nil {
		t.Fatal(err)
	}
	testscript.Run(t, testscript.Params{
		Dir:   "testdata",
		Setup: func(e *testscript.Env) error { e.Setenv("KEY", key.String()); return setUpPC(t, e) },
		Cmds: map[string]func(*testscript.TestScript, bool, []string){
			"until": until, "gone": gone, "terminate": terminate, "click": click, "signout": signOut, "sleep": sleep,
			"scan":  scanner(t),
			"offer": func(ts *testscript.TestScript, _ bool, args []string) { offer(ts, private, args[0]) },
		},
	})
}

// setUpPC gives a script the programs, a user profile, free ports, and a server for releases.
func setUpPC(t *testing.T, e *testscript.Env) error {
	home := filepath.Join(e.WorkDir, "Zoë Müller")
	bin, data, long := home+`\Local\Programs\Sheaf`, home+`\Local\Sheaf\client`, home+strings.Repeat(`\a rather long name`, 15)
	releases := httptest.NewServer(http.FileServer(http.Dir(e.WorkDir)))
	e.Defer(releases.Close)
	e.Defer(func() { // in case the script failed
		_, _ = supervise.Stop(t.Context(), data)
		_, _ = supervise.Stop(t.Context(), long)
		_, _ = supervise.Stop(t.Context(), e.WorkDir+`\second\Local\Sheaf\client`)
		_ = startup.Remove(bin + `\sheaf.exe`)
	})
	for name, value := range map[string]string{
		"USERPROFILE": home, "LOCALAPPDATA": home + `\Local`, "PATH": bin + ";" + e.Getenv("PATH"), "SHEAF_EAGER": "1",
		"BIN": bin, "DATA": data, "LONG": long, "RELEASES": releases.URL,
	} {
		e.Setenv(name, value)
	}
	ports, err := freeport.Loopback(5)
	if err != nil {
		return err
	}
	for i, port := range ports {
		e.Setenv(fmt.Sprint("A", i+1), fmt.Sprint("127.0.0.1:", port))
	}
	if err := os.CopyFS(filepath.Join(e.WorkDir, "primes"), os.DirFS("../../examples/primes")); err != nil {
		return err
	}
	steps, err := os.ReadFile("../../internal/sandbox/testdata/steps.wasm")
	return errors.Join(err, os.WriteFile(filepath.Join(e.WorkDir, "steps.wasm"), steps, 0o600), os.CopyFS(bin, os.DirFS(*programs)))
}

// offer publishes a signed release of both programs. The tray program gets the version appended.
func offer(ts *testscript.TestScript, key minisign.PrivateKey, version string) {
	publish := func(name string, change func([]byte) []byte) update.File {
		b, err := os.ReadFile(filepath.Join(*programs, name))
		ts.Check(err)
		b, name = change(b), "offered-"+name
		ts.Check(os.WriteFile(ts.MkAbs(name), b, 0o600))
		return update.File{Platform: "windows/" + runtime.GOARCH, Name: name, Size: int64(len(b)), SHA256: task.Sum(b)}
	}
	program := publish("sheaf.exe", func(b []byte) []byte { return bytes.ReplaceAll(b, []byte(builtVersion), []byte(version)) })
	tray := publish(update.Tray, func(b []byte) []byte { return append(b, version...) })
	v, err := protocol.ParseReleaseVersion(version)
	ts.Check(err)
	m := update.Manifest{Format: 1, Program: "sheaf", Version: v, Files: []update.File{program}, Companions: []update.Companion{{File: tray, InstalledAs: update.Tray}}}
	text, err := m.Encode()
	ts.Check(err)
	ts.Check(os.WriteFile(ts.MkAbs(update.ManifestName), text, 0o600))
	ts.Check(os.WriteFile(ts.MkAbs(update.SignatureName), minisign.Sign(key, text), 0o600))
}

func eventually(ts *testscript.TestScript, done func() bool) {
	for deadline := time.Now().Add(2 * time.Minute); !done(); time.Sleep(300 * time.Millisecond) {
		if time.Now().After(deadline) {
			log, _ := os.ReadFile(supervise.LogFile(ts.Getenv("DATA")))
			ts.Fatalf("timed out; the client's log:\n%s", log)
		}
	}
}

// until PATTERN COMMAND... repeats a command until it succeeds with matching output.
func until(ts *testscript.TestScript, _ bool, args []string) {
	pattern := regexp.MustCompile("(?m)" + args[0])
	eventually(ts, func() bool { return ts.Exec(args[1], args[2:]...) == nil && pattern.MatchString(ts.ReadFile("stdout")) })
}

// sleep DURATION lets time pass.
func sleep(ts *testscript.TestScript, _ bool, args []string) {
	d, err := time.ParseDuration(args[0])
	ts.Check(err)
	time.Sleep(d)
}

// scanner returns the command scan PATTERN..., which keeps files of the data directory open until it is next used.
func scanner(t *testing.T) func(*testscript.TestScript, bool, []string) {
	var scans []func()
	return func(ts *testscript.TestScript, _ bool, patterns []string) {
		for _, done := range scans {
			done()
		}
		for _, pattern := range patterns {
			paths, err := filepath.Glob(filepath.Join(ts.Getenv("DATA"), pattern))
			ts.Check(err)
			for _, path := range paths {
				scans = append(scans, wine.Scan(t, path, wine.ShareNothing))
			}
		}
	}
}

// holder returns the ID of the process in a lock file.
func holder(ts *testscript.TestScript, lock string) int {
	pid, err := strconv.Atoi(strings.TrimSpace(ts.ReadFile(lock)))
	ts.Check(err)
	return pid
}

// gone FILE waits until no process holds a lock file, or runs from a program file.
func gone(ts *testscript.TestScript, _ bool, args []string) {
	eventually(ts, func() bool {
		f, err := os.OpenFile(args[0], os.O_WRONLY, 0)
		return err == nil && f.Close() == nil
	})
}

// terminate LOCK kills the process that holds a lock.
func terminate(ts *testscript.TestScript, _ bool, args []string) { kill(ts, holder(ts, args[0])) }

func kill(ts *testscript.TestScript, pid int) {
	process, err := windows.OpenProcess(windows.PROCESS_TERMINATE|windows.SYNCHRONIZE, false, uint32(pid))
	ts.Check(err)
	defer windows.CloseHandle(process)
	ts.Check(windows.TerminateProcess(process, 1))
	_, err = windows.WaitForSingleObject(process, 60_000)
	ts.Check(err)
}

var user32 = windows.NewLazySystemDLL("user32.dll")

// sendToTray sends a message to the hidden window of the script's tray program, and returns that program's ID.
func sendToTray(ts *testscript.TestScript, message, parameter uintptr) int {
	pid := holder(ts, ts.Getenv("DATA")+`\supervisor.lock`)
	var window uintptr
	eventually(ts, func() bool {
		var owner uint32
		window, _, _ = user32.NewProc("FindWindowExW").Call(0, window, uintptr(unsafe.Pointer(windows.StringToUTF16Ptr("SystrayClass"))), 0)
		_, err := windows.GetWindowThreadProcessId(windows.HWND(window), &owner)
		return err == nil && int(owner) == pid
	})
	_, _, _ = user32.NewProc("SendMessageW").Call(window, message, parameter, 0)
	return pid
}

// click ITEM chooses an item of the tray's menu. Items and separators are numbered in the order of their creation.
func click(ts *testscript.TestScript, _ bool, args []string) {
	const command = 0x111
	sendToTray(ts, command, map[string]uintptr{"pause": 4, "resume": 5, "hour": 6, "quit": 9}[args[0]])
}

// signOut treats the tray as Windows does at the end of a session: it sends WM_ENDSESSION, then ends the process.
func signOut(ts *testscript.TestScript, _ bool, _ []string) {
	const endSession = 0x16
	kill(ts, sendToTray(ts, endSession, 1))
}

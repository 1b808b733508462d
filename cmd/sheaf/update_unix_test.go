//go:build unix

package main

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"aead.dev/minisign"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/addons/desktop/update"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/lab/freeport"
	"github.com/sheafgrid/sheaf/task"
)

// TestUpdateOfARunningClient: real programs and a real release. The client goes on as the newer
// version, in the same process, and does not become one that ends at once.
func TestUpdateOfARunningClient(t *testing.T) {
	needsLong(t)
	key, private, err := minisign.GenerateKey(nil)
	if err != nil {
		t.Fatal(err)
	}
	releases := t.TempDir()
	server := httptest.NewServer(http.FileServer(http.Dir(releases)))
	defer server.Close()
	offer := func(v update.Version, program []byte) {
		t.Helper()
		m := update.Manifest{Format: 1, Program: "sheaf", Version: v, Files: []update.File{
			{Platform: runtime.GOOS + "/" + runtime.GOARCH, Name: "sheaf-here", Size: int64(len(program)), SHA256: task.Digest(sha256.Sum256(program))},
		}}
		text, err := m.Encode()
		if err != nil {
			t.Fatal(err)
		}
		for name, b := range map[string][]byte{"sheaf-here": program, update.ManifestName: text, update.SignatureName: minisign.Sign(private, text)} {
			if err := os.WriteFile(filepath.Join(releases, name), b, 0o600); err != nil {
				t.Fatal(err)
			}
		}
	}
	program := build(t, "sheaf", "-ldflags", "-X main.version=1.0.0 -X main.releaseKey="+key.String()+" -X main.releaseFrom="+server.URL)
	next, err := os.ReadFile(build(t, "sheaf", "-ldflags", "-X main.version=1.1.0 -X main.releaseKey="+key.String()+" -X main.releaseFrom="+server.URL))
	if err != nil {
		t.Fatal(err)
	}

	data := filepath.Join(t.TempDir(), "client")
	ports, err := freeport.Loopback(1) // where no coordinator is: the client waits for one
	if err != nil {
		t.Fatal(err)
	}
	var log bytes.Buffer
	client := exec.CommandContext(t.Context(), program, "client", "--join", fmt.Sprintf("http://127.0.0.1:%d", ports[0]), "--allow", "all", "--data", data, "--account", filepath.Join(data, "account.key"))
	client.Stderr = &log
	if err := client.Start(); err != nil {
		t.Fatal(err)
	}
	answers := func() {
		t.Helper()
		for end := time.Now().Add(time.Minute); ; time.Sleep(100 * time.Millisecond) {
			if _, err := control.Ask(t.Context(), data, nil); err == nil {
				break
			} else if time.Now().After(end) {
				t.Fatal(err)
			}
		}
	}
	defer func() {
		if t.Failed() {
			_ = client.Process.Signal(os.Interrupt)
		}
		if err := client.Wait(); err != nil {
			t.Errorf("the client ended with %v: %s", err, &log)
		}
	}()
	ask := func() string {
		answers()
		out, _ := exec.CommandContext(t.Context(), program, "client", "update", "--data", data).CombinedOutput() // it says what went wrong
		return string(out)
	}
	version := func() string {
		out, err := exec.CommandContext(t.Context(), program, "version").Output()
		if err != nil {
			t.Fatal(err)
		}
		return strings.Fields(string(out))[1]
	}
	offer(update.Version{1, 1, 0}, next)
	if said := ask(); !strings.Contains(said, "Version 1.1.0 has replaced 1.0.0") || version() != "1.1.0" {
		t.Errorf("it said %s, and is version %s", said, version())
	}
	offer(update.Version{1, 2, 0}, []byte("#!/bin/sh\n[ $1 = version ] && exec echo '{\"version\":\"1.2.0\"}'\necho nothing works >&2; exit 1\n"))
	if said := ask(); !strings.Contains(said, "version 1.2.0 does not work on this machine, so version 1.1.0 stays in use: a test task failed: exit status 1; output: nothing works") || version() != "1.1.0" {
		t.Errorf("it said %s, and is version %s", said, version())
	}
	if said := ask(); !strings.Contains(said, "will not be retried") {
		t.Errorf("the second time it said %s", said)
	}

	// This version never opens the data directory, so "client stop" comes while nothing answers there.
	tried := filepath.Join(releases, "tried")
	offer(update.Version{1, 3, 0}, fmt.Appendf(nil, `#!/bin/sh
[ $1 = version ] && exec echo '{"version":"1.3.0"}'
[ $1 = task ] && exec echo 0,100000,9592,1224
touch %q; exec sleep 60`, tried))
	if err := (&update.Wishes{Asked: 100}).Save(data); err != nil {
		t.Fatal(err)
	}
	for end := time.Now().Add(time.Minute); !fsutil.Exists(tried); time.Sleep(100 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatal("the trial did not begin")
		}
	}
	out, err := exec.CommandContext(t.Context(), program, "client", "stop", "--data", data).CombinedOutput()
	if err != nil || !strings.Contains(string(out), "has stopped") {
		t.Errorf("stopping during a trial: %s, %v", out, err)
	}
	time.AfterFunc(time.Minute, func() { _ = client.Process.Kill() }) // it must exit by itself
}

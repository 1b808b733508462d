package download

import (
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// The lines run in a real shell, with a server whose certificate no machine trusts. One that fails leaves the old program.
func TestLinesInstallOnlyWhatIsRight(t *testing.T) {
	const old, program, foreign = "#!/bin/sh\necho old\n", "#!/bin/sh\necho new\n", "#!/no/such/loader\n"
	for _, tool := range []string{"curl", "sha256sum", "shasum"} {
		if _, err := exec.LookPath(tool); err != nil {
			t.Skip(err)
		}
	}
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if text, ok := map[string]string{Path + "sheaf": program, Path + "foreign": foreign}[r.URL.Path]; ok {
			io.WriteString(w, text)
		} else {
			http.NotFound(w, r)
		}
	}))
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	defer server.Close()
	pin := protocol.Fingerprint(server.Certificate())
	for name, k := range map[string]struct {
		pin                     task.Digest
		os, file, digestOf, err string
	}{
		"Linux":                 {pin, "linux", "sheaf", program, ""},
		"macOS":                 {pin, "darwin", "sheaf", program, ""},
		"another key":           {task.Digest{1}, "linux", "sheaf", program, "curl: (90)"},
		"no pin":                {task.Digest{}, "linux", "sheaf", program, "curl: (60)"},
		"another digest":        {pin, "linux", "sheaf", old, "FAILED"},
		"another digest, macOS": {pin, "darwin", "sheaf", old, "FAILED"},
		"a file that is gone":   {pin, "linux", "gone", program, "curl: (22)"},
		"for another processor": {pin, "linux", "foreign", foreign, "sheaf.part"},
	} {
		home := filepath.Join(t.TempDir(), "Ada's home")
		installed := filepath.Join(home, ".local", "bin", "sheaf")
		if err := os.MkdirAll(filepath.Dir(installed), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(installed, []byte(old), 0o700); err != nil {
			t.Fatal(err)
		}
		line := Server{Base: server.URL, Pin: k.pin}.Install(File{Name: k.file, Kind: Program, OS: k.os, SHA256: task.Sum([]byte(k.digestOf))})
		shell := exec.Command("sh", "-c", line+" && sheaf")
		shell.Env = []string{"HOME=" + home, "PATH=" + os.Getenv("PATH")}
		out, err := shell.CombinedOutput()
		want := program
		if k.err != "" {
			want = old
		}
		if now, _ := os.ReadFile(installed); string(now) != want || (err != nil) != (k.err != "") || !strings.Contains(string(out), k.err) {
			t.Errorf("%s: %v, and the program is %q after\n%s\n%s", name, err, now, line, out)
		}
	}
}

func TestNewTerminalFindsTheRightProgram(t *testing.T) {
	program := func(name string) string { return "#!/bin/sh\necho " + name + "\n" }
	web := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		io.WriteString(w, program(strings.TrimPrefix(r.URL.Path, Path)))
	}))
	defer web.Close()
	file := func(os, name string) File {
		return File{Name: name, Kind: Program, OS: os, SHA256: task.Sum([]byte(program(name)))}
	}
	server := Server{Base: web.URL}
	linux, mac := server.Install(file("linux", "linux")), server.InstallOnMac(file("darwin", "arm"), file("darwin", "intel"))
	for _, k := range []struct{ line, shell, before, startup, want string }{
		{linux, "bash", "printf '# no newline' >.bashrc", ".bashrc", "linux"},
		{linux, "dash", "touch .bashrc", ".profile", "linux"},
		{mac, "zsh", "sysctl() { echo 1; }", ".zshrc", "arm"},
		{mac, "bash", "sysctl() { echo 0; }; touch .bash_profile", ".bash_profile", "intel"},
		{mac, "bash", "sysctl() { false; }", ".profile", "intel"},
	} {
		home := t.TempDir()
		terminal := func(script string) string {
			shell := exec.Command("sh", "-c", script)
			shell.Dir, shell.Env = home, []string{"HOME=" + home, "PATH=" + os.Getenv("PATH"), "SHELL=/bin/" + k.shell}
			out, err := shell.CombinedOutput()
			if err != nil {
				t.Fatalf("%s: %v\n%s", script, err, out)
			}
			return string(out)
		}
		terminal(k.before + "; " + k.line + " && " + k.line)
		if got := terminal(". ./" + k.startup + " && sheaf && grep -c PATH " + k.startup); got != k.want+"\n1\n" {
			t.Errorf("%s after %q: got %q, want the program for %s and one line in %s", k.shell, k.before, got, k.want, k.startup)
		}
	}
}

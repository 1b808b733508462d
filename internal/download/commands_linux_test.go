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

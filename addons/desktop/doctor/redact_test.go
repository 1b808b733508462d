package doctor

import (
	"os"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
)

func TestText(t *testing.T) {
	t.Setenv("USERNAME", "Zoë")
	host, _ := os.Hostname()
	host, _, _ = strings.Cut(host, ".")
	for _, c := range [][2]string{
		{`CreateProcess C:\Users\Two Names (2)\sheaf.exe: Access is denied.`, "CreateProcess PATH: Access is denied."},
		{`open \\server\share\my file`, "open PATH"},
		{"open /Users/two names/x: denied", "open PATH: denied"},
		{`Get "https://a.example/b#c": timeout`, `Get "ADDRESS": timeout`},
		{"dial 192.0.2.1:80, [2001:db8::1]:80 or lab7:80", "dial ADDRESS, ADDRESS or ADDRESS"},
		{"lookup lab.example.org: no answer", "lookup ADDRESS: no answer"},
		{"key " + strings.Repeat("aB_-", 11), "key KEY"},
		{"ZOË zoë", "NAME NAME"},
		{"exit status 0xc0000142 at 15:04 on Linux 6.7", "exit status 0xc0000142 at 15:04 on Linux 6.7"},
	} {
		if got := redact(c[0]); got != c[1] {
			t.Errorf("%q: got %q, want %q", c[0], got, c[1])
		}
	}
	if got := redact("<" + host + ">"); strings.Contains(got, host) {
		t.Errorf("the host name remains: %q", got)
	}
}

func TestDiagnosticsHaveNoPaths(t *testing.T) {
	var s control.Status
	s.Text = `write C:\Users\secret\journal.db: the disk is full`
	if text := Diagnostics(s, "1"); strings.Contains(text, "secret") || !strings.Contains(text, "the disk is full") {
		t.Error(text)
	}
}

package main

import (
	"crypto/rand"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"
	"unicode/utf16"

	"github.com/sheafgrid/sheaf/addons/commons/feed"
	"github.com/sheafgrid/sheaf/addons/commons/policyfile"
	"github.com/sheafgrid/sheaf/addons/desktop/rules"
	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/internal/carbon"
	"github.com/sheafgrid/sheaf/internal/integrity/identity"
	utility "github.com/sheafgrid/sheaf/lab/fleet"
	"github.com/sheafgrid/sheaf/lab/script"
	"github.com/sheafgrid/sheaf/lab/trust"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/task/charter"
)

// written is a kind of file that people write, with a small one. text is empty for keys.
type written struct {
	kind, text string
	read       func(path string, b []byte) (any, error)
}

func allWritten() []written {
	return []written{
		{"job", "name: größe\nproject: p\nprogram: file\nsplit:\n  range: {to: 10, step: 1}\n", func(path string, _ []byte) (any, error) {
			f, err := publisher.Load(path)
			if err != nil {
				return nil, err
			}
			return []any{f.Name, f.Project, f.Program, f.Split, f.Limits}, nil
		}},
		{"rules", "projects: all\ncores: 2\nunless_running:\n  - größe\n", func(_ string, b []byte) (any, error) {
			return rules.Parse(b, &plan.Machine{Cores: 2})
		}},
		{"policy", "vouchers: 3\nfloors:\n  civic: 5%\n", func(_ string, b []byte) (any, error) { return policyfile.Read(b, charter.Default()) }},
		{"trust scenario", "hosts: 50\ngroups:\n  - name: größe\n", func(_ string, b []byte) (any, error) { return trust.Parse(b) }},
		{"fleet scenario", "days: 2\ncarbon:\n  DE: 100\n", func(_ string, b []byte) (any, error) { return utility.Parse(b) }},
		{"machine", "mon-fri:\n  8:30: on, used\n", func(_ string, b []byte) (any, error) { return script.Parse(b, time.UTC) }},
		{"carbon", "{\"Emissions\":\n[{\"Location\":\"DE\",\"Time\":\"2026-12-20T11:00:00Z\",\"Rating\":312}]}\n", func(_ string, b []byte) (any, error) {
			return feed.Decode(carbon.SDK, b, "DE", time.Date(2026, 12, 20, 11, 30, 0, 0, time.UTC))
		}},
		{"key", "", func(path string, _ []byte) (any, error) { return identity.Load(path, identity.Account) }},
	}
}

// wide is text in UTF-16, with the given byte of each two first.
func wide(text string, mark bool, high int) string {
	var b []byte
	if mark {
		text = "\ufeff" + text
	}
	for _, c := range utf16.Encode([]rune(text)) {
		two := [2]byte{byte(c >> 8), byte(c)}
		b = append(b, two[high], two[1-high])
	}
	return string(b)
}

// All kinds of files are read alike, however an editor saved them, and what cannot be read is named alike.
func TestFilesThatWereSavedAgain(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "file")
	if _, _, err := identity.LoadOrCreate(path, identity.Account, rand.Reader); err != nil {
		t.Fatal(err)
	}
	key, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	for _, w := range allWritten() {
		if w.text == "" {
			w.text = string(key)
		}
		read := func(text string) (any, error) {
			if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
			return w.read(path, []byte(text))
		}
		want, err := read(w.text)
		if err != nil {
			t.Fatalf("%s: %v", w.kind, err)
		}
		for how, text := range map[string]string{
			"with a byte-order mark":     "\ufeff" + w.text,
			"as Unicode of Windows":      wide(w.text, true, 1),
			"as UTF-16, big end first":   wide(w.text, true, 0),
			"as UTF-16 without a mark":   wide(w.text, false, 1),
			"with line ends of Windows":  strings.ReplaceAll(w.text, "\n", "\r\n"),
			"with line ends of old Macs": strings.ReplaceAll(w.text, "\n", "\r"),
			"with empty lines":           "\n" + strings.TrimSpace(w.text) + "  \n   \n\n",
			"without its last line end":  strings.TrimSpace(w.text),
		} {
			if got, err := read(text); err != nil || !reflect.DeepEqual(got, want) {
				t.Errorf("%s %s: got %+v, %v", w.kind, how, got, err)
			}
		}
		wrong := map[string]string{}
		switch w.kind {
		case "key": // remarks do no harm there, in whatever encoding
		case "carbon":
			wrong["line 2: this is not UTF-8"] = strings.Replace(w.text, "DE", "D\xc9", 1)
		default:
			wrong["save the file as UTF-8"] = w.text + "# M\xfcller\n"
			wrong["indent with spaces, not with tabs"] = strings.Replace(w.text, "\n  ", "\n\t", 1)
			wrong["``` is a Markdown code fence"] = "```yaml\n" + w.text + "```\n"
			wrong["expected a key and a value, such as seed: 1; fix or remove the line"] = "My file\n\n" + w.text
			wrong["a non-breaking space follows the colon"] = strings.Replace(w.text, ": ", ":\u00a0", 1)
		}
		for want, text := range wrong {
			if got, err := read(text); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s: got %+v, %v, want %q", w.kind, got, err, want)
			}
		}
	}
}

package requests

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/protocol"
)

// A node that words a stored refusal differently from a released node gets a different state digest.
func TestStoredRefusalsKeepTheirWording(t *testing.T) {
	read := func(path string) string {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	var source strings.Builder
	for _, dir := range []string{"../state", "../../task/charter"} {
		files, _ := filepath.Glob(dir + "/*.go")
		for _, file := range files {
			if !strings.HasSuffix(file, "_test.go") {
				source.WriteString(read(file))
			}
		}
	}
	for line := range strings.Lines(read("testdata/stored_refusals.txt")) {
		if literal := strings.TrimSpace(line); !strings.Contains(source.String(), literal) {
			t.Errorf("the refusal %s has changed; restore it, and reword it in wording.go", literal)
		}
	}
}

func TestRewordingKeepsTheCode(t *testing.T) {
	got := Reworded(protocol.Error{Code: protocol.CodeConflict, Text: "key K is an operator's already", RetryMillis: 7})
	want := protocol.Error{Code: protocol.CodeConflict, Text: "key K is already an operator key", RetryMillis: 7}
	if *got != want {
		t.Errorf("got %#v, want %#v", *got, want)
	}
}

func TestRewordingKeepsAnOperatorsReason(t *testing.T) {
	const text = "an operator has banned your account. The reason: too many jobs, at most 5"
	if got := Reworded(protocol.Error{Text: text}); got.Text != text {
		t.Errorf("got %q", got)
	}
}

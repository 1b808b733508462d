package cli

import (
	"os"
	"strings"
	"testing"
)

func TestAdviceAboutWindowsShells(t *testing.T) {
	for path, want := range map[string]string{`*.py`: "wildcards are not expanded", `.\my job" --out x`: "remove the backslash"} {
		_, err := os.Open(path)
		if got := advice(err); !strings.Contains(got, want) {
			t.Errorf("%v: got %q, want %q in it", err, got, want)
		}
	}
}

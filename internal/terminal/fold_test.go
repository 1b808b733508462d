package terminal_test

import (
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/internal/terminal"
)

func TestFold(t *testing.T) {
	word := strings.Repeat("x", 30)
	got := terminal.Fold("  * ", word+" "+word+" "+word+"\n"+word)
	if want := "  * " + word + " " + word + "\n    " + word + " " + word; got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

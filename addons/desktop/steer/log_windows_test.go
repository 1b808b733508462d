package steer

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/lab/wine"
)

func TestRulesAreReadAfterAScan(t *testing.T) {
	c := &Client{Rules: filepath.Join(t.TempDir(), "rules.yaml")}
	if err := os.WriteFile(c.Rules, []byte("misspelled: 1\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	done := wine.Scan(t, c.Rules, wine.ShareNothing)
	if err := c.reread(); err != nil {
		t.Errorf("the scan counts as a mistake in the file: %v", err)
	}
	done()
	if err := c.reread(); !strings.Contains(fmt.Sprint(err), "misspelled") {
		t.Errorf("the file was not read: %v", err)
	}
}

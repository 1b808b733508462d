package desktop

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/sheafgrid/sheaf/internal/fsutil"
)

func TestOnlyExclusiveCodesReachACommandLine(t *testing.T) {
	opener := filepath.Join(t.TempDir(), "xdg-open")
	if err := os.WriteFile(opener, []byte("#!/bin/sh\n: >\"$0.ran\"\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", filepath.Dir(opener))
	t.Setenv("DISPLAY", "test")
	for _, exclusive := range []bool{false, true} {
		err := browse(t.Context(), "http://127.0.0.1:7780/?login=AB", exclusive)
		if ran := fsutil.Exists(opener + ".ran"); ran != exclusive || ran != (err == nil) {
			t.Errorf("exclusive: %t, xdg-open ran: %t (%v)", exclusive, ran, err)
		}
	}
}

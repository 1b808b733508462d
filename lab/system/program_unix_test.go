//go:build unix

package system_test

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sync/errgroup"

	"github.com/sheafgrid/sheaf/lab/system"
)

// TestWriteProgram has many programs written while others start.
func TestWriteProgram(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	script := []byte("#!/bin/sh\nexit\n" + strings.Repeat("#", 1<<20)) // long, to be written for a while
	var all errgroup.Group
	for i := range 8 {
		all.Go(func() error {
			for range 25 {
				path := filepath.Join(dir, string(rune('a'+i)))
				if err := system.WriteProgram(path, script); err != nil {
					return err
				}
				if err := exec.Command(path).Run(); err != nil {
					return err
				}
			}
			return nil
		})
	}
	if err := all.Wait(); err != nil {
		t.Error(err)
	}
}

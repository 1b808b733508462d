//go:build unix

package boincapp

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/sheafgrid/sheaf/lab/boincjob"
)

const (
	exitKilled = -1
	diskFull   = syscall.ENOSPC
)

// shareMemory creates the shared memory, as BOINC's client does.
func (s *stage) shareMemory() { s.write(s.path(memoryFile), make([]byte, memorySize)) }

func TestSymbolicLinkIsNotReadAsASoftLink(t *testing.T) {
	s := newStage(t, &boincjob.Job{})
	far, link := filepath.Join(s.project, "far"), s.path("symbolic")
	s.write(far, []byte("<soft_link>elsewhere</soft_link>"))
	if err := os.Symlink(far, link); err != nil {
		t.Fatal(err)
	}
	if got := s.resolve("symbolic"); got != link {
		t.Errorf("the link leads to %s", got)
	}
}

func TestBOINCsGroupCanListTheCodeCache(t *testing.T) {
	s := newStage(t, smallJob())
	s.start("")
	s.reports()
	if mode := must(os.Stat(filepath.Join(s.project, "code"))).Mode().Perm(); mode != 0o750 {
		t.Errorf("the folder has mode %v", mode)
	}
}

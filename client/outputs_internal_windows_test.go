package client

import (
	"os"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

var largeOutput = strings.Repeat("x", protocol.MaxInline+1)

// keepOpen opens a file as a virus scanner does, so that it cannot be renamed, replaced or removed.
func keepOpen(t *testing.T, path string) *os.File {
	t.Helper()
	f, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { f.Close() })
	return f
}

func mustSettle(t *testing.T, s *spool, list task.OutputList) {
	t.Helper()
	defer s.discard()
	if err := s.settle(list); err != nil {
		t.Fatal(err)
	}
	for _, f := range list {
		if b, err := os.ReadFile(s.outputs.path(f.Digest)); err != nil || task.Sum(b) != f.Digest {
			t.Fatalf("output %s is damaged: %v", f.Name, err)
		}
	}
}

func TestOutputsSurviveASlowScanner(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newOutputs(t)
		s, list := spoolOf(t, o, "printed", largeOutput)
		draft := keepOpen(t, s.files[1].file.Name())
		mustSettle(t, s, list)
		printed, large := keepOpen(t, o.path(list[0].Digest)), keepOpen(t, o.path(list[1].Digest))
		o.drop(list)

		// The next result needs one of the files that could not be removed.
		s, list = spoolOf(t, o, largeOutput)
		mustSettle(t, s, list)
		draft.Close()
		printed.Close()
		large.Close()
		o.drop(nil)
		if _, err := os.Stat(large.Name()); err != nil || o.files(t) != 1 {
			t.Errorf("%d files remain, want only the waiting output: %v", o.files(t), err)
		}
	})
}

func TestOutputEqualsOneThatIsBeingUploaded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newOutputs(t)
		for range 2 {
			s, list := spoolOf(t, o, "printed", largeOutput)
			mustSettle(t, s, list)
			for _, f := range list {
				keepOpen(t, o.path(f.Digest))
			}
		}
	})
}

func TestSweepSkipsOpenFiles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newOutputs(t)
		s, _ := spoolOf(t, o, largeOutput)
		defer s.discard()
		if err := o.sweep(); err != nil {
			t.Errorf("an open file keeps the client from starting: %v", err)
		}
	})
}

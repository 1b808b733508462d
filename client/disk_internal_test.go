package client

import (
	"errors"
	"io"
	"io/fs"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// TestDiskIsSharedOut: all parts together never take more than the owner gives, and leave some
// for the journal.
func TestDiskIsSharedOut(t *testing.T) {
	for _, mib := range []uint64{0, 100, 1000, 10_240, 1 << 20} {
		r := plan.Rules{Disk: mib << 20}
		s := shareOut(&r)
		all, room := s.cache+s.saved+s.states+s.code, int64(r.Room())
		if all > room*12/13 || all < room*9/10 {
			t.Errorf("disk_mib=%d: %d of %d bytes are shared out", mib, all, room)
		}
		if s.code > mostCode || s.cache < room/2 {
			t.Errorf("disk_mib=%d: %+v", mib, s)
		}
	}
}

func TestTheDiskAdvisedForACardHoldsAn8BModel(t *testing.T) {
	r := plan.Rules{Disk: 20480 << 20, Partners: plan.Partners{On: true}}
	if room := ImageRoom(new(r.Of(task.ClusterID{}))); room < 9e9 {
		t.Errorf("models may have only %d bytes", room)
	}
}

func TestFullDiskSaysWhatToDo(t *testing.T) {
	err := diskError(&fs.PathError{Op: "write", Path: "cache/x", Err: syscall.ENOSPC})
	if !errors.Is(err, errDisk) || !errors.Is(err, syscall.ENOSPC) || !strings.Contains(err.Error(), "is full. Free some space") {
		t.Errorf("a full disk is told as %q", err)
	}
}

// TestOutputsTakeTheirRoomFromTheCache: whatever waits to be sent, the files of both are within
// the limit.
func TestOutputsTakeTheirRoomFromTheCache(t *testing.T) {
	const unit = 2 * protocol.MaxInline // an output of one is a file
	tests := []struct {
		name    string
		outputs []int // of tasks that are done one after the other, in units
		last    error // of the last one
		cached  int   // files of one unit that stay, of ten
	}{
		{name: "nothing waits", cached: 10},
		{name: "some wait", outputs: []int{1, 2}, cached: 7},
		{name: "half of the room is full", outputs: []int{2, 3}, cached: 5},
		{name: "no room until others are sent", outputs: []int{2, 2, 2}, last: errDisk, cached: 6},
		{name: "no room for it, ever", outputs: []int{2, 6}, last: errRoom, cached: 8},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			dir := t.TempDir()
			c, err := openCache(filepath.Join(dir, "cache"), 10*unit)
			if err != nil {
				t.Fatal(err)
			}
			o, err := openOutputs(filepath.Join(dir, "outputs"), c)
			if err != nil {
				t.Fatal(err)
			}
			for i := range 10 {
				text := strings.Repeat(string(rune('a'+i)), unit)
				f, err := c.take(t.Context(), task.Sum([]byte(text)), unit, func(_ int64, w io.Writer) error { _, err := io.WriteString(w, text); return err })
				if err != nil {
					t.Fatal(err)
				}
				f.Close()
			}
			var kept []task.OutputList
			for i, n := range test.outputs {
				text := strings.Repeat(string(rune('A'+i)), n*unit)
				s := &spool{outputs: o}
				w, err := s.next("a", int64(len(text)))
				if last := i == len(test.outputs)-1; last && test.last != nil {
					if !errors.Is(err, test.last) || !errors.Is(s.failed, test.last) {
						t.Errorf("got %v, want %v", err, test.last)
					}
					s.discard()
					continue
				}
				if err != nil {
					t.Fatal(err)
				}
				list := task.OutputList{{Name: "a", Size: int64(len(text)), Digest: task.Sum([]byte(text))}}
				if _, err := io.WriteString(w, text); err != nil {
					t.Fatal(err)
				}
				if err := s.settle(list); err != nil {
					t.Fatal(err)
				}
				s.discard()
				kept = append(kept, list)
			}
			if got := len(c.entries); got != test.cached {
				t.Errorf("%d files are left in the cache, want %d", got, test.cached)
			}
			if got := bytesIn(t, dir); got > 10*unit {
				t.Errorf("%d bytes are on the disk, %d are allowed", got, 10*unit)
			}
			for _, list := range kept {
				o.drop(list)
			}
			if c.reserved != 0 {
				t.Errorf("all is sent, and %d bytes count", c.reserved)
			}
		})
	}
}

func bytesIn(t *testing.T, dir string) (size int64) {
	t.Helper()
	err := filepath.WalkDir(dir, func(_ string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		info, err := d.Info()
		if err == nil {
			size += info.Size()
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return size
}

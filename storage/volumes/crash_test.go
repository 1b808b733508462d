package volumes

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"syscall"
	"testing"

	"github.com/sheafgrid/sheaf/lab/simdisk"
	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/storage/folder"
	"github.com/sheafgrid/sheaf/task"
)

// scriptRecords is the number of different records in the script.
const scriptRecords = 10

// history is what the callers of a set know.
type history struct {
	set          *Set
	acknowledged map[int]bool // by Put, and not deleted since
	err          error        // the first
}

func (h *history) note(err error) {
	if h.err == nil {
		h.err = err
	}
}

func (h *history) open(disk folder.Disk) bool {
	s, err := Open(context.Background(), disk, &folder.Use{})
	h.note(err)
	h.set = s
	return err == nil
}

func (h *history) put(numbers ...int) {
	err := put(h.set, numbers...)
	h.note(err)
	for _, i := range numbers {
		h.acknowledged[i] = h.acknowledged[i] || err == nil
	}
}

func (h *history) delete(numbers ...int) {
	for _, i := range numbers {
		delete(h.acknowledged, i)
		h.set.Delete(task.Sum(content(i)))
	}
	h.note(maintain(h.set))
}

// runScript uses a set in every way that writes, over the lives of two processes.
func runScript(disk folder.Disk) *history {
	h := &history{acknowledged: map[int]bool{}}
	if !h.open(disk) {
		return h
	}
	h.put(0)
	h.put(1, 2, 3)
	h.delete(3) // the next record follows a hole
	h.put(4, 1)
	h.put(3)
	h.put(5)
	if h.err != nil || !h.open(disk) {
		return h
	}
	h.put(6, 0, 7)
	h.delete(1, 6)
	h.put(8)
	h.delete(0, 2, 3, 4, 5) // empties the first volume
	h.put(9, 2)
	return h
}

// wantIntact opens a disk, and checks that acknowledged records are there and that every visible record is whole.
func (h *history) wantIntact(t *testing.T, disk folder.Disk, when string) *Set {
	t.Helper()
	s := open(t, disk)
	for i := range scriptRecords {
		got, err := read(s, task.Sum(content(i)))
		switch {
		case errors.Is(err, storage.ErrNotFound) && h.acknowledged[i]:
			t.Fatalf("%s: the acknowledged record %d is gone", when, i)
		case !errors.Is(err, storage.ErrNotFound) && !bytes.Equal(got, content(i)):
			t.Fatalf("%s: record %d is visible but not whole: %v", when, i, err)
		}
	}
	return s
}

// wantSurvivesPowerCuts checks several outcomes of a power cut, and that the set can be used afterwards.
func (h *history) wantSurvivesPowerCuts(t *testing.T, disk *simdisk.Folder, step int) {
	t.Helper()
	for seed := range 8 {
		when := fmt.Sprintf("step %d, power cut with seed %d", step, seed)
		after := disk.AfterPowerCut(rand.New(rand.NewPCG(uint64(step), uint64(seed))))
		s := h.wantIntact(t, after, when)
		mustMaintain(t, s)
		h.wantIntact(t, after, when+", then Maintain")
		for i := range scriptRecords {
			if !s.Has(task.Sum(content(i))) && bytes.Contains(allVolumes(after), content(i)) {
				t.Fatalf("%s: record %d is invisible, but its bytes stay on the disk", when, i)
			}
		}
	}
}

// allVolumes returns the contents of all volumes.
func allVolumes(disk *simdisk.Folder) (all []byte) {
	names, _ := disk.List(dirName)
	for _, name := range names {
		b, _ := disk.Bytes(dirName + "/" + name)
		all = append(all, b...)
	}
	return all
}

func scriptSteps(t *testing.T) int {
	disk := simdisk.NewFolder()
	if h := runScript(disk); h.err != nil {
		t.Fatal(h.err)
	}
	return disk.Steps()
}

// The other tests cannot ask for this, since the simulated disk tears a failing write within a slot.
func TestPowerCutIsNotReportedAsDamage(t *testing.T) {
	disk := simdisk.NewFolder()
	runScript(disk)
	for seed := range uint64(20) {
		if found := open(t, disk.AfterPowerCut(rand.New(rand.NewPCG(seed, 0)))).Damage(); len(found) > 0 {
			t.Errorf("seed %d: %q", seed, found)
		}
	}
}

func TestR1PowerCutAtEveryStep(t *testing.T) {
	for step := range scriptSteps(t) + 1 {
		disk := simdisk.NewFolder()
		disk.CutAt(step + 1)
		runScript(disk).wantSurvivesPowerCuts(t, disk, step)
	}
}

// A killed process leaves records that are not synced. What the next process shows must survive a power cut all the same.
func TestR1KillAtEveryStepThenPowerCut(t *testing.T) {
	for step := range scriptSteps(t) {
		disk := simdisk.NewFolder()
		disk.CutAt(step + 1)
		h := runScript(disk)
		disk.CutAt(0)
		s := h.wantIntact(t, disk, fmt.Sprint("kill at step ", step))
		for i := range scriptRecords {
			h.acknowledged[i] = s.Has(task.Sum(content(i)))
		}
		h.wantSurvivesPowerCuts(t, disk, step)
	}
}

func TestR1FailureAtEveryStep(t *testing.T) {
	for _, failure := range []error{syscall.EIO, syscall.ENOSPC} {
		for step := range scriptSteps(t) {
			disk := simdisk.NewFolder()
			disk.FailAt(step+1, failure)
			h := runScript(disk)
			if h.set != nil && h.err != nil {
				err := put(h.set, 0, 9)
				if (err == nil) != (failure == syscall.ENOSPC) {
					t.Fatalf("after %v at step %d (%s), the next Put returned %v; only a full disk may pass", failure, step, disk.Failed(), err)
				}
				h.acknowledged[0], h.acknowledged[9] = err == nil, err == nil
			}
			h.wantSurvivesPowerCuts(t, disk, step)
		}
	}
}

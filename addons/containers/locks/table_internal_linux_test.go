package locks

import (
	"errors"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

// The kernel's locks on three open files stand in for three processes.
func TestTableAgreesWithTheKernel(t *testing.T) {
	const seed = 1
	random, path := rand.New(rand.NewPCG(seed, 0)), filepath.Join(t.TempDir(), "file")
	var files []*os.File
	for range 3 {
		f, err := os.Create(path)
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		files = append(files, f)
	}
	ranges := table{isOpen: func(descriptor) bool { return true }}
	for step := range 3000 {
		pid, argument := random.IntN(3), unix.Flock_t{Type: lockTypes[random.IntN(3)], Start: random.Int64N(20), Len: random.Int64N(12) - 4}
		want, got := parse(descriptor{pid: pid}, argument, 0, 0)
		if _, taken := ranges.conflict(want); taken {
			got = unix.EAGAIN
		} else if got == nil {
			ranges.set(want)
		}
		if err := unix.FcntlFlock(files[pid].Fd(), unix.F_OFD_SETLK, &argument); !errors.Is(got, err) {
			t.Fatalf("seed %d, step %d, %+v: got %v, want %v", seed, step, argument, got, err)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add(int16(1), int16(2), int64(math.MaxInt64), int64(math.MinInt64))
	f.Fuzz(func(t *testing.T, kind, whence int16, start, length int64) {
		l, err := parse(descriptor{}, unix.Flock_t{Type: kind, Whence: whence, Start: start, Len: length}, 5, 9)
		if err == nil && (l.first < 0 || l.last < l.first || l.mode > exclusive) {
			t.Errorf("accepted %+v", l)
		}
	})
}

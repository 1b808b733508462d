package fsutil

import (
	"errors"
	"io/fs"
	"os"
	"time"
)

// busyTimeout is how long a call waits for another program to close a file.
const busyTimeout = 2 * time.Second

// RetryIfBusy calls op, and repeats it for up to two seconds while another program has the file open. On Windows, any
// reader prevents a file from being renamed, replaced or removed, and virus scanners read every new file. On other
// systems, op is called once.
func RetryIfBusy(op func() error) error {
	err := op()
	for waited, pause := time.Duration(0), time.Millisecond; mayBeBusy(err) && waited < busyTimeout; waited += pause {
		pause = min(2*pause, 100*time.Millisecond)
		time.Sleep(pause)
		err = op()
	}
	return err
}

// scanTimeout is how long a slow virus scanner may keep a file open.
const scanTimeout = 30 * time.Second

// AwaitScan is RetryIfBusy for callers that would lose something by giving up. It waits for half a minute.
func AwaitScan(op func() error) error { return awaitScan(op, IsBusy) }

func awaitScan(op func() error, scanning func(error) bool) error {
	began := time.Now()
	for {
		err := RetryIfBusy(op)
		if !scanning(err) || time.Since(began) > scanTimeout {
			return err
		}
	}
}

// ReadFile is os.ReadFile with the retries of AwaitScan.
func ReadFile(path string) (b []byte, err error) {
	err = AwaitScan(func() error {
		b, err = os.ReadFile(path)
		return err
	})
	return b, err
}

// RenameNew is Rename for a file that the caller has just written. It waits for a scan of that file, because a second
// copy would be scanned too. It does not wait as long for the target, which may be read-only or open in an editor.
func RenameNew(from, to string) error {
	return awaitScan(func() error { return os.Rename(from, to) }, func(err error) bool { return IsBusy(err) && !errors.Is(err, fs.ErrPermission) })
}

// Rename is os.Rename with the retries of RetryIfBusy.
func Rename(from, to string) error {
	return RetryIfBusy(func() error { return os.Rename(from, to) })
}

// RenameIn is Rename for names inside root.
func RenameIn(root *os.Root, from, to string) error {
	return RetryIfBusy(func() error { return root.Rename(from, to) })
}

// RemoveAll is os.RemoveAll with the retries of RetryIfBusy.
func RemoveAll(path string) error {
	return RetryIfBusy(func() error { return os.RemoveAll(path) })
}

package fsutil

import (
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

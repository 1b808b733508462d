package processes

import (
	"errors"
	"fmt"
	"os"
	"syscall"
)

// Fill gives every free block of the disk to one file. The blocks are not written, so the image does not grow.
func (d *Disk) Fill() error {
	f, err := os.Create(d.filler())
	if err != nil {
		return err
	}
	defer f.Close()
	const block = 4096
	for end, step := int64(0), int64(diskSize); step >= block; {
		switch err := syscall.Fallocate(int(f.Fd()), 0, end, step); {
		case err == nil:
			end += step
		case errors.Is(err, syscall.ENOSPC):
			step /= 2
		case !errors.Is(err, syscall.EINTR):
			return fmt.Errorf("filling %s: %w", d.Dir, err)
		}
	}
	return nil
}

package container

import (
	"errors"
	"io"
	"os"
	"sync"
	"sync/atomic"

	"golang.org/x/sys/unix"
)

// relay copies the standard output and error of an image's programs to files. The programs get pipes, as in any
// container, because opening /dev/stdout would truncate a file.
type relay struct {
	pipes []*os.File
	done  sync.WaitGroup
	over  atomic.Bool // the output limit was exceeded
}

// to returns a pipe that is copied to file, and sets r.over if more than most bytes arrive.
func (r *relay) to(file *os.File, most uint64) (*os.File, error) {
	from, w, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	r.done.Go(func() {
		defer from.Close()
		if n, err := io.CopyN(file, from, int64(most)+1); uint64(n) > most || errors.Is(err, unix.ENOSPC) {
			r.over.Store(true)
		}
	})
	r.pipes = append(r.pipes, w)
	return w, nil
}

// handOver closes the supervisor's copies of the write ends, once the launcher has inherited them.
func (r *relay) handOver() (err error) {
	for _, pipe := range r.pipes {
		err = errors.Join(err, pipe.Close())
	}
	return err
}

package container

import (
	"errors"
	"io"
	"os"
	"sync"
	"sync/atomic"

	"golang.org/x/sys/unix"

	"github.com/sheafgrid/sheaf/task"
)

// relay copies the standard output and error of an image's programs to files. The programs get pipes, as in any
// container, because opening /dev/stdout would truncate a file.
type relay struct {
	pipes []*os.File
	done  sync.WaitGroup
	over  atomic.Bool // the output limit was exceeded
}

// to returns a pipe that is copied to file, and sets r.over if more than most bytes arrive.
func (r *relay) to(file io.Writer, most uint64) (*os.File, error) {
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

// logFile keeps only the end of a stream that is not a result, so that a long task may print without limit.
type logFile struct {
	file *os.File // opened for appending
	size int
}

func (l *logFile) Write(b []byte) (int, error) {
	const kept, most = 2 * task.MaxLogStream, 16 * task.MaxLogStream
	if l.size += len(b); l.size <= most {
		return l.file.Write(b)
	}
	end := append(tail(l.file, make([]byte, kept)), b...)
	l.size = len(end)
	err := l.file.Truncate(0)
	if err == nil {
		_, err = l.file.Write(end)
	}
	return len(b), err
}

package terminal

import (
	"io"
	"os"
	"sync/atomic"
)

// Output is a standard output that remembers its first failed write, so that commands need not check each one.
type Output struct {
	To io.Writer

	failure atomic.Pointer[error]
}

// outlivesReaders is set by OutliveReaders. Like a signal handler, it applies to the whole process.
var outlivesReaders atomic.Bool

func (o *Output) Write(b []byte) (int, error) {
	n, err := o.To.Write(b)
	expected := outlivesReaders.Load() && IsBrokenPipe(err)
	if err != nil && len(b) > 0 && !expected {
		o.failure.CompareAndSwap(nil, &err)
	}
	return n, err
}

// Err returns the error of the first failed write, or nil.
func (o *Output) Err() error {
	if err := o.failure.Load(); err != nil {
		return *err
	}
	return nil
}

// WriteError returns the error of the first failed write to standard output, or nil.
func (a *Terminal) WriteError() error {
	if o, ok := a.Stdout.(*Output); ok {
		return o.Err()
	}
	return nil
}

// IgnoreWriteErrors is for services, whose output is only a log. A lost line must not turn a later, deliberate stop
// into a failure, after which a service manager would restart them.
func (a *Terminal) IgnoreWriteErrors() { a.Stdout = a.rawStdout() }

// StdoutFile returns the file behind standard output, or nil if it is not a file.
func (a *Terminal) StdoutFile() *os.File {
	f, _ := a.rawStdout().(*os.File)
	return f
}

func (a *Terminal) rawStdout() io.Writer {
	if o, ok := a.Stdout.(*Output); ok {
		return o.To
	}
	return a.Stdout
}

package boincapp

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"os"
	"strconv"

	"github.com/sheafgrid/sheaf/addons/boinc/formats"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/protocol"
)

// record names the files that one attempt has in the slot. Once its report is there, the attempt is finished.
type record struct {
	report  string
	outputs string // where they are too large for the report
	state   string // while it runs
}

func (s *slot) record(i int) record {
	path := s.path("task-" + strconv.Itoa(i))
	return record{report: path + ".report", outputs: path + ".outputs", state: path + ".state"}
}

// parts are the files that make up the attempt's part of the result file.
func (r record) parts() []string {
	if _, err := os.Stat(r.outputs); errors.Is(err, fs.ErrNotExist) {
		return []string{r.report}
	}
	return []string{r.report, r.outputs}
}

// holds reports whether an earlier process has finished the attempt, and all that it left is intact.
func (r record) holds(a *protocol.Attempt) bool {
	var parts []io.Reader
	for _, path := range r.parts() {
		f, err := os.Open(path)
		if err != nil {
			return false
		}
		defer f.Close()
		parts = append(parts, f)
	}
	reports, err := formats.ReadResult(io.MultiReader(parts...), nil)
	return err == nil && len(reports) == 1 && reports[0].Attempt == a.ID && reports[0].Task == a.Task.Sum()
}

// keep finishes the attempt.
func (r record) keep(report *protocol.Report) error {
	if attached, _ := formats.Attached(report); len(attached) == 0 {
		if err := fsutil.RemoveIfExists(r.outputs); err != nil { // of a run that failed
			return err
		}
	}
	if err := fsutil.WriteFileAtomic(r.report, formats.EncodeReport(report), 0o600); err != nil {
		return err
	}
	_ = os.Remove(r.state) // or it goes with the slot
	return nil
}

// spool takes a task's outputs: into memory while they fit a report, and from then on into one file.
type spool struct {
	path   string
	inline [][]byte
	size   int64 // bytes announced
	file   *os.File
	failed error // of the disk
}

// next is a sandbox.Request's Output.
func (s *spool) next(_ string, size int64) (io.Writer, error) {
	switch s.size += size; {
	case s.size <= protocol.MaxInline:
		s.inline = append(s.inline, make([]byte, 0, size))
	case s.file == nil:
		if s.file, s.failed = os.Create(s.path); s.failed == nil {
			_, s.failed = s.file.Write(bytes.Join(s.inline, nil))
		}
		s.inline = nil
	}
	return s, s.failed
}

// Write takes bytes of the output that was announced last.
func (s *spool) Write(b []byte) (n int, err error) {
	if s.file == nil {
		last := &s.inline[len(s.inline)-1]
		*last = append(*last, b...)
		return len(b), nil
	}
	n, s.failed = s.file.Write(b)
	return n, s.failed
}

// close returns once all is on the disk, or says what went wrong with it.
func (s *spool) close() error {
	if s.file == nil {
		return s.failed
	}
	return errors.Join(s.failed, s.file.Sync(), s.file.Close())
}

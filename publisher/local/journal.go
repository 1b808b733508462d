package local

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/integrity/hashing"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/internal/wire"
	"github.com/sheafgrid/sheaf/task"
)

// journal holds results by their tasks' keys, so that a run goes on where it was interrupted. It is one file of
// records: the length of a head, its digest, the head, the outputs. Nothing is synced: what is damaged is computed
// again.
type journal struct {
	name   string
	dir    string       // has another name if the journal is a temporary substitute
	unlock func() error // nil after release
	file   *os.File

	mu      sync.Mutex
	size    int64
	results map[task.Digest]*Result
}

type recordHead struct {
	Key     task.Digest `msgpack:"k"`
	Exit    task.Exit   `msgpack:"x"`
	Work    uint64      `msgpack:"w"`
	Outputs []byte      `msgpack:"o,omitempty"`
}

const (
	framing = 4 + sha256.Size
	maxHead = 2 << 20
	keptFor = 30 * 24 * time.Hour // after its last use
)

// openJournal opens one of the journals in a folder. While another run has it, this one gets a new one.
func openJournal(folder, name string) (j *journal, err error) {
	forgetOld(folder)
	j = &journal{name: name, dir: filepath.Join(folder, name), results: map[task.Digest]*Result{}}
	if err := os.MkdirAll(j.dir, 0o700); err != nil {
		return nil, err
	}
	if j.unlock, err = fsutil.Lock(filepath.Join(j.dir, "lock")); err != nil {
		j.unlock = func() error { return nil }
		if j.dir, err = os.MkdirTemp(folder, name+"-"); err != nil {
			return nil, err
		}
	}
	if j.file, err = os.OpenFile(filepath.Join(j.dir, "results"), os.O_RDWR|os.O_CREATE, 0o600); err != nil {
		return nil, errors.Join(err, j.unlock())
	}
	for j.readRecord() {
	}
	if err := j.file.Truncate(j.size); err != nil {
		return nil, errors.Join(err, j.close(true))
	}
	_ = os.Chtimes(j.file.Name(), time.Time{}, time.Now()) // so that forgetOld spares a journal that is only reused
	return j, nil
}

// forgetOld only makes room, so nothing that goes wrong matters.
func forgetOld(folder string) {
	entries, _ := os.ReadDir(folder)
	for _, e := range entries {
		dir := filepath.Join(folder, e.Name())
		written := filepath.Join(dir, "results")
		if strings.HasPrefix(e.Name(), chainPrefix) {
			written = dir
		}
		if info, err := os.Stat(written); err == nil && time.Since(info.ModTime()) > keptFor {
			_ = os.RemoveAll(dir)
		}
	}
}

// readRecord takes the record behind those that were read, and reports whether there is a whole one.
func (j *journal) readRecord() bool {
	var frame [framing]byte
	if _, err := j.file.ReadAt(frame[:], j.size); err != nil {
		return false
	}
	var head recordHead
	b := make([]byte, min(binary.BigEndian.Uint32(frame[:]), maxHead))
	if _, err := j.file.ReadAt(b, j.size+framing); err != nil || task.Sum(b) != task.Digest(frame[4:]) || wire.Unmarshal(b, &head) != nil {
		return false
	}
	outputs, err := task.DecodeOutputList(head.Outputs)
	if err != nil {
		return false
	}
	r := &Result{Exit: head.Exit, Work: head.Work, Outputs: outputs, file: j, at: j.size + framing + int64(len(b))}
	for k, f := range outputs {
		if n, got, err := hashing.Read(r.output(k)); err != nil || n != f.Size || got != f.Digest {
			return false
		}
	}
	j.results[head.Key], j.size = r, r.offset(len(outputs))
	return true
}

func (j *journal) get(key task.Digest) *Result {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.results[key]
}

func (j *journal) put(key task.Digest, o *sandbox.Outcome) (*Result, error) {
	head := wire.Marshal(&recordHead{Key: key, Exit: o.Exit, Work: o.Work, Outputs: o.Outputs.Encode()})
	sum := task.Sum(head)
	head = slices.Concat(binary.BigEndian.AppendUint32(nil, uint32(len(head))), sum[:], head)
	j.mu.Lock()
	defer j.mu.Unlock()
	w := io.NewOffsetWriter(j.file, j.size)
	for _, b := range append([][]byte{head}, o.Contents...) {
		if _, err := w.Write(b); err != nil {
			return nil, fmt.Errorf("cannot store the result: %w", err)
		}
	}
	r := &Result{Exit: o.Exit, Work: o.Work, Outputs: o.Outputs, file: j, at: j.size + int64(len(head))}
	j.results[key], j.size = r, r.offset(len(r.Outputs))
	return r, nil
}

// ReadAt reads the journal's file. After release, it opens the file for each call.
func (j *journal) ReadAt(b []byte, at int64) (int, error) {
	if n, err := j.file.ReadAt(b, at); !errors.Is(err, os.ErrClosed) {
		return n, err
	}
	return ClosedFile(j.file.Name()).ReadAt(b, at)
}

// release closes the file and lets other runs append to it. It may be called again.
func (j *journal) release() (err error) {
	if j.unlock != nil {
		err = errors.Join(j.file.Close(), j.unlock())
		j.unlock = nil
	}
	return err
}

func (j *journal) close(keep bool) error {
	empty := j.size == 0 && j.unlock != nil // a released journal may have grown
	err := j.release()
	if keep && !empty && filepath.Base(j.dir) == j.name {
		return err
	}
	return errors.Join(err, removeWorkDir(j.dir))
}

// removeWorkDir removes a run's working directory. A file that a virus scanner keeps open does not fail the run.
func removeWorkDir(dir string) error {
	err := fsutil.RemoveAll(dir)
	if fsutil.IsBusy(err) {
		return nil
	}
	return err
}

// Result is how a task ended. Its outputs can be read until its job is closed.
type Result struct {
	Exit    task.Exit
	Why     string // of task.ExitFailed
	Work    uint64
	Outputs task.OutputList

	// Unchecked is nil unless the sandbox stopped the task. Its outputs are the task's log, and any rejected files.
	Unchecked *Result

	file io.ReaderAt
	at   int64
}

// Open reads the output with a name. One that is not there is empty.
func (r *Result) Open(name string) io.Reader {
	if k := slices.IndexFunc(r.Outputs, func(f task.OutputFile) bool { return f.Name == name }); k >= 0 {
		return r.output(k)
	}
	return io.MultiReader()
}

func (r *Result) output(k int) *io.SectionReader {
	return io.NewSectionReader(r.file, r.offset(k), r.Outputs[k].Size)
}

func (r *Result) offset(k int) int64 {
	return r.at + r.Outputs[:k].Size()
}

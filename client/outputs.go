package client

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/integrity/hashing"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// outputs keeps outputs that are too large for a report in files named by their digests, until the report is confirmed.
// It counts the results that name a file. Its methods may be called from any goroutine.
type outputs struct {
	dir  string
	room *cache // they take a part of its room

	mu   sync.Mutex
	uses map[task.Digest]int // results that name a file
	busy map[string]bool     // paths of unwanted files that another program had open
}

func openOutputs(dir string, room *cache) (*outputs, error) {
	return &outputs{dir: dir, room: room, uses: map[task.Digest]int{}, busy: map[string]bool{}}, fsutil.MkdirAllSync(dir, 0o700)
}

func (o *outputs) path(d task.Digest) string { return filepath.Join(o.dir, d.String()) }

// keep counts a result that names files, drop one that is gone.
func (o *outputs) keep(files []task.OutputFile) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, f := range files {
		delete(o.busy, o.path(f.Digest))
		o.uses[f.Digest]++
		if o.uses[f.Digest] == 1 {
			o.room.reserve(f.Size)
		}
	}
}

func (o *outputs) drop(files []task.OutputFile) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for path := range o.busy {
		o.remove(path)
	}
	for _, f := range files {
		o.uses[f.Digest]--
		if o.uses[f.Digest] <= 0 {
			delete(o.uses, f.Digest)
			o.room.reserve(-f.Size)
			o.remove(o.path(f.Digest))
		}
	}
}

// remove deletes a file. If another program has it open, the next drop tries again; after any other error, the next
// start does. The caller holds mu.
func (o *outputs) remove(path string) {
	err := os.Remove(path)
	if fsutil.IsBusy(err) {
		o.busy[path] = true
	} else {
		delete(o.busy, path)
	}
}

// errRoom: the owner gives less of the disk than the output of one task needs.
var errRoom = errors.New("the task's output needs more disk space than this machine offers; to change that, raise disk_mib")

func (o *outputs) reserve(more, all int64) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	switch now, ever := o.room.mayReserve(more, all); {
	case !ever:
		return errRoom
	case !now:
		return fmt.Errorf("%w: outputs waiting to be uploaded have used up their disk quota (disk_mib)", errDisk)
	}
	o.room.reserve(more)
	return nil
}

// sweep removes what no result names. No task may run meanwhile.
func (o *outputs) sweep() error {
	o.mu.Lock()
	defer o.mu.Unlock()
	return sweep(o.dir, func(f fs.DirEntry) bool {
		d, err := task.ParseDigest(f.Name())
		return err == nil && o.uses[d] > 0
	})
}

// onDisk lists the outputs of a report that are in files, because they do not fit into it.
func onDisk(r *protocol.Report) []task.OutputFile {
	if r.Failure != protocol.FailureNone || len(r.Inline) > 0 {
		return nil
	}
	list, err := task.DecodeOutputList(r.Outputs)
	if err != nil {
		return nil
	}
	return list
}

// read returns one of a report's outputs, or nil if it is missing or has more than most bytes.
func (o *outputs) read(r *protocol.Report, name string, most int64) []byte {
	list, _ := task.DecodeOutputList(r.Outputs) // the report of a dispute has none
	i := slices.IndexFunc(list, func(f task.OutputFile) bool { return f.Name == name })
	switch {
	case i < 0 || list[i].Size > most:
		return nil
	case len(r.Inline) > 0:
		return r.Inline[i]
	}
	content, _ := os.ReadFile(o.path(list[i].Digest)) // the upload reports any error
	return content
}

type spool struct {
	outputs *outputs
	files   []*spooled
	size    int64
	counts  int64 // of that, reserved
	failed  error // of the disk
}

type spooled struct {
	memory bytes.Buffer
	file   *os.File
	spool  *spool
}

func (s *spool) next(_ string, size int64) (io.Writer, error) {
	f := &spooled{spool: s}
	s.files = append(s.files, f)
	s.size += size
	if s.size > protocol.MaxInline {
		if err := s.outputs.reserve(s.size-s.counts, s.size); err != nil {
			s.failed = err
			return nil, err
		}
		s.counts = s.size
		file, err := os.CreateTemp(s.outputs.dir, unfinished+"*")
		if err != nil {
			return nil, s.fail(err)
		}
		f.file = file
	}
	return f, nil
}

func (s *spool) fail(err error) error {
	s.failed = diskError(err)
	return s.failed
}

// Write takes bytes of the output.
func (f *spooled) Write(b []byte) (int, error) {
	if f.file == nil {
		return f.memory.Write(b)
	}
	n, err := f.file.Write(b)
	if err != nil {
		return n, f.spool.fail(err)
	}
	return n, nil
}

func (s *spool) inline() [][]byte {
	if s.size > protocol.MaxInline {
		return nil
	}
	var all [][]byte
	for _, f := range s.files {
		all = append(all, f.memory.Bytes())
	}
	return all
}

func (s *spool) settle(list task.OutputList) error {
	if len(list) != len(s.files) {
		return fmt.Errorf("%d outputs are listed, but %d were received", len(list), len(s.files))
	}
	if s.size <= protocol.MaxInline {
		return nil
	}
	s.uncount()
	s.outputs.keep(list)
	var err error
	for i, f := range s.files {
		if err == nil {
			err = f.settle(list[i].Digest)
		}
	}
	if err == nil {
		err = fsutil.SyncDir(s.outputs.dir)
	}
	if err != nil {
		s.outputs.drop(list)
		return s.fail(err)
	}
	return nil
}

// settle stores the output under its digest. Windows cannot rename or replace a file that a virus scanner or an upload
// has open, so the output is then copied. That need not be atomic, because its result is not in the journal yet.
func (f *spooled) settle(d task.Digest) error {
	path := f.spool.outputs.path(d)
	err := f.moveTo(path)
	if !fsutil.IsBusy(err) {
		return err
	}
	err = f.copyTo(path)
	if fsutil.IsBusy(err) && hasDigest(path, d) { // some scanners also keep writers out
		return nil
	}
	return err
}

func hasDigest(path string, want task.Digest) bool {
	_, got, err := hashing.File(path)
	return err == nil && got == want
}

// copyTo does not truncate the file, because an identical output of another task may be uploading from it.
func (f *spooled) copyTo(path string) error {
	var content io.Reader = bytes.NewReader(f.memory.Bytes())
	if f.file != nil {
		draft, err := os.Open(f.file.Name())
		if err != nil {
			return err
		}
		defer draft.Close()
		content = draft
	}
	to, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(to, content)
	return errors.Join(err, to.Sync(), to.Close())
}

func (f *spooled) moveTo(path string) error {
	if f.file == nil {
		return fsutil.WriteFileAtomic(path, f.memory.Bytes(), 0o600)
	}
	if err := errors.Join(f.file.Sync(), f.file.Close()); err != nil {
		return err
	}
	return fsutil.Rename(f.file.Name(), path)
}

func (s *spool) uncount() {
	s.outputs.room.reserve(-s.counts)
	s.counts = 0
}

func (s *spool) discard() {
	s.uncount()
	s.outputs.mu.Lock()
	defer s.outputs.mu.Unlock()
	for _, f := range s.files {
		if f.file != nil {
			_ = f.file.Close()
			s.outputs.remove(f.file.Name())
		}
	}
}

// upload sends the outputs of a result that are too large for a report, so that the report can be sent.
func (r *run) upload(ctx context.Context, h *held) {
	ctx, h.stop = context.WithCancel(ctx)
	h.stage = plan.StageUploading
	attempt, files := h.attempt.ID, h.result.Uploads
	r.work(func() func() error {
		err := r.uploadAll(ctx, attempt, files)
		return func() error { return r.uploaded(ctx, h, err) }
	})
}

func (r *run) uploadAll(ctx context.Context, attempt task.AttemptID, files []task.OutputFile) error {
	sent := map[task.Digest]bool{}
	for _, f := range files {
		if sent[f.Digest] {
			continue
		}
		sent[f.Digest] = true
		err := r.remote.UploadOutput(ctx, r.who.Host, attempt, f.Digest, f.Size, func() (io.ReadCloser, error) {
			file, err := os.Open(r.outputs.path(f.Digest))
			if err != nil {
				return nil, diskError(err)
			}
			return outputFile{file}, nil
		})
		if err != nil {
			return fmt.Errorf("output %q: %w", f.Name, err)
		}
	}
	return nil
}

type outputFile struct{ *os.File }

func (f outputFile) Read(b []byte) (int, error) {
	n, err := f.File.Read(b)
	if !errors.Is(err, io.EOF) {
		err = diskError(err)
	}
	return n, err
}

func (r *run) uploaded(ctx context.Context, h *held, err error) error {
	stopped := ctx.Err() != nil
	h.stop()
	h.stop = nil
	switch {
	case h.stopping && (h.then != plan.Stop || err != nil):
		return r.settle(h, h.then, h.why)
	case err == nil:
		h.stopping = false
		if err := r.journal.Uploaded(h.attempt.ID); err != nil {
			return err
		}
		h.result.Uploads = nil
		h.reportable()
		return nil
	case stopped:
	case errors.Is(err, errDisk) && !errors.Is(err, fs.ErrNotExist):
		// The file may be readable again later, and the result is worth the wait.
		r.inTrouble(err)
		h.retryAt = r.trouble.until
	case errors.Is(err, errDisk) || !retry(h, err):
		return r.withdraw(h, fmt.Sprintf("the task's outputs could not be uploaded: %v", err))
	}
	h.stage = plan.StageFinished // it is uploaded again later
	return nil
}

func (r *run) withdraw(h *held, text string) error {
	result := failed(&h.attempt, protocol.FailureAbandoned, text)
	if err := r.journal.Replace(*result); err != nil {
		return err
	}
	r.outputs.drop(onDisk(&h.result.Report))
	h.result = result
	h.reportable()
	r.counts.Failed++
	r.tell(EventFailed, h, text)
	return nil
}

package publisher

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"time"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/integrity/hashing"
	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/internal/sandbox/native"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/publisher/software"
	"github.com/sheafgrid/sheaf/task"
)

// ErrProgram is wrapped by the error about a file that is not a program which volunteers run.
var ErrProgram = software.ErrProgram

// Program is a program as its publisher signs and ships it.
type Program struct {
	Module  []byte    // without what only tools read
	Meter   uint16    // how its work is counted, and so what runs it (task.PlatformOf)
	Info    wasm.Info // of Module; empty for a native program, as is what follows
	File    int       // bytes of the file that it was made of
	Metered int       // bytes once volunteers have built the meter in
	Why     string    // it has its contract, for people
}

// Contract is what the program sees of the system; "" for a native one.
func (p *Program) Contract() wasm.Contract { return wasm.ContractOf(p.Meter) }

// Under is the program with a contract that somebody asked for. "" changes nothing, nor does any for a native program.
func (p *Program) Under(c wasm.Contract) *Program {
	if c == "" || p.Platform().Native() {
		return p
	}
	asked := *p
	asked.Meter, asked.Why = wasm.MeterUnder(c, p.Meter), "you asked for it"
	return &asked
}

// Platform is what a native program is made for; it is empty for WebAssembly.
func (p *Program) Platform() task.Platform { return task.PlatformOf(p.Meter) }

// BuildProgram reads a program from a file and makes of it the bytes that are signed, shipped and run: without debug
// information, and then checked as coordinators and volunteers check it, with memory as its limit, in bytes. An
// executable for Linux is taken as it is, if it runs alone. Its errors do not name the file; they wrap ErrProgram where
// its content is what is wrong.
func BuildProgram(path string, memory uint64) (*Program, error) {
	if isImage(path) {
		return nil, fmt.Errorf("%w as a program: it looks like a container image; use the image and command keys in a job file", ErrProgram)
	}
	file, _, err := openLocal(fsutil.Find(path))
	if err != nil {
		return nil, err
	}
	defer file.Close()
	limit, remedy := int64(wasm.MaxLargeBytes), "build without debug information"
	head := make([]byte, 4)
	_, _ = file.ReadAt(head, 0) // any error recurs below
	if native.Is(head) {
		limit, remedy = wasm.MaxBytes, "run strip on it, or put it into a container image"
	}
	b, err := fsutil.ReadAll(file, "it", limit)
	if errors.Is(err, fsutil.ErrTooLarge) {
		err = fmt.Errorf("%w: %w; %s", ErrProgram, err, remedy)
	}
	if err != nil {
		return nil, err
	}
	p := &Program{Module: b, File: len(b)}
	if native.Is(b) {
		p.Meter, err = native.Meter(b)
	} else {
		p, err = buildProgram(b, wasm.Rules{MaxBytes: wasm.MaxLargeBytes, MaxPages: uint32(memory / task.WasmPage)})
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrProgram, err)
	}
	return p, nil
}

func buildProgram(b []byte, rules wasm.Rules) (*Program, error) {
	info, err := wasm.Check(b, rules) // before stripping, because custom sections tell an object file from a program
	if err != nil {
		return nil, err
	}
	p := &Program{File: len(b)}
	if p.Module, err = wasm.Strip(b); err != nil {
		return nil, err
	}
	if p.Info, err = wasm.Check(p.Module, rules); err != nil {
		return nil, err
	}
	contract, why := wasm.ChooseContract(p.Module, &p.Info)
	p.Meter, p.Why = wasm.MeterUnder(contract, wasm.MeterForSize(info.Meter(), len(p.Module))), why
	metered, err := wasm.Rewrite(p.Module, p.Meter)
	if err != nil {
		return nil, err
	}
	p.Metered = len(metered)
	return p, nil
}

// ErrFileChanged is wrapped by the error about a local file that is no longer what it was when the job was planned.
var ErrFileChanged = errors.New("file has changed since it was read")

// Blob is something to upload before a job is submitted.
type Blob struct {
	Digest task.Digest
	Size   int64
	What   string       // for people: "input digits.csv", "program train.wasm"
	File   string       // path of the local file that it is made of; "" where it is made of none
	Result bool         // it is an output that the cluster already has, and is not uploaded
	Public bool         // anyone can get it elsewhere, so mirrors may serve it even for a private job
	OnHub  task.HubFile // zero unless it is an open model

	open func(ctx context.Context) (io.ReadCloser, error)
}

// Open returns the blob's bytes from the start; the caller closes it. It may be called again, as often as an upload has
// to be repeated. A local file that has changed since is ErrFileChanged, here where that shows early, and in any case
// where the receiver compares digests.
func (b *Blob) Open(ctx context.Context) (io.ReadCloser, error) { return b.open(ctx) }

func memoryBlob(what, file string, b []byte) Blob {
	return Blob{Digest: task.Sum(b), Size: int64(len(b)), What: what, File: file, open: func(context.Context) (io.ReadCloser, error) {
		return io.NopCloser(bytes.NewReader(b)), nil
	}}
}

// localFile is a file as it was when it was read.
type localFile struct {
	path     string
	size     int64
	modified time.Time
}

// openLocal opens an ordinary file. Others are refused before, as opening a pipe may wait for ever.
func openLocal(path string) (*os.File, localFile, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, localFile{}, err
	}
	if info.IsDir() {
		return nil, localFile{}, errors.New("it is a directory, not a file")
	}
	if !info.Mode().IsRegular() {
		return nil, localFile{}, errors.New("it is not a regular file")
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, localFile{}, err
	}
	return f, localFile{path: path, size: info.Size(), modified: info.ModTime()}, nil
}

// reopen opens the file if it still looks as it did.
func (l localFile) reopen() (*os.File, error) {
	f, now, err := openLocal(l.path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%s: %w: it no longer exists", l.path, ErrFileChanged)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", l.path, err)
	}
	if now.size != l.size || !now.modified.Equal(l.modified) {
		_ = f.Close()
		return nil, fmt.Errorf("%s: %w; submit the job again, and do not modify the file until the command finishes", l.path, ErrFileChanged)
	}
	return f, nil
}

// fileBlob hashes a file and its pieces in one pass, unless an earlier command has done so. count is told what was read.
func fileBlob(ctx context.Context, what, path string, count counter) (hashed, error) {
	f, local, err := openLocal(path)
	if err != nil {
		return hashed{}, err
	}
	defer f.Close()
	open := func(context.Context) (io.ReadCloser, error) { return local.reopen() }
	file := hashed{Blob: Blob{Size: local.size, What: what, File: path, open: open}}
	memo := digestMemoOf(local)
	if memo.load(&file) {
		count(int(file.Size))
		return file, nil
	}
	sum, pieces := hashing.New(), task.PieceLister{}
	n, err := io.CopyBuffer(io.MultiWriter(sum, &pieces, count), io.LimitReader(pace.Interruptible(ctx, f), local.size+1), make([]byte, copyBuffer))
	if err != nil {
		return hashed{}, err
	}
	if n != local.size {
		return hashed{}, fmt.Errorf("%w: it was originally %d bytes", ErrFileChanged, local.size)
	}
	file.Digest = sum.Digest()
	file.pieces = pieces.List()
	memo.save(file)
	return file, nil
}

// copyBuffer is how much of a file is in memory at a time, in bytes.
const copyBuffer = 256 << 10

// counter is a writer that is only told how many bytes pass.
type counter func(int)

func (count counter) Write(b []byte) (int, error) {
	count(len(b))
	return len(b), nil
}

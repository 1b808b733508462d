// Package formats holds the formats that pass between a coordinator, Sheaf's application on a machine with BOINC, and the
// operator who signs that application: the job file, the result file, BOINC's keys and signatures, and the folder with
// the signed programs.
//
// Every decoder has a limit, and checks what it returns. Whether a task may run, or a result counts, is for others to
// say. The package has no goroutine, and uses no network.
package formats

import (
	"encoding/base64"
	"errors"
	"fmt"
	"slices"

	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// ErrMalformed is wrapped by every refusal of bytes in this package.
var ErrMalformed = errors.New("malformed")

func malformed(format string, args ...any) error {
	return fmt.Errorf("%w: %w", ErrMalformed, fmt.Errorf(format, args...))
}

// Command is the first word on the command line of a BOINC job. Job.Argument may follow it.
const Command = "boinc-application"

// The names under which the application opens its files: BOINC's open_name. No file needs copy_file.
const (
	JobName    = "job"    // unless the job is on the command line
	ResultName = "result" // optional: a small result is in standard error instead
)

// Limits of a job.
const (
	MaxAttempts = protocol.MaxReports // so that one exchange can report them all
	MaxJob      = protocol.MaxReply   // bytes of its file
	MaxArgument = 24 << 10            // bytes of Job.Argument; Windows has 32,767 for a whole command line
)

// Job is what BOINC calls a workunit: attempts that one machine computes one after the other.
type Job struct {
	Attempts []protocol.Attempt
}

// Encode makes the job file. It is the reply that would have given these attempts to Sheaf's own client.
func (j *Job) Encode() []byte {
	return (&protocol.Reply{Exchange: &protocol.ExchangeReply{Attempts: j.Attempts}}).Encode()
}

// DecodeJob reads a job file.
func DecodeJob(b []byte) (*Job, error) {
	r, err := protocol.DecodeReply(b)
	if err != nil {
		return nil, malformed("job file: %w", err)
	}
	if r.Exchange == nil || len(r.Exchange.Attempts) == 0 || len(r.Exchange.Attempts) > MaxAttempts {
		return nil, malformed("job file: expected 1 to %d attempts", MaxAttempts)
	}
	seen := map[task.AttemptID]bool{}
	for i := range r.Exchange.Attempts {
		id := r.Exchange.Attempts[i].ID
		if seen[id] {
			return nil, malformed("job file: attempt %d is listed twice", id)
		}
		seen[id] = true
	}
	return &Job{Attempts: r.Exchange.Attempts}, nil
}

// Argument is the job file as one word for the command line, which spares a download. A large job does not fit.
func (j *Job) Argument() (word string, fits bool) {
	b := j.Encode()
	if base64.RawURLEncoding.EncodedLen(len(b)) > MaxArgument {
		return "", false
	}
	return base64.RawURLEncoding.EncodeToString(b), true
}

// ParseArgument reads what Argument wrote.
func ParseArgument(word string) (*Job, error) {
	if len(word) > MaxArgument {
		return nil, malformed("the job on the command line is %d bytes long; the limit is %d bytes", len(word), MaxArgument)
	}
	b, err := base64.RawURLEncoding.DecodeString(word)
	if err != nil {
		return nil, malformed("the job on the command line: %w", err)
	}
	return DecodeJob(b)
}

// WholeBlob is File.Length of a module, whose size no task tells.
const WholeBlob = -1

// File is a module or inputs that a job needs: a range of a blob.
type File struct {
	Digest         task.Digest // its name: of the range's own bytes or, where ranges were joined, of their place
	Blob           task.Digest
	Offset, Length int64 // bytes
}

// OpenName is the name under which the application opens the file with a digest.
func OpenName(d task.Digest) string { return d.String() }

// Files lists what the client must download for the job, each file once. Empty inputs need no file. An input that
// Sheaf's client would fetch piece by piece comes whole, with the list of its pieces. Ranges that follow each other in
// a blob are one file, since the client takes a second for each download.
//
// The scheduler and the application both call this, and may be of different versions: the list is part of the format.
func (j *Job) Files() (files []File) {
	seen := map[task.Digest]bool{}
	add := func(f File) {
		if f.Length != 0 && !seen[f.Digest] {
			seen[f.Digest] = true
			files = append(files, f)
		}
	}
	var ranges []File
	for i := range j.Attempts {
		t := &j.Attempts[i].Task
		add(File{Digest: t.Program, Blob: t.Program, Length: WholeBlob})
		for _, in := range t.Inputs {
			if f := (File{Digest: in.Digest, Blob: in.Blob, Offset: in.Offset, Length: in.Length}); in.Digest == in.Blob {
				add(f)
			} else if in.Length > 0 {
				ranges = join(ranges, f)
			}
			if !in.Pieces.IsZero() {
				add(File{Digest: in.Pieces, Blob: in.Pieces, Length: task.PieceListSize(in.Length)})
			}
		}
	}
	for _, f := range ranges {
		add(f)
	}
	return files
}

// join adds a range to the one that it follows, or else to the list.
func join(ranges []File, next File) []File {
	i := slices.IndexFunc(ranges, func(f File) bool { return f.Blob == next.Blob && f.Offset+f.Length == next.Offset })
	if i < 0 {
		return append(ranges, next)
	}
	f := &ranges[i]
	f.Length += next.Length
	f.Digest = task.Sum(fmt.Appendf(nil, "sheaf range %s %d %d", f.Blob, f.Offset, f.Length))
	return ranges
}

// Locate says which of a job's files has an input, and from which byte on.
func Locate(files []File, in task.InputRange) (name task.Digest, offset int64) {
	for _, f := range files {
		if in.Digest != in.Blob && f.Blob == in.Blob && f.Offset <= in.Offset && in.Offset+in.Length <= f.Offset+f.Length {
			return f.Digest, in.Offset - f.Offset
		}
	}
	return in.Digest, 0
}

// ResultBound is the most bytes that the job's result file can have: BOINC's max_nbytes.
func (j *Job) ResultBound() (bytes int64) {
	for i := range j.Attempts {
		bytes += maxReport + int64(min(j.Attempts[i].Task.Limits.Output, task.MaxOutput))
	}
	return bytes
}

// What the application needs beside its tasks, in bytes.
const (
	ownMemory = 256 << 20 // two processes, and the compiler
	ownDisk   = 256 << 20 // modules and their machine code
)

// MemoryBound is the most memory that the job needs, in bytes: BOINC's rsc_memory_bound. A task's inputs and outputs
// lie in memory too.
func (j *Job) MemoryBound() (bytes int64) {
	for i := range j.Attempts {
		t := &j.Attempts[i].Task
		need := ownMemory + int64(min(t.Limits.Memory, task.MaxMemory)+min(t.Limits.Tensors, task.MaxTensors)+min(t.Limits.Output, task.MaxOutput)) + inputBytes(t)
		if wasm.Large(t.Meter) {
			need = max(need+2*wasm.MaxLargeBytes, wasm.LargeMemory) // while it runs, and while it is compiled
		}
		bytes = max(bytes, need)
	}
	return bytes
}

// StateRoom is the most bytes that a saved state of a task may take of the disk. A larger one is not saved.
func StateRoom(t *task.Task) int64 {
	return int64(min(t.Limits.Memory, task.MaxMemory)+min(t.Limits.Output, task.MaxOutput)) + 16<<20
}

// DiskBound is the most of the disk that the job needs, in bytes: BOINC's rsc_disk_bound. A state is there twice while
// it is replaced, and so are the results while they are joined.
func (j *Job) DiskBound() int64 {
	var state, inputs int64
	for i := range j.Attempts {
		if wasm.Large(j.Attempts[i].Task.Meter) {
			inputs = 3 * wasm.MaxLargeBytes // the module, and its machine code
		}
		state = max(state, StateRoom(&j.Attempts[i].Task))
	}
	for _, f := range j.Files() {
		inputs += max(f.Length, 0)
	}
	return ownDisk + inputs + 2*state + 2*j.ResultBound()
}

func inputBytes(t *task.Task) (n int64) {
	for _, in := range t.Inputs {
		if !t.StreamsInput(in) {
			n += in.Length
		}
	}
	return n
}

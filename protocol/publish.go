package protocol

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/sheafgrid/sheaf/internal/wire"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/charter"
)

// CreateProject makes a project of the sender's, or gives it a new description.
type CreateProject struct {
	Name        string `msgpack:"n"` // unique in the cluster (task.CheckHandle)
	Description string `msgpack:"d,omitempty"`
	AccountName string `msgpack:"a,omitempty"` // used when the account is new
}

// Publish adds a build of an app, which is made if new. The same build again changes nothing.
type Publish struct {
	Project   string      `msgpack:"p"`
	App       string      `msgpack:"a"`
	Program   task.Digest `msgpack:"m"` // an uploaded blob
	Meter     uint16      `msgpack:"v"`
	Signature []byte      `msgpack:"g,omitempty"` // SignVersion
	Private   bool        `msgpack:"P,omitempty"` // it was uploaded to PathPrivateBlobs
}

// Submit submits a job. Its programs must be published versions of apps of the project.
type Submit struct {
	Project string      `msgpack:"p"`
	Spec    []byte      `msgpack:"s,omitempty"` // EncodeSpec
	Within  task.Millis `msgpack:"w,omitempty"` // in which it is to be done; 0: no time is to be agreed on
	Keep    task.Millis `msgpack:"k,omitempty"` // how long after its end it is forgotten; 0: when the policy says

	Refereeing Refereeing `msgpack:"r,omitempty"`
}

// Cancel ends a job of the sender's. With a reason it ends anybody's, which a moderator may.
type Cancel struct {
	Job    task.JobID `msgpack:"j"`
	Reason string     `msgpack:"r,omitempty"` // for the job's publisher
}

// SetPublishers says who may publish. Only an operator's account may.
type SetPublishers struct {
	Anyone bool       `msgpack:"a,omitempty"`
	Listed []task.Key `msgpack:"l,omitempty"`
}

// EncodeSpec is a job's specification as it is submitted and logged.
func EncodeSpec(s *task.JobSpec) []byte { return wire.Marshal(s) }

// DecodeSpec reads and validates a specification.
func DecodeSpec(b []byte) (*task.JobSpec, error) {
	if len(b) > MaxSpec {
		return nil, Refuse(CodeTooLarge, "the job's specification has %d bytes, but the limit is %d; put long lists into a file and split by lines", len(b), MaxSpec)
	}
	var s task.JobSpec
	if err := wire.Unmarshal(b, &s); err != nil {
		return nil, Refuse(CodeInvalid, "the job's specification cannot be read: %v", err)
	}
	if err := s.Validate(); err != nil {
		return nil, Refuse(CodeInvalid, "%v", err)
	}
	return &s, nil
}

// Counted is what is known for a bill from a job's specification alone. Of a file that is read in pieces, and of one
// that is split by lines, each task is taken to read its part.
func Counted(s *task.JobSpec) charter.Job {
	c := charter.Job{Memory: s.Limits.TotalMemory()}
	tasks := max(1, s.Count(0))
	for _, in := range s.AllInputs() {
		c.Inputs += uint64(in.Size)
	}
	for _, in := range slices.Concat(s.Inputs, s.Results) {
		size := uint64(in.Size)
		if !in.Pieces.IsZero() {
			size /= tasks
		}
		c.Reads += size
	}
	if s.Split.Kind == task.SplitLines {
		c.Inputs += uint64(s.Split.Lines.Size)
		c.Reads += uint64(s.Split.Lines.Size) / max(1, s.Split.Lines.Tasks)
	}
	if t := s.Split.Table; s.Split.Kind == task.SplitTable {
		c.Inputs += t.Sizes.Stored
		c.Reads += t.Sizes.Read / max(1, t.Rows)
	}
	return c
}

// Paths that only the cluster's operator may read, for backups. Each reading is signed (SignRead).
const (
	PathSnapshot      = "/v1/operator/snapshot" // GET: the index, 8 bytes, and the state as of it
	PathOperatorBlobs = "/v1/operator/blobs/"   // GET: any blob; POST: many small ones
)

// OperatorBlobPath is the path of any blob of an area, "blobs" or "outputs".
func OperatorBlobPath(area string, blob task.Digest) string {
	return PathOperatorBlobs + area + "/" + blob.String()
}

// OperatorBatchPath is where a list of blobs (EncodeAsked) is posted. It is signed, so it names the list.
func OperatorBatchPath(area string, list task.Digest) string {
	return PathOperatorBlobs + area + "/batch/" + list.String()
}

// Paths by which the operator looks into a dispute about a result, signed as well.
const (
	PathOperatorJobs = "/v1/operator/jobs/"   // GET, see OperatorTaskPath: TaskView
	PathDisputes     = "/v1/disputes/"        // GET: TaskView, for a referee: the results at the task of its attempt that differ
	PathStates       = "/v1/operator/states/" // GET, see StatePath: a state that an attempt went through
)

// OperatorTaskPath is the path of what the operator sees of a task.
func OperatorTaskPath(job task.JobID, level uint8, index uint64) string {
	return fmt.Sprintf("%s%s/levels/%d/tasks/%d", PathOperatorJobs, job, level, index)
}

// StatePath is the path of a state. While only its host has it, the answer is CodeMissingBlob.
func StatePath(s State) string {
	return fmt.Sprintf("%s%d/%s", PathStates, s.Attempt, s.Digest)
}

// MaxBatch is how many blobs are asked for at once.
const MaxBatch = 1024

// Asked is one blob of a batch that is asked for.
type Asked struct {
	Blob task.Digest
	// Stage and Index are the task whose output it is, where that is known: it may be in a pack by now. Stage 0 names
	// none.
	Stage task.StageID
	Index uint64
}

const askedSize = len(task.Digest{}) + 4 + 8

// MaxAsk bounds what EncodeAsked makes of a batch, in bytes.
const MaxAsk = MaxBatch * askedSize

// EncodeAsked is what is posted to ask for a batch.
func EncodeAsked(all []Asked) []byte {
	b := make([]byte, 0, len(all)*askedSize)
	for _, a := range all {
		b = append(b, a.Blob[:]...)
		b = binary.BigEndian.AppendUint32(b, uint32(a.Stage))
		b = binary.BigEndian.AppendUint64(b, a.Index)
	}
	return b
}

// DecodeAsked reads what EncodeAsked made.
func DecodeAsked(b []byte) ([]Asked, error) {
	if len(b)%askedSize != 0 || len(b) > MaxAsk {
		return nil, fmt.Errorf("invalid list of %d bytes; expected at most %d entries of %d bytes each", len(b), MaxBatch, askedSize)
	}
	all := make([]Asked, 0, len(b)/askedSize)
	for ; len(b) > 0; b = b[askedSize:] {
		all = append(all, Asked{Blob: task.Digest(b[:32]), Stage: task.StageID(binary.BigEndian.Uint32(b[32:])), Index: binary.BigEndian.Uint64(b[36:])})
	}
	return all, nil
}

// endOfBatch stands where the place of a blob could.
const endOfBatch = 1<<32 - 1

// WriteBatchBlob writes one blob of a batch: its place in the list that was asked for, and its bytes.
func WriteBatchBlob(w io.Writer, place int, b []byte) error {
	head := binary.BigEndian.AppendUint32(nil, uint32(place))
	head = binary.BigEndian.AppendUint32(head, uint32(len(b)))
	if _, err := w.Write(head); err != nil {
		return err
	}
	_, err := w.Write(b)
	return err
}

// EndBatch writes what shows that a batch came whole.
func EndBatch(w io.Writer) error {
	_, err := w.Write(binary.BigEndian.AppendUint32(nil, endOfBatch))
	return err
}

// ReadBatch reads a batch of blobs of at most limit bytes. fn checks that they are what was asked for.
func ReadBatch(r io.Reader, limit int, fn func(place int, b []byte) error) error {
	var head [4]byte
	for {
		if _, err := io.ReadFull(r, head[:]); err != nil {
			return cutShort(err)
		}
		place := binary.BigEndian.Uint32(head[:])
		if place == endOfBatch {
			return nil
		}
		if _, err := io.ReadFull(r, head[:]); err != nil {
			return cutShort(err)
		}
		size := binary.BigEndian.Uint32(head[:])
		if place >= MaxBatch || uint64(size) > uint64(limit) {
			return fmt.Errorf("the batch contains blob number %d with %d bytes, but is limited to %d blobs of %d bytes each", place, size, MaxBatch, limit)
		}
		b := make([]byte, size)
		if _, err := io.ReadFull(r, b); err != nil {
			return cutShort(err)
		}
		if err := fn(int(place), b); err != nil {
			return err
		}
	}
}

func cutShort(err error) error {
	if errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	return fmt.Errorf("the batch was cut short: %w", err)
}

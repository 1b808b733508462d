// Package protocol is what clients, publishers and coordinators say to each other: signed requests, exchanges, replies,
// error codes, and the JSON that anyone may read. docs/build/clients.md describes it for other implementations.
//
// A request that changes something is an Envelope: a payload, numbered within a session of its sender's key (R2) and
// signed by it. Messages are msgpack in a frame of package wire; a reader skips fields it does not know, so a newer
// peer can add some.
//
// The package holds no connection, reads no clock and starts no goroutine.
package protocol

import (
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"strconv"

	"github.com/sheafgrid/sheaf/task"
)

// Version is the version of the protocol that this program speaks. Each number stays in the list below, with what a
// peer of that version understands.
//
//   - 1: 2026-11: enrol, exchange, projects, app versions, jobs; replicate.
const Version uint16 = 1

// Kinds of frames on the network. They are never reused.
const (
	FrameEnvelope uint16 = 1
	FrameReply    uint16 = 2
)

// Limits in bytes of what is read before it is decoded.
const (
	MaxEnvelope = 4 << 20   // a signed request, exchanges with outputs included
	MaxReply    = 8 << 20   // an answer
	MaxInline   = 64 << 10  // outputs of one result that may travel inside an exchange
	MaxReports  = 256       // results in one exchange
	MaxWanted   = 256       // attempts asked for in one exchange
	MaxHeld     = 4096      // attempts that a host may hold
	MaxHold     = 1 << 20   // the digests in one request to PathHolds
	MaxSpec     = 192 << 10 // a job's specification
)

// Paths and headers of the HTTP interface.
const (
	PathRequests = "/v1/requests" // POST: an Envelope; the answer is a Reply
	PathCluster  = "/v1/cluster"  // GET: ClusterView
	PathNode     = "/v1/node"     // GET: NodeView
	PathDigest   = "/v1/node/digest"
	PathBlobs    = "/v1/blobs/"   // GET, PUT: a public blob: programs, inputs, indexes
	PathOutputs  = "/v1/outputs/" // PUT, below OutputsPath: an output, not readable before its release
	PathHolds    = "/v1/holds"    // PUT: the digests of a job that is being submitted, which reclaiming then spares
	PathJobs     = "/v1/jobs"     // GET: []JobView; and below it, jobs
	PathHosts    = "/v1/hosts"    // GET: []HostView
	PathProjects = "/v1/projects" // GET: []ProjectView
	PathOpenAPI  = "/v1/openapi.json"
	PathLog      = "/v1/log/" // GET, below it: the public log, as https://c2sp.org/tlog-tiles has it, and its key

	HeaderKey       = "Sheaf-Key"       // of an upload, or of a reading that needs it
	HeaderSignature = "Sheaf-Signature" // SignUpload or SignRead, base64url
	HeaderTime      = "Sheaf-Time"      // cluster time of a signed reading
	HeaderSize      = "Sheaf-Size"      // bytes of an upload before compression
	HeaderOffset    = "Sheaf-Offset"    // the byte from which on a part of an upload follows, or should; or OffsetUnknown

	HeaderDirect    = "Sheaf-Direct"     // DirectWanted or DirectSent
	HeaderUploadURL = "Sheaf-Upload-URL" // where the whole of a blob may be sent with one PUT, instead of to the coordinator

	// HeaderAlive, with AliveWanted, is of a client that can be told in the body of an answer what became of an upload
	// that takes long to store; the answer has it, too, if it does so.
	HeaderAlive = "Sheaf-Alive"
	AliveWanted = "wanted"

	// DirectWanted: the client can use URLs of another server for this blob.
	DirectWanted = "wanted"
	// DirectSent: the blob was sent to the Sheaf-Upload-URL, and is to be taken from there.
	DirectSent = "sent"

	// OffsetUnknown asks how much of an upload has arrived.
	OffsetUnknown = "?"

	ContentType = "application/x-sheaf" // of frames
)

// ReadWindow is how old, in cluster time, a signed reading may be.
const ReadWindow task.Millis = 10 * 60 * 1000

// JobPath is the path of a job's view.
func JobPath(job task.JobID) string { return PathJobs + "/" + job.String() }

// ResultsPath is the path of a page of a level's results.
func ResultsPath(job task.JobID, level uint8, from uint64, limit int) string {
	return fmt.Sprintf("%s/levels/%d/results?from=%d&limit=%d", JobPath(job), level, from, limit)
}

// AttemptsPath is the path of a page of a level's attempts.
func AttemptsPath(job task.JobID, level uint8, from uint64, limit int) string {
	return fmt.Sprintf("%s/levels/%d/attempts?from=%d&limit=%d", JobPath(job), level, from, limit)
}

// SheavesPath is the path of a page of a level's sheaves.
func SheavesPath(job task.JobID, level uint8, from uint64, limit int) string {
	return fmt.Sprintf("%s/levels/%d/sheaves?from=%d&limit=%d", JobPath(job), level, from, limit)
}

// ErrataPath is the path of a page of a job's errata.
func ErrataPath(job task.JobID, from uint64, limit int) string {
	return fmt.Sprintf("%s/errata?from=%d&limit=%d", JobPath(job), from, limit)
}

// OutputPath is the path of one released output of a task, by its place in the task's list of files.
func OutputPath(job task.JobID, level uint8, index uint64, file int) string {
	return fmt.Sprintf("%s/levels/%d/tasks/%d/files/%d", JobPath(job), level, index, file)
}

// OutputsPath is the path below which the outputs of an attempt are stored.
func OutputsPath(attempt task.AttemptID) string {
	return PathOutputs + strconv.FormatUint(uint64(attempt), 10) + "/"
}

// UploadMember returns which of n members, sorted by address, should get an upload. The attempt is zero for a blob that
// is not an output. Any member accepts the upload; this choice only saves the cluster work.
//
// Consecutive attempts send the same blob to different members. The replicas of a task are often handed out one after
// the other, and their uploads then reach all of three members without a further copy.
func UploadMember(attempt task.AttemptID, blob task.Digest, n int) int {
	serial := uint64(attempt >> 32)
	return int((serial + uint64(binary.BigEndian.Uint32(blob[:]))) % uint64(n))
}

// KeyPath is the path of the number of the public log's entry that has the key of an epoch of lots.
func KeyPath(epoch uint32) string { return fmt.Sprintf("%skeys/%d", PathLog, epoch) }

// SpecPath is the path of a job's specification, as EncodeSpec wrote it.
func SpecPath(job task.JobID) string { return JobPath(job) + "/spec" }

// MaxPage is the most results or attempts that one page holds.
const MaxPage = 4096

// EncodeSignature is a signature as a header carries it.
func EncodeSignature(sig []byte) string { return base64.RawURLEncoding.EncodeToString(sig) }

// DecodeSignature reads what EncodeSignature wrote; anything else is nil, which verifies for nobody.
func DecodeSignature(s string) []byte {
	b, err := base64.RawURLEncoding.Strict().DecodeString(s)
	if err != nil {
		return nil
	}
	return b
}

// ParseMillis reads a cluster time; anything else is -1, which is too old for every use.
func ParseMillis(s string) task.Millis {
	n, err := strconv.ParseInt(s, 10, 64)
	if err != nil || n < 0 {
		return -1
	}
	return task.Millis(n)
}

// Code is the kind of a refusal. It crosses the wire; numbers are never reused.
type Code uint8

// The codes. A sender that meets one it does not know treats it as CodeInternal.
const (
	CodeOK           Code = 0
	CodeMalformed    Code = 1  // the bytes are no request
	CodeTooLarge     Code = 2  // over a limit in bytes or in number
	CodeBadSignature Code = 3  // signed by somebody else
	CodeWrongCluster Code = 4  // meant for another cluster
	CodeUnknownKey   Code = 5  // the key is not enrolled
	CodeAlreadyDone  Code = 6  // an older number of the session; nothing was changed
	CodeReusedNumber Code = 7  // the same number with another body
	CodeSession      Code = 8  // the session is unknown and too old to be opened
	CodeNotAllowed   Code = 9  // the sender may not do this
	CodeNotFound     Code = 10 // what the request names does not exist
	CodeConflict     Code = 11 // the name is taken, or the state does not allow it
	CodeInvalid      Code = 12 // well-formed, and cannot be accepted: the text says what to change
	CodeOverloaded   Code = 13 // come back later: RetryMillis
	CodeNoLeader     Code = 14 // the cluster is choosing a leader: try again, or another member
	CodeNoSpace      Code = 15 // no room for blobs
	CodeVersion      Code = 16 // the protocol's versions do not meet
	CodeMissingBlob  Code = 17 // a blob that the request names was not uploaded
	CodeInternal     Code = 18 // a fault of the coordinator
	CodeDamaged      Code = 19 // no coordinator that answers has a good copy of a stored file
	CodeChecking     Code = 20 // the request's files are still being checked: send the same request again
)

// Error is a refusal, told to whoever asked.
type Error struct {
	Code        Code   `msgpack:"c" json:"code"`
	Text        string `msgpack:"t" json:"error"`                            // what happened and what to do, for a person
	RetryMillis uint32 `msgpack:"r,omitempty" json:"retry_millis,omitempty"` // come back no sooner; 0: no advice
}

// Error returns the text for people.
func (e *Error) Error() string { return e.Text }

// Refuse makes an *Error.
func Refuse(code Code, format string, args ...any) *Error {
	return &Error{Code: code, Text: fmt.Sprintf(format, args...)}
}

// AsError returns the refusal inside err, or wraps another error as a coordinator's fault. Nil stays nil.
func AsError(err error) *Error {
	var e *Error
	switch {
	case err == nil:
		return nil
	case errors.As(err, &e):
		return e
	}
	return &Error{Code: CodeInternal, Text: err.Error()}
}

// HasCode reports whether err is, or wraps, a refusal with a code.
func HasCode(err error, code Code) bool {
	var e *Error
	return errors.As(err, &e) && e.Code == code
}

// Temporary reports whether the same request may succeed later, or elsewhere.
func (e *Error) Temporary() bool {
	return e.Code == CodeOverloaded || e.Code == CodeNoLeader || e.Code == CodeNoSpace || e.Code == CodeInternal
}

// HTTPStatus is the HTTP status that goes with a code.
func (c Code) HTTPStatus() int {
	switch c {
	case CodeOK:
		return 200
	case CodeMalformed:
		return 400
	case CodeTooLarge:
		return 413
	case CodeBadSignature, CodeUnknownKey:
		return 401
	case CodeNotAllowed:
		return 403
	case CodeNotFound:
		return 404
	case CodeAlreadyDone, CodeReusedNumber, CodeConflict, CodeSession, CodeWrongCluster:
		return 409
	case CodeInvalid, CodeMissingBlob, CodeDamaged:
		return 422
	case CodeOverloaded, CodeChecking:
		return 429
	case CodeNoLeader:
		return 503
	case CodeNoSpace:
		return 507
	case CodeVersion:
		return 426
	}
	return 500
}

// String is the code in a word that programs may compare, such as "overloaded".
func (c Code) String() string {
	names := [...]string{
		"ok", "malformed", "too_large", "bad_signature", "wrong_cluster", "unknown_key", "already_done", "reused_number", "session",
		"not_allowed", "not_found", "conflict", "invalid", "overloaded", "no_leader", "no_space", "version", "missing_blob", "internal", "damaged",
		"checking",
	}
	if int(c) < len(names) {
		return names[c]
	}
	return "unknown"
}

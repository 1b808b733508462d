// Package uploads receives publishers' blobs and hosts' outputs: whole, in resumable parts, or through a bucket.
//
// Every coordinator accepts uploads. The response never reveals whether a blob was already stored (T3). Two quotas
// protect the disk: one for each attempt (attempts.go), and one that all untrusted clients share (quota.go).
package uploads

import (
	"bufio"
	"context"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"
	"golang.org/x/sync/singleflight"

	"github.com/sheafgrid/sheaf/coordinator/answer"
	"github.com/sheafgrid/sheaf/coordinator/lru"
	"github.com/sheafgrid/sheaf/coordinator/private"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/storage/partial"
	"github.com/sheafgrid/sheaf/task"
)

// Node is the replicated state machine.
type Node interface {
	View(fn func(*state.State))
	Changed() <-chan struct{} // closed at the next change of the state
	Now() task.Millis
	Serving() bool
}

// Store writes blobs to a majority of nodes.
type Store = private.Putter

// MinDirect is the smallest blob for which a second connection, to a Direct store, is worthwhile.
const MinDirect = 1 << 20

// Area is a destination for uploads.
type Area struct {
	Store     Store
	Direct    storage.Direct         // may be nil
	CheckRoom func(size int64) error // refuses what a majority cannot store; may be nil
}

// Config holds the dependencies of a Server.
type Config struct {
	Cluster         task.ClusterID
	Node            Node
	Public, Outputs Area
	Repairs         Store                                               // like Outputs, but writes to every node
	Partial         *partial.Store                                      // holds incomplete uploads; if nil, uploads cannot be resumed
	Room            func(bytes int64) (release func(), err error)       // reserves disk space for incomplete uploads; may be nil
	Spare           func() (int64, error)                               // returns the disk space left for blobs; nil turns the shared quota off
	Asked           func(protocol.State) (host task.HostID, most int64) // returns the host that was asked for a checkpoint, and the size limit
	Refused         func(job task.JobNumber, size int64)                // is told of each result that CheckRoom refuses, and must not block
	Network         func(*http.Request) netip.Prefix
	Refusal         answer.Refuser
	Lifetime        context.Context // ends the storing of uploads, which outlives their requests
	Logger          *slog.Logger
}

// Server receives uploads.
type Server struct {
	Config
	attempts      *attemptQuota
	quota         *quota
	decoders      decoders
	brokenUploads pace.Seldom  // rate limit, so that clients cannot flood the log
	stalledAt     atomic.Value // the channel from Node.Changed that stayed open for a whole followerLag

	finishing singleflight.Group           // by upload.name
	stored    lru.Cache[string, time.Time] // when the latest resumable uploads were stored, by upload.name
	holds     sync.Map                     // of *hold
	holdRoom  *semaphore.Weighted          // their bytes
}

// New returns a Server.
func New(cfg Config) *Server {
	return &Server{
		Config: cfg, attempts: newAttemptQuota(), quota: newQuota(cfg.Spare, time.Now), decoders: newDecoders(),
		brokenUploads: pace.Seldom{Pause: 10 * time.Second}, stored: lru.Cache[string, time.Time]{Capacity: 4096}, holdRoom: semaphore.NewWeighted(maxHeld),
	}
}

// ServeBlob receives a public blob from a publisher.
func (s *Server) ServeBlob(w http.ResponseWriter, r *http.Request) error {
	return s.put(w, r, "blobs", s.Public, s.mayPublish())
}

// ServePrivate receives a file of a private job.
func (s *Server) ServePrivate(w http.ResponseWriter, r *http.Request) error {
	key, _ := task.ParseKey(r.Header.Get(protocol.HeaderKey)) // put rejects a malformed key or digest
	digest, _ := task.ParseDigest(r.PathValue("digest"))
	return s.put(w, r, "outputs", s.privateArea(key, digest), s.mayPublish())
}

func (s *Server) privateArea(account task.Key, digest task.Digest) Area {
	to := private.WithReceipt{Store: s.Repairs}
	s.Node.View(func(v *state.State) { to.Receipt = private.AccountReceipt(v, account, digest) })
	return Area{Store: to, CheckRoom: s.Outputs.CheckRoom}
}

// outputArea returns where an attempt's upload goes. A bucket cannot tell who sent a blob, so receipts rule out direct uploads.
func (s *Server) outputArea(id task.AttemptID, digest task.Digest) Area {
	to := private.WithReceipt{Store: s.Outputs.Store}
	s.Node.View(func(v *state.State) { to.Receipt = private.AttemptReceipt(v, id, digest) })
	return Area{Store: to, CheckRoom: s.Outputs.CheckRoom}
}

func (s *Server) mayPublish() mayUpload {
	now := s.Node.Now()
	return func(v *state.State, key task.Key) (most int64, err error) {
		switch banned := v.Registry.AccountBanned(key, now); {
		case banned == nil && v.Registry.MayPublish(key) && v.Registry.Admits(key):
			return task.MaxInputSize, nil
		case !s.Node.Serving():
			// The leader may know better than this node, which may have just come up.
			return 0, answer.Later(300, "this coordinator does not yet recognize account %s as a publisher", key)
		case banned != nil:
			return 0, banned.Worded()
		}
		return 0, protocol.Refuse(protocol.CodeNotAllowed, "account %s may not publish in this cluster; ask the cluster's operator", key)
	}
}

// PutFor stores a blob on behalf of the publisher who sent a request, within the same limits as its uploads.
func (s *Server) PutFor(ctx context.Context, from *http.Request, key task.Key, isPrivate bool, digest task.Digest, size int64, r io.Reader) error {
	var by untrusted
	s.Node.View(func(v *state.State) { by = s.untrustedOf(v, from, key) })
	to := s.Public
	if isPrivate {
		to = s.privateArea(key, digest)
	}
	if to.CheckRoom != nil {
		if err := to.CheckRoom(size); err != nil {
			return err
		}
	}
	return s.quota.spend(by, size, func() error { return to.Store.Put(ctx, digest, size, r) })
}

// ServeOutput receives an output of an attempt that may still be reported, or a checkpoint that the host was asked for.
func (s *Server) ServeOutput(w http.ResponseWriter, r *http.Request) error {
	number, err := answer.PathNumber(r, "attempt", 64)
	if err != nil {
		return err
	}
	id := task.AttemptID(number)
	digest, _ := task.ParseDigest(r.PathValue("digest")) // put rejects a malformed digest
	asked, mostOfState := s.Asked(protocol.State{Attempt: id, Digest: digest})
	now := s.Node.Now()
	return s.put(w, r, "outputs", s.outputArea(id, digest), func(v *state.State, key task.Key) (most int64, err error) {
		host, h, known := v.HostByKey(key)
		a, ok := v.Attempt(id)
		switch {
		case ok && known && a.Host == host && mayReport(a) && v.Registry.HostBanned(h, now) == nil:
			return s.announceOutput(v, id, a, digest, announcedSize(r))
		case known && asked == host && mostOfState > 0:
			return mostOfState, nil
		case !s.Node.Serving():
			// The leader may be ahead of this node, and only the leader knows which checkpoints were requested.
			refusal := answer.Later(300, "attempt %d is not known here yet", id)
			if known && !ok {
				return 0, behindError{refusal}
			}
			return 0, refusal
		case !known:
			return 0, protocol.Refuse(protocol.CodeUnknownKey, "host %s is not enrolled in this cluster", key)
		}
		return 0, protocol.Refuse(protocol.CodeNotAllowed, "outputs for attempt %d cannot be uploaded by host %s", id, key)
	})
}

// ServeRepair receives a good copy of a blob from an operator. It replaces the copy on every node.
func (s *Server) ServeRepair(w http.ResponseWriter, r *http.Request) error {
	area := r.PathValue("area")
	to := map[string]Store{"blobs": s.Public.Store, "outputs": s.Repairs}[area]
	if to == nil {
		return protocol.Refuse(protocol.CodeNotFound, "unknown storage area %q; expected blobs or outputs", area)
	}
	return s.put(w, r, area, Area{Store: to}, func(v *state.State, key task.Key) (int64, error) {
		if v.Cluster().Role(key) != protocol.RoleAdmin {
			return 0, protocol.Refuse(protocol.CodeNotAllowed, "only an admin may repair stored files; specify an admin's key with --account")
		}
		return storage.MaxBlobSize, nil
	})
}

// mayUpload returns how many bytes a key may upload. It runs inside a view of the state.
type mayUpload func(v *state.State, key task.Key) (most int64, err error)

// upload is a PUT request whose sender has been authenticated and admitted.
type upload struct {
	w    http.ResponseWriter
	r    *http.Request
	to   Area
	file partial.Owner
	most int64 // size limit
	by   untrusted
}

func (u *upload) checkSize(size int64) error {
	if size > u.most {
		return protocol.Refuse(protocol.CodeTooLarge, "blob %s is %d bytes; the limit is %d", u.file.Digest.Short(), size, u.most)
	}
	return nil
}

// put authenticates and stores an upload. It reads the whole body even if the blob is already stored (T3).
func (s *Server) put(w http.ResponseWriter, r *http.Request, area string, to Area, allowed mayUpload) error {
	digest, err := answer.PathDigest(r)
	if err != nil {
		return err
	}
	key, err := task.ParseKey(r.Header.Get(protocol.HeaderKey))
	if err != nil {
		return protocol.Refuse(protocol.CodeBadSignature, "an upload needs the header %s: %v", protocol.HeaderKey, err)
	}
	if !protocol.VerifyUpload(key, s.Cluster, digest, protocol.DecodeSignature(r.Header.Get(protocol.HeaderSignature))) {
		return protocol.Refuse(protocol.CodeBadSignature, "the upload is not signed by key %s", key)
	}
	u := &upload{w: w, r: r, to: to, file: partial.Owner{Area: area, Key: key, Digest: digest}}
	if err := s.admit(u, allowed); err != nil {
		return err
	}
	offset := r.Header.Get(protocol.HeaderOffset)
	if offset != "" && s.Partial != nil {
		return s.resume(u)
	}
	if err := s.checkRoom(u, 0); err != nil {
		return err
	}
	if offset == protocol.OffsetUnknown {
		return resumeAt(w, 0, nil)
	}
	size, body, done, err := s.uploadBody(u)
	if err != nil {
		return err
	}
	defer done()
	if err := u.checkSize(size); err != nil {
		return err
	}
	return finish(w, http.StatusNoContent, s.putWhole(r.Context(), to.Store, u.by, digest, size, body))
}

// checkRoom refuses an upload if a majority cannot store the bytes that have not arrived yet. It must be called before
// the body is read, or the nodes with room would keep a copy of every retry.
func (s *Server) checkRoom(u *upload, arrived int64) error {
	if u.to.CheckRoom == nil {
		return nil
	}
	size := min(announcedSize(u.r), u.most)
	err := u.to.CheckRoom(size - arrived)
	if err != nil {
		s.noteRefusal(u.r, size)
	}
	return err
}

// noteRefusal calls Refused if the request is for an output of an attempt that may still be reported.
func (s *Server) noteRefusal(r *http.Request, size int64) {
	id, err := answer.PathNumber(r, "attempt", 64)
	s.Node.View(func(v *state.State) {
		if a, ok := v.Attempt(task.AttemptID(id)); err == nil && ok && mayReport(a) {
			s.Refused(v.Stage(a.Stage).Job, size)
		}
	})
}

// finish sends an empty response if err is nil, and returns err.
func finish(w http.ResponseWriter, status int, err error) error {
	if err == nil {
		w.WriteHeader(status)
	}
	return err
}

// behindError is a refusal that may no longer apply after the next log entries.
type behindError struct{ error }

// followerLag is how long a follower waits for the entry that allows an upload. The leader answers a host before it
// tells its followers that the entry is committed, so the output of a short task can arrive first. Refusing it would
// have the host send every byte again, to the leader.
const followerLag = 250 * time.Millisecond

// admit sets an upload's size limit and the quota that it counts against, or rejects the upload.
//
// A follower that applied nothing during a whole wait, as when its disk hangs, stops waiting until its state changes
// again. Otherwise it would delay every upload only to refuse it.
func (s *Server) admit(u *upload, allowed mayUpload) (err error) {
	var timeout <-chan time.Time
	initial := s.Node.Changed()
	for changed := initial; ; changed = s.Node.Changed() {
		s.Node.View(func(v *state.State) {
			u.most, err = allowed(v, u.file.Key)
			u.by = s.untrustedOf(v, u.r, u.file.Key)
		})
		behind, ok := err.(behindError)
		if !ok {
			return err
		}
		if s.stalledAt.Load() == changed {
			return behind.error
		}
		if timeout == nil {
			timeout = time.After(followerLag)
		}
		select {
		case <-changed:
		case <-timeout:
			if changed == initial {
				s.stalledAt.Store(changed)
			}
			return behind.error
		}
	}
}

// putWhole stores a blob that arrives in one piece, within the sender's quota.
func (s *Server) putWhole(ctx context.Context, to Store, by untrusted, digest task.Digest, size int64, body io.Reader) error {
	return s.quota.spend(by, size, func() error {
		if size > smallUpload {
			return uploadRefusal(digest, to.Put(ctx, digest, size, begun(body)))
		}
		small, err := storage.ReadSmall(ctx, digest, size, body) // a corrupt blob must not keep the disk busy
		if err == nil {
			err = to.Put(ctx, digest, size, small.Reader())
		}
		return uploadRefusal(digest, err)
	})
}

const smallUpload = 16 << 10 // uploads up to this size are verified before they are stored

// begun waits for the first bytes of a larger upload. A store allocates megabytes for each upload, and slow senders
// must not tie that memory up.
func begun(body io.Reader) io.Reader {
	b := bufio.NewReaderSize(body, smallUpload)
	_, _ = b.Peek(smallUpload) // a later Read returns the error again
	return b
}

// uploadRefusal converts a store's error to a refusal. It returns nil if err is nil.
func uploadRefusal(digest task.Digest, err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, storage.ErrMismatch):
		return protocol.Refuse(protocol.CodeInvalid, "blob %s: %v", digest.Short(), err)
	case errors.Is(err, storage.ErrSource):
		return protocol.Refuse(protocol.CodeMalformed, "the upload of blob %s was incomplete: %v", digest.Short(), err)
	case errors.Is(err, storage.ErrTooLarge):
		return protocol.Refuse(protocol.CodeTooLarge, "blob %s: %v", digest.Short(), err)
	case errors.Is(err, storage.ErrNoSpace):
		return protocol.Refuse(protocol.CodeNoSpace, "the coordinator cannot store blob %s: %v", digest.Short(), err)
	}
	return answer.Later(1000, "blob %s could not be stored: %v", digest.Short(), err)
}

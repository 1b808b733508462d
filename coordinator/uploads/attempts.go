package uploads

import (
	"encoding/binary"
	"net/http"
	"slices"
	"strconv"
	"sync"

	"github.com/sheafgrid/sheaf/coordinator/private"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/task"
)

// announceOutput counts an upload against its attempt, and returns the size limit for all of the attempt's outputs.
func (s *Server) announceOutput(v *state.State, id task.AttemptID, a *state.Attempt, digest task.Digest, size int64) (most int64, err error) {
	st := v.Stage(a.Stage)
	_, spec := v.Job(st.Job)
	most = int64(spec.LimitsOf(st.Level).Output)
	return most, s.attempts.announce(id, digest, size, spec.MaxOutputs(st.Level), most, func(id task.AttemptID) bool {
		a, ok := v.Attempt(id)
		return ok && mayReport(a)
	})
}

// Awaited returns the outputs that this node received for attempts that may still be reported, the files that publishers
// hold here, and the receipts for both, by the first eight bytes of their digests.
func (s *Server) Awaited() map[uint64]bool {
	keys := map[uint64]bool{}
	add := func(digest task.Digest, receipt storage.Small) {
		keys[binary.BigEndian.Uint64(digest[:])] = true
		keys[binary.BigEndian.Uint64(receipt.Digest[:])] = true
	}
	s.Node.View(func(v *state.State) {
		s.attempts.mu.Lock()
		defer s.attempts.mu.Unlock()
		for id, uploaded := range s.attempts.by {
			if a, ok := v.Attempt(id); ok && mayReport(a) {
				for digest := range uploaded.sizes {
					add(digest, private.AttemptReceipt(v, id, digest))
				}
			}
		}
	})
	for key := range s.holds.Range {
		h := key.(*hold)
		s.Node.View(func(v *state.State) {
			for digest := range slices.Chunk(h.digests, len(task.Digest{})) {
				add(task.Digest(digest), private.AccountReceipt(v, h.account, task.Digest(digest)))
			}
		})
	}
	return keys
}

func mayReport(a *state.Attempt) bool {
	return a.State == state.AttemptOpen || a.State == state.AttemptExpired
}

// attemptQuota tracks what each attempt uploads to this node. Without a limit, one attempt could fill every disk for a
// day.
type attemptQuota struct {
	mu sync.Mutex
	by map[task.AttemptID]*announced
}

type announced struct {
	sizes map[task.Digest]int64
	bytes int64
}

const timesOver = 2 // how often an attempt may upload its outputs: a restarted program may write different files

const closedAtOnce = 3 // how many old attempts are checked for eviction whenever one is added

func newAttemptQuota() *attemptQuota { return &attemptQuota{by: map[task.AttemptID]*announced{}} }

// announce records an upload, and rejects it if the attempt has uploaded too much. Repeating an upload is free. open
// reports whether another attempt may still upload.
func (u *attemptQuota) announce(id task.AttemptID, digest task.Digest, size int64, files int, bytes int64, open func(task.AttemptID) bool) error {
	u.mu.Lock()
	defer u.mu.Unlock()
	a := u.by[id]
	if a == nil {
		looked := 0
		for other := range u.by { // in random order
			looked++
			if looked > closedAtOnce {
				break
			}
			if !open(other) {
				delete(u.by, other)
			}
		}
		a = &announced{sizes: map[task.Digest]int64{}}
		u.by[id] = a
	}
	before, again := a.sizes[digest]
	more := max(size-before, 0) // a repetition with a larger size pays the difference
	if !again && len(a.sizes) >= timesOver*files || more > timesOver*bytes-a.bytes {
		return protocol.Refuse(protocol.CodeTooLarge, "attempt %d has uploaded %d outputs totalling %d bytes; its task is limited to %d outputs and %d bytes", id, len(a.sizes), a.bytes, files, bytes)
	}
	a.sizes[digest] = before + more
	a.bytes += more
	return nil
}

// announcedSize returns the size in an upload's headers, or the larger size if there are two.
func announcedSize(r *http.Request) int64 {
	size, err := strconv.ParseInt(r.Header.Get(protocol.HeaderSize), 10, 64)
	if err != nil {
		size = 0 // the upload is rejected later if it needs the header
	}
	return max(size, r.ContentLength, 0)
}

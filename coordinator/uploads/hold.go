package uploads

import (
	"io"
	"net/http"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/answer"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// While a publisher uploads and submits a job, it keeps a request open that lists the job's files. Reclaiming space spares
// those files. If the publisher dies, its request ends, and the files can be reclaimed at once.

const (
	holdFor      = 30 * time.Second // proxies give up after a minute
	holdGap      = 10 * time.Second // for the next request to arrive
	maxHeld      = 32 << 20         // bytes of all holds
	holdOverhead = 32 << 10
)

type hold struct {
	account task.Key
	digests []byte
}

// Hold answers such a request of an account.
func (s *Server) Hold(w http.ResponseWriter, r *http.Request, account task.Key) (err error) {
	if account.IsZero() || r.ContentLength < 0 || r.ContentLength > protocol.MaxHold {
		return protocol.Refuse(protocol.CodeMalformed, "a hold needs a signature and a Content-Length of at most %d", protocol.MaxHold)
	}
	allowed := s.mayPublish()
	s.Node.View(func(v *state.State) { _, err = allowed(v, account) })
	if err != nil {
		return err
	}
	size := r.ContentLength + holdOverhead
	if !s.holdRoom.TryAcquire(size) {
		return answer.Later(1000, "too many files are being held; try another coordinator")
	}
	h, linger := &hold{account: account}, time.Duration(0)
	defer func() {
		time.AfterFunc(linger, func() {
			s.holds.Delete(h)
			s.holdRoom.Release(size)
		})
	}()
	h.digests, err = io.ReadAll(newTimedBody(w, r.Body))
	if err != nil || len(h.digests)%len(task.Digest{}) != 0 {
		return protocol.Refuse(protocol.CodeMalformed, "the body of a hold must be a list of digests")
	}
	s.holds.Store(h, nil)
	if pace.Sleep(r.Context(), holdFor) {
		linger = holdGap
	}
	return finish(w, http.StatusNoContent, nil)
}

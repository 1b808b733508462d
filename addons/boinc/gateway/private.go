package gateway

import (
	"crypto/hmac"
	"fmt"
	"net/http"
	"strconv"

	"github.com/sheafgrid/sheaf/addons/boinc/formats"
	"github.com/sheafgrid/sheaf/coordinator/blobs"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// BOINC clients cannot sign their downloads. So the link to a private job's file has a tag that only coordinators can
// compute. It covers just the bytes that the client's tasks read, and expires with their deadline.

// access says how a client gets a job's files.
type access struct {
	private bool
	until   task.Millis // in service time, so that an outage extends it like a deadline
}

// linkDeadline returns when the links in a reply expire. Several jobs can share a file, so that is the latest deadline.
func (s *Server) linkDeadline(reply *protocol.ExchangeReply) task.Millis {
	var longest uint64
	for i := range reply.Attempts {
		longest = max(longest, reply.Attempts[i].DeadlineMillis)
	}
	return s.serviceTime() + task.Millis(longest)
}

func (s *Server) serviceTime() task.Millis {
	now := s.Node.Now()
	s.Node.View(func(st *state.State) { now = st.ServiceTime(now) })
	return now
}

func (s *Server) store(a access) blobs.Part {
	if a.private {
		return s.Outputs
	}
	return s.Public
}

// link returns the path at which a client downloads a file.
func (s *Server) link(f formats.File, a access) string {
	path := fmt.Sprintf("%s%s/%d/%d", pathBlob, f.Blob, f.Offset, f.Length)
	if a.private {
		path = fmt.Sprintf("%s/%d", path, a.until)
		s.Node.View(func(st *state.State) {
			path = fmt.Sprintf("%s/%x", path, st.Cluster().Tag("sheaf boinc download 1\n", []byte(path)))
		})
	}
	return path
}

// accessOf returns the access that a request for a file has, and reports whether its link is valid.
func (s *Server) accessOf(r *http.Request, f formats.File) (access, bool) {
	if r.PathValue("tag") == "" {
		return access{}, true
	}
	until, err := strconv.ParseInt(r.PathValue("until"), 10, 64)
	a := access{private: true, until: task.Millis(until)}
	return a, err == nil && s.serviceTime() < a.until && hmac.Equal([]byte(r.URL.Path), []byte("/"+s.link(f, a)))
}

package boinc

import (
	"bufio"
	"bytes"
	"crypto/md5"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/internal/boinc"
	"github.com/sheafgrid/sheaf/internal/wire"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// An upload is a report. The coordinator that gets it stores the large outputs on a majority of disks, and has the
// leader carry out an exchange with the rest. Only then does it say yes (R1), so nothing waits anywhere for the
// scheduler request that follows. No answer depends on what others have returned (T3).

// Statuses of a data_server_reply.
const (
	uploadDone    = 0
	uploadLater   = 1
	uploadRefused = -1 // the client gives the job up
)

const (
	maxUploadHead = 8 << 10         // bytes before the file's own
	maxReports    = maxBundle << 19 // bytes of a job's reports, without attached outputs
	dataTag       = "<data>\n"      // the file's bytes follow it
)

// upload is the head of a data_server_request.
type upload struct {
	asksSize     bool
	job, ticket  string
	size, offset float64 // bytes
	md5          string
}

// delivery is what an upload leaves for the leader.
type delivery struct {
	Job     string            `msgpack:"j"`
	Ticket  string            `msgpack:"t"`
	Reports []protocol.Report `msgpack:"r"`
}

// parseUpload reads a request up to the file's bytes, and says how many it took.
func parseUpload(b []byte) (u upload, length int, err error) {
	head, _, hasData := bytes.Cut(b, []byte(dataTag))
	_, body, ok := bytes.Cut(head, []byte("<data_server_request>"))
	if u.asksSize = bytes.Contains(body, []byte("<get_file_size>")); ok && u.asksSize {
		return u, len(b), nil
	}
	if _, body, ok = bytes.Cut(body, []byte("<file_upload>")); !ok || !hasData {
		return u, 0, errors.New("it is neither a file_upload with data nor a get_file_size")
	}
	return u, len(head) + len(dataTag), element{body: body}.children(u.read)
}

func (u *upload) read(e element) (err error) {
	switch string(e.name) {
	case "file_info":
		err = e.children(func(e element) error {
			switch string(e.name) {
			case "name":
				u.job = strings.TrimSuffix(e.trimmed(), resultSuffix)
			case "xml_signature":
				u.ticket = e.trimmed()
			}
			return nil
		})
	case "nbytes":
		u.size, err = e.amount()
	case "offset":
		u.offset, err = e.amount()
	case "md5_cksum":
		u.md5 = e.trimmed()
	}
	return err
}

// serveUpload is BOINC's file_upload_handler.
func (s *Server) serveUpload(w http.ResponseWriter, r *http.Request) {
	body := bufio.NewReaderSize(s.cfg.API.Moving(w, r), maxUploadHead)
	begin, _ := body.Peek(maxUploadHead) // an error comes again when it is read up to there
	u, length, err := parseUpload(begin)
	if err != nil {
		answerUpload(w, protocol.Refuse(protocol.CodeInvalid, "the request cannot be read: %v", err))
		return
	}
	if u.asksSize { // no part of an upload is kept: the next try may reach another coordinator
		x := beginUploadReply(uploadDone)
		x.integer("file_size", 0)
		x.close("data_server_reply")
		x.send(w)
		return
	}
	_, _ = body.Discard(length) // they were peeked at
	d, err := s.receive(r, &u, body, r.ContentLength-int64(length))
	if err != nil {
		answerUpload(w, err)
		return
	}
	s.deliver(w, r, d)
}

// receive reads a result file of so many bytes, and stores its attached outputs.
func (s *Server) receive(r *http.Request, u *upload, body io.Reader, size int64) (*delivery, error) {
	d := &delivery{Job: u.job, Ticket: u.ticket}
	h, most, err := s.uploader(d)
	switch {
	case err != nil:
		return nil, err
	case u.size > float64(most):
		return nil, protocol.Refuse(protocol.CodeTooLarge, "the file has %.0f bytes, and its tasks may leave %d", u.size, most)
	case u.offset != 0:
		return nil, protocol.Refuse(protocol.CodeMalformed, "nothing of the file is here; send it from the beginning")
	case u.size != float64(size):
		return nil, protocol.Refuse(protocol.CodeMalformed, "the file is said to have %.0f bytes, and %d are sent", u.size, size)
	}
	sum, ids := md5.New(), AttemptsOf(d.Job)
	file := io.TeeReader(io.LimitReader(body, size), sum)
	d.Reports, err = boinc.ReadResult(file, func(id task.AttemptID, f task.OutputFile, content io.Reader) error {
		if !slices.Contains(ids, id) {
			return fmt.Errorf("%w: attempt %d is not of this job", boinc.ErrMalformed, id)
		}
		return s.cfg.API.PutOutput(r, h.key, id, f, content)
	})
	if _, broken := io.Copy(io.Discard, file); broken != nil || hex.EncodeToString(sum.Sum(nil)) != u.md5 {
		return nil, protocol.Refuse(protocol.CodeMalformed, "the file did not arrive as its checksum says; send it again")
	}
	if errors.Is(err, boinc.ErrMalformed) {
		return nil, protocol.Refuse(protocol.CodeInvalid, "%v", err)
	}
	return d, err
}

// errUnwanted says that the cluster has none of a job's attempts any more.
var errUnwanted = errors.New("no result is wanted")

// uploader is the host that may deliver a job's results, and how many bytes these may have.
func (s *Server) uploader(d *delivery) (h host, most int64, err error) {
	ids, serving := AttemptsOf(d.Job), s.cfg.Node.Serving()
	var account task.Key
	var limits task.Limits // the same for all of a job's tasks
	s.cfg.Node.View(func(st *state.State) {
		for _, id := range ids {
			if a, ok := st.Attempt(id); ok {
				stage, owner := st.Stage(a.Stage), st.Host(a.Host)
				_, spec := st.Job(stage.Job)
				h, account, limits = host{a.Host, owner.Key}, st.Account(owner.Account).Key, spec.LimitsOf(stage.Level)
				return
			}
		}
	})
	switch {
	case len(ids) == 0, h.id != 0 && !isTicket(d.Ticket, account, h.key):
		return h, 0, protocol.Refuse(protocol.CodeNotAllowed, "this computer was not given that task")
	case h.id == 0 && serving:
		return h, 0, errUnwanted
	case h.id == 0: // the leader may be ahead of this node
		return h, 0, protocol.Refuse(protocol.CodeNoLeader, "this coordinator does not know the task")
	}
	one := boinc.Job{Attempts: []protocol.Attempt{{Task: task.Task{Limits: limits}}}}
	return h, one.ResultBound() * int64(len(ids)), nil
}

// deliver has the leader answer an upload.
func (s *Server) deliver(w http.ResponseWriter, r *http.Request, d *delivery) {
	body := wire.Marshal(d)
	next := r.Clone(r.Context())
	next.URL.Path, next.Body, next.ContentLength = "/"+pathDelivery, io.NopCloser(bytes.NewReader(body)), int64(len(body))
	s.serveDelivery(w, next)
}

// serveDelivery takes the reports of an upload. A host that calls this by itself can do no more than any client can.
func (s *Server) serveDelivery(w http.ResponseWriter, r *http.Request) {
	if err := s.cfg.API.AtLeader(w, r, maxReports, func(body []byte) { answerUpload(w, s.report(r, body)) }); err != nil {
		answerUpload(w, err)
	}
}

// report carries out an exchange that brings a delivery's reports, and changes nothing else.
func (s *Server) report(r *http.Request, body []byte) error {
	var d delivery
	if err := wire.UnmarshalLax(body, &d); err != nil {
		return protocol.Refuse(protocol.CodeInvalid, "the reports cannot be read: %v", err)
	}
	h, _, err := s.uploader(&d)
	if err != nil {
		return err
	}
	done, err := s.turns.take(r.Context(), h.id) // so that it gets no attempt meanwhile, which would not be among the held
	if err != nil {
		return err
	}
	defer done()
	ids := AttemptsOf(d.Job)
	x := protocol.Exchange{Reports: slices.DeleteFunc(d.Reports, func(r protocol.Report) bool { return !slices.Contains(ids, r.Attempt) })}
	s.cfg.Node.View(func(st *state.State) {
		x.Facts = st.Host(h.id).Facts
		st.OpenOf(h.id, func(id task.AttemptID, _ *state.Attempt) {
			if !slices.ContainsFunc(x.Reports, func(r protocol.Report) bool { return r.Attempt == id }) {
				x.Held = append(x.Held, id)
			}
		})
	})
	e := s.envelope(h.key, uploadSession, func(last uint64) uint64 { return last + 1 })
	e.Purpose, e.Payload = protocol.PurposeExchange, wire.Marshal(&x)
	_, err = s.cfg.API.Exchange(r, e)
	return err
}

func beginUploadReply(status int64) *writer {
	x := &writer{}
	x.open("data_server_reply")
	x.integer("status", status)
	return x
}

// answerUpload says how an upload ended. Only what cannot go better another time makes the client give up.
func answerUpload(w http.ResponseWriter, err error) {
	x := beginUploadReply(uploadDone)
	if err != nil && !errors.Is(err, errUnwanted) {
		e := protocol.AsError(err)
		if x = beginUploadReply(uploadLater); e.Code == protocol.CodeInvalid || e.Code == protocol.CodeTooLarge || e.Code == protocol.CodeNotAllowed {
			x = beginUploadReply(uploadRefused)
		}
		x.text("message", e.Text)
	}
	x.close("data_server_reply")
	x.send(w)
}

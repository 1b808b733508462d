package gateway

import (
	"bufio"
	"bytes"
	"cmp"
	"crypto/md5"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/addons/boinc/formats"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/internal/wire"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/storage/partial"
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
	maxUploadHead = 8 << 10                                      // bytes before the file's own
	maxReports    = maxBundle << 19                              // bytes of a job's reports, without attached outputs
	maxUpload     = maxReports + maxBundle*int64(task.MaxOutput) // bytes of any result file
	dataTag       = "<data>\n"                                   // the file's bytes follow it
)

// resumable is the size from which on a file waits on this node's disk until it is whole, in bytes.
const resumable = 1 << 20

// uploadPath has the ticket, since a get_file_size has only a name, and others must not hear how large a result is (T3).
func uploadPath(ticket string) string { return pathUpload + "?ticket=" + ticket }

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

	// These replace Reports for a file of a project's own program.
	Output *state.AddOutput `msgpack:"o,omitempty"`
	Proof  []byte           `msgpack:"p,omitempty"`
}

// parseUpload reads a request up to the file's bytes, and says how many it took.
func parseUpload(b []byte) (u upload, length int, err error) {
	head, _, hasData := bytes.Cut(b, []byte(dataTag))
	_, body, _ := bytes.Cut(head, []byte("<data_server_request>"))
	if _, name, asks := bytes.Cut(body, []byte("<get_file_size>")); asks {
		name, _, _ = bytes.Cut(name, []byte("<"))
		return upload{asksSize: true, job: strings.TrimSuffix(string(name), resultSuffix)}, len(b), nil
	}
	_, body, ok := bytes.Cut(body, []byte("<file_upload>"))
	if !ok || !hasData {
		return u, 0, errors.New("expected a file_upload with data, or a get_file_size")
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
	body := bufio.NewReaderSize(io.LimitReader(s.Uploads.Moving(w, r), maxUploadHead+maxUpload), maxUploadHead)
	begin, _ := body.Peek(maxUploadHead) // an error comes again when it is read up to there
	u, length, err := parseUpload(begin)
	if err != nil {
		answerUpload(w, protocol.Refuse(protocol.CodeInvalid, "the request cannot be read: %v", err))
		return
	}
	_, _ = body.Discard(length) // they were peeked at
	d := &delivery{Job: u.job, Ticket: cmp.Or(u.ticket, r.URL.Query().Get("ticket"))}
	from, err := s.senderOf(d)
	switch {
	case u.asksSize && !errors.Is(err, errUnknownJob):
		// Only this question can be refused before the file is sent. It does not say how large the file is.
		if err := s.Members.Monitor.CheckRoom(resumable); err != nil {
			answerUpload(w, err)
			return
		}
		begun, _ := s.Uploads.Begun(from.file) // 0 without a ticket, or where the disk fails
		answerSize(w, max(0, begun-1))         // a client that hears the whole size takes its file for delivered
		return
	case err == nil:
		err = s.receive(r, &u, from, body, r.ContentLength-int64(length), d)
	}
	_, _ = io.Copy(io.Discard, body) // a client that is cut off while it sends hears no answer, and tries again for months
	if err != nil && !errors.Is(err, errUnknownJob) {
		answerUpload(w, err)
		return
	}
	s.deliver(w, r, d) // of a job that is not known here, the leader says whether it is wanted
}

// receive takes a file of which so many bytes are sent, and completes the delivery.
func (s *Server) receive(r *http.Request, u *upload, from sender, body io.Reader, sent int64, d *delivery) error {
	switch most := from.each * int64(len(from.attempts)); {
	case u.size > float64(most):
		return protocol.Refuse(protocol.CodeTooLarge, "the file is %.0f bytes, but the output limit for its tasks is %d bytes", u.size, most)
	case sent < 0 || u.size-u.offset != float64(sent):
		return protocol.Refuse(protocol.CodeMalformed, "the declared file size is %.0f bytes, but %d were sent starting at offset %.0f; restart the upload from the beginning", u.size, sent, u.offset)
	}
	if err := s.Uploads.Outputs.CheckRoom(int64(u.size)); err != nil {
		return err
	}
	use := func(whole io.Reader) (err error) {
		if from.output != "" {
			return s.storeOutput(r, u, from, whole, d)
		}
		d.Reports, err = s.unpack(r, u, from, whole)
		return err
	}
	if u.size < resumable && u.offset == 0 {
		return use(body)
	}
	return s.Uploads.Continue(r, from.file, int64(u.offset), int64(u.size), body, use)
}

// unpack stores the attached outputs of a whole result file, and returns its reports.
func (s *Server) unpack(r *http.Request, u *upload, from sender, whole io.Reader) ([]protocol.Report, error) {
	sum := md5.New()
	file := io.TeeReader(whole, sum)
	inMemory := &io.LimitedReader{R: file, N: maxReports}
	reports, err := formats.ReadResult(inMemory, func(id task.AttemptID, f task.OutputFile, content io.Reader) error {
		if !slices.Contains(from.attempts, id) {
			return fmt.Errorf("%w: attempt %d does not belong to this job", formats.ErrMalformed, id)
		}
		inMemory.N += min(f.Size, maxUpload) // these bytes only pass through
		_, err := s.Uploads.PutOutput(r, from.host.key, id, f, content)
		return err
	})
	switch _, broken := io.Copy(io.Discard, file); {
	case broken != nil || hex.EncodeToString(sum.Sum(nil)) != u.md5:
		return nil, errChecksum
	case inMemory.N == 0:
		return nil, protocol.Refuse(protocol.CodeTooLarge, "the reports in the file exceed %d bytes", maxReports)
	case errors.Is(err, formats.ErrMalformed):
		return nil, protocol.Refuse(protocol.CodeInvalid, "%v", err)
	}
	return reports, err
}

var (
	errChecksum   = protocol.Refuse(protocol.CodeMalformed, "the uploaded file does not match its checksum; send it again")
	errBehind     = protocol.Refuse(protocol.CodeNoLeader, "this coordinator does not know the task yet")
	errNotGiven   = protocol.Refuse(protocol.CodeNotAllowed, "this computer was not given that task")
	errUnknownJob = errors.New("this node knows none of the job's attempts")
	errUnwanted   = errors.New("the cluster no longer has any of the job's attempts")
)

// sender is the host that was given a job, and what it may deliver.
type sender struct {
	host     host
	attempts []task.AttemptID // that the job's name has
	each     int64            // bytes of the result file, for each of them
	file     partial.Owner    // where its beginning waits; an attempt has one such place, whatever name is sent

	// These are set for a file of a project's own program, where each file has its own place.
	output  string // its name in the result
	version uint32 // see state.AddOutput
}

// senderOf finds who was given a job, and holds the ticket against that.
func (s *Server) senderOf(d *delivery) (sender, error) {
	from := sender{attempts: AttemptsOf(d.Job)}
	var account task.Key
	var spec *task.JobSpec // the same for all of a job's tasks
	var level uint8
	var project string
	s.Node.View(func(st *state.State) {
		for _, id := range from.attempts {
			if a, ok := st.Attempt(id); ok {
				stage, owner := st.Stage(a.Stage), st.Host(a.Host)
				j, of := st.Job(stage.Job)
				from.host, account, spec, level, project = host{a.Host, owner.Key}, st.Account(owner.Account).Key, of, stage.Level, st.Project(j.Project).Name
				from.file = partial.Owner{Area: "boinc", Key: owner.Key, Digest: task.Sum(fmt.Append(nil, uint64(id))), Size: maxUpload}
				return
			}
		}
	})
	switch {
	case len(from.attempts) > 0 && from.host.id == 0:
		return sender{}, errUnknownJob
	case from.host.id == 0 || !s.isTicket(d.Ticket, account, from.host.key):
		return sender{}, errNotGiven
	case spec.BOINCOf(level) == nil:
		one := formats.Job{Attempts: []protocol.Attempt{{Task: task.Task{Limits: spec.LimitsOf(level)}}}}
		from.each = one.ResultBound()
		return from, nil
	}
	_, version, k := parseName(d.Job)
	files := spec.Setup.Space().ResultFiles()
	if len(from.attempts) != 1 || k >= len(files) {
		return sender{}, errNotGiven
	}
	from.each, from.output, from.file.Digest = int64(spec.Limits.Output), task.OutputDir+files[k], task.Sum(append(from.file.Digest[:], byte(k)))
	from.version = exactVersion(s.publishedApplication().FindApp(project, spec.BOINC.Name), version)
	return from, nil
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
	if err := s.Requests.AtLeader(w, r, maxReports, func(body []byte) { answerUpload(w, s.report(r, body)) }); err != nil {
		answerUpload(w, err)
	}
}

// report carries out an exchange that brings a delivery's reports, and changes nothing else.
func (s *Server) report(r *http.Request, body []byte) error {
	var d delivery
	if err := wire.UnmarshalLax(body, &d); err != nil {
		return protocol.Refuse(protocol.CodeInvalid, "the reports cannot be read: %v", err)
	}
	from, err := s.senderOf(&d)
	switch {
	case errors.Is(err, errUnknownJob): // a node that leads no more may have missed the job (R1)
		return cmp.Or(s.Node.Verify(r.Context()), errUnwanted)
	case from.output != "":
		return s.recordOutput(r, from, &d)
	case len(d.Reports) == 0:
		return errBehind
	case err != nil:
		return err
	}
	h, ids := from.host, from.attempts
	done, err := s.turns.take(r.Context(), h.id) // so that it gets no attempt meanwhile, which would not be among the held
	if err != nil {
		return err
	}
	defer done()
	x := protocol.Exchange{Reports: slices.DeleteFunc(d.Reports, func(r protocol.Report) bool { return !slices.Contains(ids, r.Attempt) })}
	s.Node.View(func(st *state.State) {
		x.Facts = st.Host(h.id).Facts
		st.OpenOf(h.id, func(id task.AttemptID, _ *state.Attempt) {
			if !slices.ContainsFunc(x.Reports, func(r protocol.Report) bool { return r.Attempt == id }) {
				x.Held = append(x.Held, id)
			}
		})
	})
	e := s.envelope(h.key, uploadSession, func(last uint64) uint64 { return last + 1 })
	e.Purpose, e.Payload = protocol.PurposeExchange, wire.Marshal(&x)
	_, err = s.Requests.Exchange(r, e)
	return err
}

// answerSize says how many bytes of a file are here. A client that hears its file's size, or more, sends no more of it.
func answerSize(w http.ResponseWriter, size int64) {
	x := new(writer)
	x.open("data_server_reply")
	x.integer("status", uploadDone)
	x.integer("file_size", size)
	x.close("data_server_reply")
	x.send(w)
}

// answerUpload says how an upload ended. Only what cannot go better another time makes the client give up.
func answerUpload(w http.ResponseWriter, err error) {
	if err == nil || errors.Is(err, errUnwanted) {
		answerSize(w, maxUpload)
		return
	}
	e, status := protocol.AsError(err), int64(uploadLater)
	if e.Code == protocol.CodeInvalid || e.Code == protocol.CodeTooLarge || e.Code == protocol.CodeNotAllowed {
		status = uploadRefused
	}
	x := new(writer)
	x.open("data_server_reply")
	x.integer("status", status)
	x.text("message", e.Text)
	x.close("data_server_reply")
	x.send(w)
}

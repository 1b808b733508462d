package gateway

import (
	"bytes"
	"crypto/hmac"
	"crypto/md5"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"net/http"
	"slices"

	"github.com/sheafgrid/sheaf/addons/boinc/formats"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/internal/integrity/hashing"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// A project's own program uploads plain files. Each is stored on a majority and recorded in the log before it is
// acknowledged (R1). They become a result when the client reports that the job has ended well.

// storeOutput stores one whole file, and adds it to a delivery if its attempt may still be reported.
func (s *Server) storeOutput(r *http.Request, u *upload, from sender, whole io.Reader, d *delivery) error {
	file, onDisk := whole.(io.ReadSeeker)
	if !onDisk {
		b := make([]byte, int(u.size))
		if _, err := io.ReadFull(whole, b); err != nil {
			return errChecksum
		}
		file = bytes.NewReader(b)
	}
	sum, old := hashing.New(), md5.New()
	if _, err := io.Copy(io.MultiWriter(sum, old), file); err != nil || hex.EncodeToString(old.Sum(nil)) != u.md5 {
		return errChecksum
	}
	if _, err := file.Seek(0, io.SeekStart); err != nil {
		return err
	}
	c := &state.AddOutput{Attempt: from.attempts[0], File: task.OutputFile{Name: from.output, Size: sum.Size, Digest: sum.Digest()}, Version: from.version}
	stored, err := s.Uploads.PutOutput(r, from.host.key, c.Attempt, c.File, file)
	if stored {
		d.Output, d.Proof = c, s.proof(c)
	}
	return err
}

// proof shows the leader that a coordinator has received a file. Otherwise a host could name files that it never sent.
func (s *Server) proof(c *state.AddOutput) []byte {
	var secret []byte
	s.Node.View(func(st *state.State) { secret = st.Cluster().Secret })
	mac := hmac.New(sha256.New, secret)
	fmt.Fprintf(mac, "sheaf boinc output 1\n%d %d %d %x %s", uint64(c.Attempt), c.Version, c.File.Size, c.File.Digest[:], c.File.Name)
	return mac.Sum(nil)
}

// recordOutput has the leader record a delivery's file.
func (s *Server) recordOutput(r *http.Request, from sender, d *delivery) error {
	var open bool
	s.Node.View(func(st *state.State) { open = mayReport(st, from.host.id, from.attempts[0]) })
	switch {
	case !open: // unless this node no longer leads
		return s.Node.Verify(r.Context())
	case d.Output == nil || !hmac.Equal(d.Proof, s.proof(d.Output)):
		return errBehind
	}
	_, err := s.commit(r.Context(), d.Output)
	return err
}

// exactVersion returns id if it belongs to a version whose results must be equal, and otherwise 0.
func exactVersion(app *formats.App, id uint32) uint32 {
	if app != nil && slices.ContainsFunc(app.Versions, func(v formats.AppVersion) bool { return !v.Inexact && v.ID() == id }) {
		return id
	}
	return 0
}

// appReport reports a job of a project's own program. A restore from a backup loses the files that came after it.
func (f *finished) appReport(st *state.State, id task.AttemptID) protocol.Report {
	const filesUploaded = 5 // a state of BOINC's
	if f.exit != 0 || f.state != filesUploaded || f.files != len(st.Work.Uploaded(id)) {
		r := f.failure(id)
		if r.Failure != protocol.FailureAbandoned {
			r.Log = task.Log{Stderr: fmt.Sprintf("%s\nThe BOINC job exited with status %d.\n", f.stderr, f.exit)}.Clean()
		}
		return r
	}
	return protocol.Report{Attempt: id, Uploaded: true}
}

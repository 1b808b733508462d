package httpapi

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/storage/parts"
	"github.com/sheafgrid/sheaf/task"
)

func (s *Server) serveBlob(w http.ResponseWriter, r *http.Request) error {
	digest, err := digestInPath(r)
	if err != nil {
		return err
	}
	b, err := s.cfg.Public.Open(r.Context(), digest)
	if err == nil && s.sendDirect(w, r, b, digest) {
		return b.Close()
	}
	w.Header().Set("Cache-Control", "public, max-age=31536000, immutable")
	return s.sendBlob(w, r, "blob", digest, b, err)
}

// servePart returns the handler for parts of public blobs, which is how volunteers download.
func (s *Server) servePart() func(http.ResponseWriter, *http.Request) error {
	sender := parts.NewSender()
	return func(w http.ResponseWriter, r *http.Request) error {
		q, err := parts.Parse(r)
		if err != nil {
			return err
		}
		b, err := s.cfg.Public.Open(r.Context(), q.Blob)
		if errors.Is(err, storage.ErrNoSpace) { // nginx asks the next coordinator after a 429, but never after a 507
			return later(5000, "%v", readRefusal("blob", q.Blob, err))
		}
		if err != nil {
			return readRefusal("blob", q.Blob, err)
		}
		defer b.Close()
		if s.sendDirect(w, r, b, q.Blob) {
			return nil
		}
		if err := sender.Send(w, q, b); err != nil {
			return readRefusal("blob", q.Blob, err)
		}
		return nil
	}
}

// sendBlob sends a blob that was opened, or says why it could not be. Strangers wrote it, so browsers must never show
// it.
func (s *Server) sendBlob(w http.ResponseWriter, r *http.Request, what string, digest task.Digest, b storage.Blob, err error) error {
	if err != nil {
		w.Header().Del("Cache-Control")
		return readRefusal(what, digest, err)
	}
	defer b.Close()
	w.Header().Set("Content-Type", "application/octet-stream")
	w.Header().Set("Content-Disposition", "attachment")
	w.Header().Set("ETag", `"`+digest.String()+`"`)
	http.ServeContent(w, r, "", time.Time{}, io.NewSectionReader(b, 0, b.Size()))
	return nil
}

// readRefusal tells a reader about a blob that could not be read.
func readRefusal(what string, digest task.Digest, err error) error {
	switch {
	case errors.Is(err, storage.ErrNoSpace):
		return protocol.Refuse(protocol.CodeNoSpace, "%s %s is at another coordinator, and this one has no room to fetch it; ask another one", what, digest)
	case errors.Is(err, storage.ErrUnavailable):
		return later(2000, "%s %s cannot be reached at the moment: %v", what, digest.Short(), err)
	case errors.Is(err, storage.ErrNotFound):
		return protocol.Refuse(protocol.CodeNotFound, "there is no %s %s here", what, digest)
	}
	return fmt.Errorf("%s %s: %w", what, digest, err)
}

// blobRefusal tells a publisher about a blob that his request names, and that could not be read.
func blobRefusal(what string, digest task.Digest, err error) error {
	switch {
	case errors.Is(err, storage.ErrNoSpace):
		return protocol.Refuse(protocol.CodeNoSpace, "%s %s: the coordinator has no room to fetch it from another one; free some of its disk (%v)", what, digest.Short(), err)
	case errors.Is(err, storage.ErrNotFound):
		return protocol.Refuse(protocol.CodeMissingBlob, "%s %s was not uploaded; upload it and send the request again", what, digest.Short())
	case errors.Is(err, storage.ErrTooLarge):
		return protocol.Refuse(protocol.CodeTooLarge, "%s %s: %v", what, digest.Short(), err)
	}
	return readRefusal(what, digest, err)
}

// keep makes a majority keep blobs until the entry that refers to them is logged.
func (s *Server) keep(ctx context.Context, digests ...task.Digest) error {
	err := s.cfg.Public.Keep(ctx, digests...)
	switch {
	case err == nil:
		return nil
	case errors.Is(err, storage.ErrNotFound):
		return protocol.Refuse(protocol.CodeMissingBlob, "not all that the request names is here: %v; upload it and send the request again", err)
	case errors.Is(err, storage.ErrNoSpace):
		return protocol.Refuse(protocol.CodeNoSpace, "the coordinators have no room for what the request names (%v)", err)
	}
	return later(1000, "what the request names could not be kept: %v", err)
}

// Direct is a store that clients read and write themselves, by signed URLs. Uploads are verified before they count.
type Direct interface {
	DownloadURL(ctx context.Context, digest task.Digest) (string, error)
	UploadURL(ctx context.Context, id string) (string, error)
	Accept(ctx context.Context, id string, digest task.Digest, size int64) error
	MaxDirect() int64
}

const minDirect = 1 << 20 // the size from which on a second connection is worth while

// sendDirect redirects a client that can follow to a public blob, and reports whether it did.
func (s *Server) sendDirect(w http.ResponseWriter, r *http.Request, b storage.Blob, digest task.Digest) bool {
	if s.cfg.DirectPublic == nil || r.Header.Get(protocol.HeaderDirect) != protocol.DirectWanted || b.Size() < minDirect {
		return false
	}
	url, err := s.cfg.DirectPublic.DownloadURL(r.Context(), digest)
	if err != nil {
		return false // it is sent from here
	}
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("Location", url)
	w.WriteHeader(http.StatusTemporaryRedirect)
	return true
}

// serveSnapshot sends the whole state, for backups. It holds the cluster's secret and results that are not released.
func (s *Server) serveSnapshot(w http.ResponseWriter, r *http.Request) error {
	if err := s.operatorOnly(r, protocol.RoleAdmin); err != nil {
		return err
	}
	select {
	case s.backups <- struct{}{}:
		defer func() { <-s.backups }()
	default:
		return later(5000, "other backups are reading the state; try again when they have")
	}
	index, frozen := s.cfg.Node.Freeze()
	defer frozen.Release()
	w.Header().Set("Content-Type", "application/octet-stream")
	out := &movingAnswer{w: w, c: http.NewResponseController(w)}
	_, err := out.Write(binary.BigEndian.AppendUint64(nil, index))
	if err == nil {
		_, err = frozen.Write(out)
	}
	if err != nil {
		panic(http.ErrAbortHandler) // the reader must not take a part for the whole
	}
	return nil
}

// movingAnswer is an answer that may take its time, but not stand still.
type movingAnswer struct {
	w io.Writer
	c *http.ResponseController
}

func (a *movingAnswer) Write(p []byte) (int, error) {
	_ = a.c.SetWriteDeadline(time.Now().Add(stallTimeout)) // see readBody
	return a.w.Write(p)
}

func (s *Server) operatorArea(r *http.Request) (Store, error) {
	if err := s.operatorOnly(r, protocol.RoleAdmin); err != nil {
		return nil, err
	}
	switch r.PathValue("area") {
	case "blobs":
		return s.cfg.Public, nil
	case "outputs":
		return s.cfg.Outputs, nil
	}
	return nil, protocol.Refuse(protocol.CodeNotFound, "there are no blobs called %q; there are blobs and outputs", r.PathValue("area"))
}

const batchBytes = 8 << 20 // from how many bytes on a batch of blobs takes no more

func (s *Server) serveOperatorBlob(w http.ResponseWriter, r *http.Request) error {
	store, err := s.operatorArea(r)
	if err != nil {
		return err
	}
	digest, err := digestInPath(r)
	if err != nil {
		return err
	}
	b, err := store.Open(r.Context(), digest)
	return s.sendBlob(w, r, "blob", digest, b, err)
}

// serveOperatorBatch sends as many small blobs as fit, without those that are not found. The reader asks for these one
// by one.
func (s *Server) serveOperatorBatch(w http.ResponseWriter, r *http.Request) error {
	store, err := s.operatorArea(r)
	if err != nil {
		return err
	}
	list, release, err := s.readBody(w, r, int64(protocol.MaxAsk))
	defer release()
	if err != nil {
		return err
	}
	if task.Sum(list).String() != r.PathValue("sum") {
		return protocol.Refuse(protocol.CodeMalformed, "the list of blobs is not the one that the path names")
	}
	asked, err := protocol.DecodeAsked(list)
	if err != nil {
		return protocol.Refuse(protocol.CodeMalformed, "%v", err)
	}
	w.Header().Set("Content-Type", "application/octet-stream")
	out := &movingAnswer{w: w, c: http.NewResponseController(w)}
	left := batchBytes
	for i := 0; i < len(asked) && left > 0; i++ {
		b, err := s.readAsked(r.Context(), store, asked[i])
		if err != nil {
			if !errors.Is(err, storage.ErrNotFound) && !errors.Is(err, storage.ErrTooLarge) && r.Context().Err() == nil {
				s.cfg.Logger.Warn("a blob for a backup cannot be read", "blob", asked[i].Blob, "error", err)
			}
			continue
		}
		if err := protocol.WriteBatchBlob(out, i, b); err != nil {
			panic(http.ErrAbortHandler)
		}
		left -= len(b) + 8
	}
	if err := protocol.EndBatch(out); err != nil {
		panic(http.ErrAbortHandler)
	}
	return nil
}

func (s *Server) readAsked(ctx context.Context, store Store, a protocol.Asked) ([]byte, error) {
	if a.Stage != 0 {
		return s.cfg.Archive.ReadOutput(ctx, a.Stage, a.Index, a.Blob, storage.MaxSmallSize)
	}
	return store.ReadAll(ctx, a.Blob, storage.MaxSmallSize)
}

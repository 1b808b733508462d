// Package answer holds the helpers that a coordinator's HTTP handlers share: parsing paths, sending bytes, and turning
// errors into refusals.
package answer

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/task"
)

const StallTimeout = 30 * time.Second // how long an upload or a streamed response may make no progress

// Handler serves a request. It may return an error only if it has written nothing; the caller then sends the refusal.
type Handler func(http.ResponseWriter, *http.Request) error

// Always adapts a handler that always writes its own response.
func Always(serve http.HandlerFunc) Handler {
	return func(w http.ResponseWriter, r *http.Request) error {
		serve(w, r)
		return nil
	}
}

// Routes maps patterns of http.ServeMux to their handlers.
type Routes map[string]Handler

// Refuser converts an error to the refusal that a client receives, and counts it for the metrics.
type Refuser func(error) *protocol.Error

// Later returns a refusal that asks the client to retry after the given number of milliseconds.
func Later(millis uint32, format string, args ...any) *protocol.Error {
	return &protocol.Error{Code: protocol.CodeOverloaded, Text: fmt.Sprintf(format, args...), RetryMillis: millis}
}

// Unreadable returns the refusal for a blob that could not be read, or nil if err is nil.
func Unreadable(what string, digest task.Digest, err error) error {
	switch {
	case err == nil, protocol.HasCode(err, protocol.CodeDamaged):
		return err
	case errors.Is(err, storage.ErrNoSpace):
		return protocol.Refuse(protocol.CodeNoSpace, "%s %s is stored on another coordinator, and this one has no disk space to fetch it; try another coordinator", what, digest)
	case errors.Is(err, storage.ErrUnavailable):
		return Later(2000, "%s %s is temporarily unavailable: %v", what, digest.Short(), err)
	case errors.Is(err, storage.ErrNotFound):
		return protocol.Refuse(protocol.CodeNotFound, "there is no %s %s here", what, digest)
	}
	return fmt.Errorf("%s %s: %w", what, digest, err)
}

// SessionCookie is part of the name of the cookie of a browser that has signed in.
const SessionCookie = "sheaf-session-"

// Personal reports whether a request claims to come from an account, so that caches must not store the response.
func Personal(r *http.Request) bool {
	return r.Header.Get(protocol.HeaderKey) != "" || strings.Contains(r.Header.Get("Cookie"), SessionCookie)
}

// Query returns a query parameter. Unlike Request.FormValue, it never reads the body, which has no size limit here.
func Query(r *http.Request, name string) string { return r.URL.Query().Get(name) }

// PathNumber parses the named path parameter as an unsigned integer of the given width.
func PathNumber(r *http.Request, name string, bits int) (uint64, error) {
	n, err := strconv.ParseUint(r.PathValue(name), 10, bits)
	if err != nil {
		return 0, protocol.Refuse(protocol.CodeMalformed, "%s: expected a number, got %q", name, r.PathValue(name))
	}
	return n, nil
}

// PathDigest parses the path parameter "digest".
func PathDigest(r *http.Request) (task.Digest, error) {
	d, err := task.ParseDigest(r.PathValue("digest"))
	if err != nil {
		return d, protocol.Refuse(protocol.CodeMalformed, "%v", err)
	}
	return d, nil
}

// Content types that several handlers send.
const (
	Binary = "application/octet-stream"
	Text   = "text/plain; charset=utf-8"
)

// Immutable is the Cache-Control header for content that never changes.
const Immutable = "public, max-age=31536000, immutable"

// Send writes a response that is complete in memory. An empty cacheControl omits that header.
func Send(w http.ResponseWriter, status int, contentType, cacheControl string, body []byte) {
	w.Header().Set("Content-Type", contentType)
	if cacheControl != "" {
		w.Header().Set("Cache-Control", cacheControl)
	}
	w.WriteHeader(status)
	_, _ = w.Write(body) // a client that has disconnected will retry
}

// SendJSON writes a value as JSON, without headers for caches.
func SendJSON(w http.ResponseWriter, status int, v any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(v) // see Send
}

// SendFrame writes an encoded protocol.Reply.
func SendFrame(w http.ResponseWriter, status int, frame []byte) {
	w.Header().Set("Content-Length", strconv.Itoa(len(frame)))
	Send(w, status, protocol.ContentType, "", frame)
}

// SendFile writes a file, or the requested range of it, as an attachment that browsers never display.
func SendFile(w http.ResponseWriter, r *http.Request, file io.ReadSeeker) {
	w.Header().Set("Content-Type", Binary)
	w.Header().Set("Content-Disposition", "attachment")
	http.ServeContent(w, r, "", time.Time{}, file)
}

// Stream returns a writer for a response that may be slow, but must not stall.
func Stream(w http.ResponseWriter) io.Writer { return stream{w} }

type stream struct{ w http.ResponseWriter }

func (s stream) Write(p []byte) (int, error) {
	_ = http.NewResponseController(s.w).SetWriteDeadline(time.Now().Add(StallTimeout)) // connections in tests have no deadlines
	return s.w.Write(p)
}

// SendBlob sends a blob as an attachment, since its content is untrusted. If opening it failed, it returns the refusal.
func SendBlob(w http.ResponseWriter, r *http.Request, what string, digest task.Digest, b storage.Blob, err error) error {
	if err == nil {
		defer b.Close()
		err = probe(r, b)
	}
	if err != nil {
		w.Header().Del("Cache-Control")
		return Unreadable(what, digest, err)
	}
	w.Header().Set("ETag", `"`+digest.String()+`"`)
	SendFile(w, r, io.NewSectionReader(b, 0, b.Size()))
	return nil
}

// probe reads the first bytes that a request asks for. Damage further on can only break the response off, but the client
// then resumes there, and is told the reason.
func probe(r *http.Request, b storage.Blob) error {
	var from int64
	_, _ = fmt.Sscanf(r.Header.Get("Range"), "bytes=%d-", &from) // SendFile validates the header
	if from < 0 || from >= b.Size() || r.Method == http.MethodHead {
		return nil
	}
	const ahead = 32 << 10 // a proxy may have dropped the last bytes before the damage
	_, err := io.Copy(io.Discard, io.NewSectionReader(b, from, min(ahead, b.Size()-from)))
	return err
}

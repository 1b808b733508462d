package remote

import (
	"bytes"
	"cmp"
	"context"
	"crypto/ed25519"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"strings"

	"github.com/sheafgrid/sheaf/internal/pace/stall"
	"github.com/sheafgrid/sheaf/internal/remote/http"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/protocol"
)

const maxJSON = 64 << 20 // bounds what GetJSON reads: a page of results lists their files

// GetJSON reads the JSON at a path. A key signs the request, for what only its holder may see.
func (r *Remote) GetJSON(ctx context.Context, path string, into any, key ed25519.PrivateKey) error {
	return r.readJSON(ctx, path, into, key, maxJSON)
}

// GetSignedJSON is GetSmallJSON for a request that is signed, unless key is nil.
func (r *Remote) GetSignedJSON(ctx context.Context, path string, into any, key ed25519.PrivateKey) error {
	return r.readJSON(ctx, path, into, key, 1<<20)
}

// GetSmallJSON is GetJSON of at most 1 MiB, since decoded JSON may need thirty times as much memory.
func (r *Remote) GetSmallJSON(ctx context.Context, path string, into any) error {
	return r.GetSignedJSON(ctx, path, into, nil)
}

func (r *Remote) readJSON(ctx context.Context, path string, into any, key ed25519.PrivateKey, limit int64) error {
	return r.try(ctx, func(ctx context.Context, at protocol.Address) error {
		ctx, cancel := context.WithTimeout(ctx, requestTimeout)
		defer cancel()
		return r.getJSON(ctx, at, path, key, limit, into)
	})
}

// GetJSONAt is GetJSON of one coordinator, asked once: for what each says of itself.
func (r *Remote) GetJSONAt(ctx context.Context, address, path string, into any) error {
	return r.GetSignedJSONAt(ctx, address, path, into, nil)
}

// GetSignedJSONAt is GetJSONAt with a signature.
func (r *Remote) GetSignedJSONAt(ctx context.Context, address, path string, into any, key ed25519.PrivateKey) error {
	at, err := protocol.ParseAddress(address)
	if err != nil {
		return err
	}
	return r.getJSON(ctx, at, path, key, protocol.MaxReply, into)
}

// Read reads the bytes at a path, which may have a query: at most limit, and one more where there are more.
func (r *Remote) Read(ctx context.Context, path string, limit int64) (b []byte, err error) {
	return r.exchange(ctx, http.MethodGet, path, nil, limit, nil)
}

// Stream opens what is at a path until ctx ends; the caller closes it. What breaks off is not taken up again.
func (r *Remote) Stream(ctx context.Context, path string, key ed25519.PrivateKey) (body io.ReadCloser, err error) {
	err = r.try(ctx, func(ctx context.Context, at protocol.Address) error {
		resp, err := r.ask(ctx, at, http.MethodGet, path, nil, nil, key, http.StatusOK)
		if err == nil {
			body = resp.Body
		}
		return err
	})
	return body, err
}

// Post asks a question that does not fit into a path, and returns the answer, of at most limit bytes. The key signs the
// path alone, so the path must name the body.
func (r *Remote) Post(ctx context.Context, path string, body []byte, limit int64, key ed25519.PrivateKey) ([]byte, error) {
	return r.exchange(ctx, http.MethodPost, path, body, limit, key)
}

func (r *Remote) exchange(ctx context.Context, method, path string, body []byte, limit int64, key ed25519.PrivateKey) (b []byte, err error) {
	err = r.try(ctx, func(ctx context.Context, at protocol.Address) error {
		ctx, dog, stop := stall.Watch(ctx, stallTimeout)
		defer stop()
		resp, err := r.ask(ctx, at, method, path, body, nil, key, http.StatusOK)
		if err != nil {
			return err
		}
		defer drain(resp.Body)
		b, err = io.ReadAll(io.LimitReader(dog.Reader(resp.Body), limit+1))
		switch {
		case err != nil:
			return unreachable(at.Base, err)
		case method == http.MethodPost && int64(len(b)) > limit:
			return malformed(at.Base, "the body has more than %d bytes", limit)
		}
		return nil
	})
	return b, err
}

// Open opens what is at a path from an offset on, to be read as it comes, and says how many bytes are left; the caller
// closes it. ctx must live as long as it is read. What breaks off can be opened again where it did.
func (r *Remote) Open(ctx context.Context, path string, offset int64, key ed25519.PrivateKey) (left int64, body io.ReadCloser, err error) {
	header, want := http.Header{"Accept-Encoding": {"identity"}}, http.StatusOK
	if offset > 0 {
		header.Set("Range", fmt.Sprintf("bytes=%d-", offset))
		want = http.StatusPartialContent
	}
	err = r.try(ctx, func(ctx context.Context, at protocol.Address) error {
		resp, err := r.ask(ctx, at, http.MethodGet, path, nil, header, key, want)
		if err != nil {
			return err
		}
		if resp.ContentLength < 0 {
			defer drain(resp.Body)
			return refusal(at.Base, resp)
		}
		left, body = resp.ContentLength, resp.Body
		return nil
	})
	return left, body, err
}

// ask sends a request to one coordinator and returns its answer, whose body must be closed. A key signs the path
// without its query. Another status than want, where that is not 0, is an error.
func (r *Remote) ask(ctx context.Context, at protocol.Address, method, path string, body []byte, header http.Header, key ed25519.PrivateKey, want int) (*http.Response, error) {
	req, err := http.NewRequestWithContext(ctx, method, at.Base+path, bytes.NewReader(body))
	if err != nil {
		return nil, &ownError{fmt.Errorf("path %q: %w", clip(path), err)}
	}
	maps.Copy(req.Header, header)
	plain, _, _ := strings.Cut(path, "?")
	if key != nil {
		if err := r.sign(ctx, req.Header, plain, key); err != nil {
			return nil, err
		}
	}
	send := func(req *http.Request) (*http.Response, error) { return r.roundTrip(at, req) }
	var resp *http.Response
	if key == nil && method == http.MethodGet {
		resp, err = r.read(req, plain, send)
	} else {
		resp, err = send(req)
	}
	if err == nil && want != 0 && resp.StatusCode != want {
		defer drain(resp.Body)
		return nil, refusal(at.Base, resp)
	}
	return resp, err
}

func (r *Remote) getJSON(ctx context.Context, at protocol.Address, path string, key ed25519.PrivateKey, limit int64, into any) error {
	resp, err := r.ask(ctx, at, http.MethodGet, path, nil, nil, key, http.StatusOK)
	if err != nil {
		return err
	}
	defer drain(resp.Body)
	b, err := readAll(at.Base, resp, limit)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(b, into); err != nil {
		if !isJSON(resp) {
			return foreign(at.Base, resp)
		}
		return malformed(at.Base, "%w", err)
	}
	return nil
}

// drain reads what little may be left of a body, so that its connection can be used again, and closes it.
func drain(body io.ReadCloser) {
	_, _ = io.CopyN(io.Discard, body, 4<<10)
	_ = body.Close()
}

const maxRefusal = 64 << 10 // bounds the body of a refusal, in bytes

// roundTrip sends one HTTP request. An error is about the connection. The body of the answer must be closed.
func (r *Remote) roundTrip(at protocol.Address, req *http.Request) (*http.Response, error) {
	ctx, stop := r.monitor(req.Context(), at)
	resp, err := r.lines.client(at).Do(req.WithContext(ctx))
	if err != nil {
		err = cmp.Or(context.Cause(ctx), err) // the cause says more than "context canceled"
		stop()
		var own *ownError
		if errors.As(err, &own) {
			return nil, own
		}
		return nil, unreachable(at.Base, err)
	}
	resp.Body = &monitored{resp.Body, ctx, stop}
	return resp, nil
}

func readAll(base string, resp *http.Response, limit int64) ([]byte, error) {
	if resp.ContentLength > limit {
		return nil, malformed(base, "%d bytes, but the limit is %d", resp.ContentLength, limit)
	}
	return readAllFrom(base, resp.Body, limit)
}

func readAllFrom(base string, r io.Reader, limit int64) ([]byte, error) {
	b, err := io.ReadAll(io.LimitReader(r, limit+1))
	switch {
	case err != nil:
		return nil, unreachable(base, err)
	case int64(len(b)) > limit:
		return nil, malformed(base, "the body has more than %d bytes", limit)
	}
	return b, nil
}

func refusal(base string, resp *http.Response) error {
	b, err := readAll(base, resp, maxRefusal)
	if err != nil {
		return err
	}
	switch {
	case mediaType(resp) == protocol.ContentType:
		if reply, err := protocol.DecodeReply(b); err == nil && reply.Error != nil {
			return known(reply.Error)
		}
	case isJSON(resp):
		var e protocol.Error
		switch err := json.Unmarshal(b, &e); {
		case err != nil || e.Text == "":
		case e.Code != protocol.CodeOK:
			return known(&e)
		case resp.StatusCode == http.StatusServiceUnavailable:
			starting := &NotYetError{text: base + ": " + clip(quantity.Printable(e.Text))}
			_ = json.Unmarshal(b, starting) // the text is enough
			return starting
		}
	}
	switch resp.StatusCode {
	case http.StatusProxyAuthRequired:
		return refusedByProxy(base, "that is configured", resp.StatusCode, resp.Status)
	case http.StatusRequestEntityTooLarge:
		size := "this request"
		if resp.Request != nil && resp.Request.ContentLength > 0 {
			size = fmt.Sprintf("a request of %d bytes", resp.Request.ContentLength)
		}
		return &blocked{fmt.Sprintf("a proxy in front of %s rejected %s as too large (%s); the proxy's administrator must raise the limit (client_max_body_size in nginx)", base, size, resp.Status), errTooWide}
	}
	if strings.Contains(string(b), saysHTTPS) {
		return fmt.Errorf("%s %w over plain HTTP: it uses HTTPS; use the https:// address that it prints at startup", base, ErrNotCoordinator)
	}
	if mediaType(resp) == "text/plain" && resp.StatusCode < 500 && len(b) > 0 {
		return fmt.Errorf("%s %w for clients (%s: %s); check the address and its port", base, ErrNotCoordinator, resp.Status, clip(quantity.Printable(strings.TrimSpace(string(b)))))
	}
	return foreign(base, resp)
}

const saysHTTPS = "HTTP request to an HTTPS server" // what Go's server tells who speaks plain HTTP with it by mistake

func mediaType(resp *http.Response) string {
	kind, _, _ := strings.Cut(resp.Header.Get("Content-Type"), ";")
	return strings.ToLower(strings.TrimSpace(kind))
}

func isJSON(resp *http.Response) bool { return mediaType(resp) == "application/json" }

// known makes a refusal safe to act upon and to show. An unknown code is a fault of the coordinator.
func known(e *protocol.Error) *protocol.Error {
	if e.Code > protocol.CodeChecking || e.Code == protocol.CodeOK {
		e.Code = protocol.CodeInternal
	}
	e.Text = clip(quantity.Printable(e.Text))
	return e
}

func foreign(base string, resp *http.Response) error {
	kind := cmp.Or(resp.Header.Get("Content-Type"), "no content type")
	switch {
	case resp.StatusCode == http.StatusTooManyRequests || resp.StatusCode >= 500:
		return fmt.Errorf("%w at %s (%s); a proxy in front of it responded instead", ErrUnreachable, base, resp.Status)
	case resp.StatusCode >= 300 && resp.StatusCode < 400:
		return fmt.Errorf("%s %w: it redirects to %q; use the coordinator's own address", base, ErrNotCoordinator, clip(resp.Header.Get("Location")))
	}
	return fmt.Errorf("%s %w (%s, %s); check the address and its port", base, ErrNotCoordinator, resp.Status, clip(kind))
}

// What can be wrong with an address. The error's text is a sentence for the person who gave it.
var (
	ErrUnreachable    = errors.New("no coordinator answers")
	ErrNotCoordinator = errors.New("responds, but is not a Sheaf coordinator")
	ErrOtherCluster   = errors.New("belongs to another cluster")
	ErrNotTrusted     = errors.New("could not be verified as the expected coordinator")
)

// ErrBlocked is wrapped where something on the way is at fault, such as a proxy. The text says what to do.
var ErrBlocked = errors.New("blocked by a proxy or other intermediary")

// ErrMalformed is wrapped where a coordinator's answer cannot be read.
var ErrMalformed = errors.New("malformed response")

// malformed returns an ErrMalformed that says what is wrong with the answer from base.
func malformed(base, format string, args ...any) error {
	return fmt.Errorf("%w from %s: %w", ErrMalformed, base, fmt.Errorf(format, args...))
}

// isRefusal reports whether an error is a coordinator's own answer.
func isRefusal(err error) bool { return errors.As(err, new(*protocol.Error)) }

// errNotReady: a coordinator has just started. It is wrapped together with ErrUnreachable: waiting helps.
var errNotReady = errors.New("is starting, or is not part of a cluster yet")

// ErrNotYet is said by a coordinator that has just started and misses others. Waiting helps.
var ErrNotYet = errors.New("it has just started")

// NotYetError is ErrNotYet, with what the coordinator knows about its cluster.
type NotYetError struct {
	Health protocol.Health `json:"health"`
	text   string
}

func (e *NotYetError) Error() string { return e.text }
func (*NotYetError) Unwrap() []error { return []error{ErrNotYet, ErrUnreachable} }

var errTooWide = errors.New("the request was rejected as too large") // something on the way takes no request of that size

type blocked struct {
	text string
	kind error // ErrBlocked, or errTooWide
}

func (b *blocked) Error() string   { return b.text }
func (b *blocked) Unwrap() []error { return []error{ErrUnreachable, ErrBlocked, b.kind} }

func byProxy(base, proxy, why string) error {
	return &blocked{fmt.Sprintf("connections to %s go through the proxy %s, which %s; fix HTTPS_PROXY or HTTP_PROXY in this program's environment, or exclude this address with NO_PROXY", base, proxy, clip(why)), ErrBlocked}
}

func refusedByProxy(base, proxy string, status int, text string) error {
	if status == http.StatusProxyAuthRequired {
		return byProxy(base, proxy, "requires a password, or rejected yours (http://NAME:PASSWORD@HOST:PORT, with %25 for a percent sign)")
	}
	return byProxy(base, proxy, "rejected the connection ("+text+")")
}

// ownError is the caller's own failure, such as a file that cannot be read: to ask others does not help.
type ownError struct{ err error }

func (e *ownError) Error() string { return e.err.Error() }
func (e *ownError) Unwrap() error { return e.err }

// final reports whether it is of no use to ask again, or somebody else.
func final(err error) bool {
	if errors.As(err, new(*ownError)) {
		return true
	}
	var refusal *protocol.Error
	return errors.As(err, &refusal) && !refusal.Temporary() && refusal.Code != protocol.CodeNotFound
}

func clip(s string) string { return quantity.Clip(s, 400) } // what to do stands at the end

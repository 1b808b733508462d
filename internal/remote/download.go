package remote

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"io"
	"net/url"
	"strconv"
	"strings"

	"github.com/sheafgrid/sheaf/internal/remote/http"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// ToTheEnd is the length of a download of which the size is not known.
const ToTheEnd = int64(-1)

// Download writes length bytes of a public blob, from offset on, to w; with ToTheEnd all there is. The caller checks
// the digest. A transfer that breaks off goes on where it was. Where nobody has the blob, the error has
// protocol.CodeNotFound.
func (r *Remote) Download(ctx context.Context, blob task.Digest, offset, length int64, w io.Writer) error {
	return r.Get(ctx, protocol.PathBlobs+blob.String(), offset, length, w, nil)
}

// Get is Download for any path, such as that of a released output. A key signs the request.
func (r *Remote) Get(ctx context.Context, path string, offset, length int64, w io.Writer, key ed25519.PrivateKey) error {
	if offset < 0 || length < ToTheEnd {
		return fmt.Errorf("download of %s: invalid range of %d bytes at offset %d", path, length, offset)
	}
	d := download{remote: r, path: path, key: key, at: offset, left: length, w: w, indirect: !direct}
	if length == 0 {
		return nil
	}
	for {
		before := d.at
		err := r.try(ctx, d.ask)
		if !errors.Is(err, errMoved) || d.at == before {
			return err
		}
	}
}

var errMoved = errors.New("the transfer was interrupted") // a transfer broke off after it had moved; the tries begin anew

type download struct {
	remote *Remote
	path   string
	key    ed25519.PrivateKey
	at     int64 // the next byte
	left   int64 // bytes still wanted; ToTheEnd: all
	w      io.Writer
	begun  bool // something was written

	indirect bool // another server's place for the blob did not answer
}

func (d *download) ask(ctx context.Context, at protocol.Address) error {
	ctx, dog, stop := watch(ctx, stallTimeout)
	defer stop()
	header := http.Header{"Accept-Encoding": {"identity"}}
	switch {
	case d.left != ToTheEnd:
		header.Set("Range", fmt.Sprintf("bytes=%d-%d", d.at, d.at+d.left-1))
	case d.at > 0:
		header.Set("Range", fmt.Sprintf("bytes=%d-", d.at))
	}
	if d.key == nil && !d.indirect && strings.HasPrefix(d.path, protocol.PathBlobs) {
		header.Set(protocol.HeaderDirect, protocol.DirectWanted)
	}
	resp, err := d.remote.ask(ctx, at, http.MethodGet, d.path, nil, header, d.key, 0)
	if err == nil && resp.StatusCode == http.StatusTemporaryRedirect && header.Get(protocol.HeaderDirect) != "" {
		resp, err = d.remote.follow(ctx, at, resp, header)
		d.indirect = err != nil // then the coordinator sends it itself
	}
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if err := d.accept(at.Base, resp); err != nil {
		return err
	}
	return d.copy(at.Base, dog.reader(resp.Body), resp.ContentLength)
}

func (d *download) accept(base string, resp *http.Response) error {
	switch resp.StatusCode {
	case http.StatusOK:
		if d.at > 0 {
			return malformed(base, "received all of %s instead of the requested range", d.path)
		}
	case http.StatusPartialContent:
		// "bytes 5-9/20"; where a coordinator passed the answer on it may be missing.
		text, ok := strings.CutPrefix(resp.Header.Get("Content-Range"), "bytes ")
		from, _, _ := strings.Cut(text, "-")
		if n, err := strconv.ParseInt(from, 10, 64); ok && (err != nil || n != d.at) {
			return malformed(base, "the range starts at byte %s, expected %d", clip(from), d.at)
		}
	case http.StatusRequestedRangeNotSatisfiable:
		if d.left == ToTheEnd && d.begun {
			return nil // it broke off behind the last byte
		}
		return &ownError{protocol.Refuse(protocol.CodeInvalid, "%s ends before byte %d", d.path, d.at)}
	default:
		return refusal(base, resp)
	}
	if enc := resp.Header.Get("Content-Encoding"); enc != "" && enc != "identity" {
		return malformed(base, "unexpected content encoding %q", clip(enc))
	}
	return nil
}

func (d *download) copy(base string, body io.Reader, announced int64) error {
	if d.left != ToTheEnd {
		body = io.LimitReader(body, d.left)
	}
	began := d.at
	_, err := io.Copy(d, body)
	var own *ownError
	switch {
	case errors.As(err, &own):
		return own
	case err == nil && (d.left == 0 || d.left == ToTheEnd):
		return nil
	case err == nil && announced >= 0 && d.at-began == announced:
		return &ownError{protocol.Refuse(protocol.CodeInvalid, "%s ends at byte %d, but %d more bytes were requested", d.path, d.at, d.left)}
	case err == nil:
		err = io.ErrUnexpectedEOF
	}
	if d.at > began {
		return &ownError{fmt.Errorf("%w: %w", errMoved, unreachable(base, err))}
	}
	return unreachable(base, err)
}

// Write passes bytes on. Its errors are the caller's.
func (d *download) Write(b []byte) (int, error) {
	n, err := d.w.Write(b)
	d.at += int64(n)
	d.begun = d.begun || n > 0
	if d.left != ToTheEnd {
		d.left -= int64(n)
	}
	if err != nil {
		return n, &ownError{err}
	}
	return n, nil
}

// allowsURL reports whether this machine may call another server at a URL that a coordinator has named.
func (r *Remote) allowsURL(text string) bool {
	u, err := url.Parse(text)
	if !direct || err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || u.User != nil || len(text) > 8<<10 {
		return false
	}
	return r.allows(u.Hostname())
}

func (r *Remote) elsewhere(req *http.Request) (*http.Response, error) {
	return r.lines.client(protocol.Address{Base: req.URL.Scheme + "://" + req.URL.Host}).Do(req)
}

// follow repeats a download at the server, such as a bucket, to which a coordinator redirects.
func (r *Remote) follow(ctx context.Context, at protocol.Address, redirect *http.Response, header http.Header) (*http.Response, error) {
	defer drain(redirect.Body)
	target := redirect.Header.Get("Location")
	if !r.allowsURL(target) {
		return nil, malformed(at.Base, "it redirects to an address that is not allowed")
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, target, nil)
	if err != nil {
		return nil, malformed(at.Base, "it redirects to an invalid address")
	}
	for _, k := range []string{"Range", "Accept-Encoding"} {
		if v := header.Get(k); v != "" {
			req.Header.Set(k, v)
		}
	}
	resp, err := r.elsewhere(req)
	if err != nil {
		var told *url.Error // it names the signed URL
		if errors.As(err, &told) {
			err = told.Err
		}
		return nil, unreachable(at.Base, err)
	}
	if resp.StatusCode != http.StatusOK && resp.StatusCode != http.StatusPartialContent {
		drain(resp.Body)
		return nil, unreachable(at.Base, fmt.Errorf("its blob server returned %s", resp.Status))
	}
	return resp, nil
}

// direct sends the blob to a URL that the coordinator signed, and reports whether that worked.
func (u *upload) direct(ctx context.Context, target string) bool {
	if !u.remote.allowsURL(target) {
		return false
	}
	content, err := u.open()
	if err != nil {
		return false
	}
	defer content.Close()
	sending, dog, stop := watch(ctx, stallTimeout)
	defer stop()
	body := &plainReader{r: content, left: u.size, dog: dog, settle: settleTimeout}
	req, err := http.NewRequestWithContext(sending, http.MethodPut, target, body)
	if err != nil {
		return false
	}
	req.ContentLength = u.size
	resp, err := u.remote.elsewhere(req)
	if err != nil {
		return false
	}
	drain(resp.Body)
	return resp.StatusCode/100 == 2 && u.sent(ctx)
}

func (u *upload) sent(ctx context.Context) bool {
	ctx, _, stop := watch(ctx, u.settleTime())
	defer stop()
	resp, err := u.announce(ctx, "0", protocol.DirectSent)
	if err != nil {
		return false
	}
	defer drain(resp.Body)
	if resp.Header.Get(protocol.HeaderAlive) != "" {
		return u.outcome(resp.Body) == nil
	}
	return resp.StatusCode == http.StatusNoContent
}

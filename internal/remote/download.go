package remote

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"

	"github.com/sheafgrid/sheaf/internal/pace/stall"
	"github.com/sheafgrid/sheaf/internal/remote/http"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// ToTheEnd is the length of a download of which the size is not known.
const ToTheEnd = int64(-1)

// Download writes length bytes of a public blob, from offset on, to w; with ToTheEnd all there is. The caller checks
// the digest. A transfer that breaks off goes on where it was. Where nobody has the blob, the error has
// protocol.CodeNotFound. Unlike a Downloader, it requests each part from one coordinator at a time, and uses no mirror.
func (r *Remote) Download(ctx context.Context, blob task.Digest, offset, length int64, w io.Writer) error {
	if offset < 0 || length < ToTheEnd {
		return fmt.Errorf("download of %s: invalid range of %d bytes at offset %d", protocol.PathBlobs+blob.String(), length, offset)
	}
	t := NewDownloader(r).FromCoordinators(blob)
	t.failover = true
	return t.Fetch(ctx, offset, length, w)
}

var errMoved = errors.New("the transfer was interrupted") // a transfer broke off after it had moved; the tries begin anew

// allowsURL reports whether this machine may call another server at a URL that a coordinator has named.
func (r *Remote) allowsURL(text string) bool {
	u, err := url.Parse(text)
	if !direct || err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || u.User != nil || len(text) > 8<<10 {
		return false
	}
	return r.allows(u.Hostname())
}

func (r *Remote) elsewhere(req *http.Request) (*http.Response, error) {
	return r.lines.client(originOf(req.URL)).Do(req)
}

func originOf(u *url.URL) protocol.Address { return protocol.Address{Base: u.Scheme + "://" + u.Host} }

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
	req.Header = header
	resp, err := r.elsewhere(req)
	if err != nil {
		return nil, unreachable(at.Base, WithoutURL(err)) // the URL is signed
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
	sending, dog, stop := stall.Watch(ctx, stallTimeout)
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
	ctx, _, stop := stall.Watch(ctx, u.settleTime())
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

// WithoutURL strips the request's URL, which may hold a secret, from the error of an HTTP client.
func WithoutURL(err error) error {
	if u, ok := errors.AsType[*url.Error](err); ok {
		return u.Err
	}
	return err
}

package remote

import (
	"context"
	"crypto/ed25519"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/internal/pace/stall"
	"github.com/sheafgrid/sheaf/internal/remote/http"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

const (
	malformedTries = 5         // how often an upload is sent again that "did not arrive whole"
	plainAfter     = 3         // refusals after which an upload is sent uncompressed: slow senders may hold all of a coordinator's decoders
	resumeFrom     = 4 << 20   // the size from which on an interrupted upload goes on where it stopped
	pieceSize      = 1_000_000 // what goes through where requests are limited: nginx refuses more than 1 MiB by default
	settleRate     = 8 << 20   // how fast, at least, a coordinator is expected to store what has arrived, in bytes a second
)

const (
	reportFrom = 16 << 20        // bytes of an upload whose progress is logged
	longWait   = 2 * time.Second // a connection that lasts this long was not simply rejected
)

// errRaced marks a refusal that passes by itself, and is not worth logging.
var errRaced = errors.New("another request has sent the same blob")

// Opener returns the uncompressed bytes of an upload from their beginning. It is called again for each retry.
type Opener = func() (io.ReadCloser, error)

// Upload stores a blob under a path, such as protocol.PathBlobs, through any member. open returns the plain bytes each
// time that they are sent, until they are stored or permanently refused.
func (r *Remote) Upload(ctx context.Context, key ed25519.PrivateKey, path string, blob task.Digest, size int64, open Opener) error {
	return r.store(ctx, key, path, 0, blob, size, open)
}

// UploadOutput is Upload for an output of an attempt.
func (r *Remote) UploadOutput(ctx context.Context, key ed25519.PrivateKey, attempt task.AttemptID, blob task.Digest, size int64, open Opener) error {
	return r.store(ctx, key, protocol.OutputsPath(attempt), attempt, blob, size, open)
}

func (r *Remote) store(ctx context.Context, key ed25519.PrivateKey, path string, attempt task.AttemptID, blob task.Digest, size int64, open Opener) error {
	compress, err := shrinks(size, open)
	if err != nil {
		return fmt.Errorf("upload of %s: %w", blob.Short(), err)
	}
	if r.ClusterID().IsZero() {
		if _, err := r.waitForCluster(ctx); err != nil {
			return err
		}
	}
	header := http.Header{
		protocol.HeaderKey:       {protocol.PublicKey(key).String()},
		protocol.HeaderSignature: {protocol.EncodeSignature(protocol.SignUpload(key, r.ClusterID(), blob))},
		protocol.HeaderSize:      {strconv.FormatInt(size, 10)},
		protocol.HeaderAlive:     {protocol.AliveWanted},
		"Content-Type":           {"application/octet-stream"},
	}
	p := &placement{
		outgoing: &outgoing{remote: r, path: path + blob.String(), digest: blob, header: header, size: size, shrinks: compress, open: open},
		attempt:  attempt, uploads: map[protocol.Address]*upload{},
	}
	if err := p.run(ctx); err != nil {
		return fmt.Errorf("upload of %s: %w", blob.Short(), err)
	}
	return nil
}

// outgoing is a blob to be uploaded.
type outgoing struct {
	remote  *Remote
	path    string
	digest  task.Digest
	header  http.Header
	size    int64
	shrinks bool // compressing it is worthwhile
	open    Opener
}

// upload is one blob on its way to one coordinator.
type upload struct {
	*outgoing
	at protocol.Address

	refusals int          // for being overloaded
	progress pace.Seldom  // limits the reports
	reached  atomic.Int64 // the end of the furthest bytes that were sent there
	invested atomic.Int64 // nanoseconds that it took to send them
}

// send sends a blob, a large one from where the coordinator lacks it; in pieces, where it does not come through whole.
func (u *upload) send(ctx context.Context) error {
	narrow := u.remote.lines.client(u.at).narrow.Load()
	if u.size < resumeFrom && (!narrow || u.size <= pieceSize) {
		err := u.sendFrom(ctx, 0, false)
		if err == nil || u.size <= pieceSize || final(err) || isRefusal(err) {
			return err
		}
		narrow = true
	}
	var last error
	tried := false
	for begun := int64(-1); ; {
		at, elsewhere, err := u.where(ctx)
		if err == nil && elsewhere != "" && !tried {
			tried = true
			if u.direct(ctx, elsewhere) {
				return nil
			}
		}
		raced := errors.Is(last, errRaced)
		if err == nil && at == 0 && u.size >= resumeFrom && (raced || u.reached.Load() == u.size) && u.sendFrom(ctx, u.size, false) == nil {
			return nil // it was stored, and the answer was lost or went to the other sender
		}
		switch {
		case err != nil && last != nil:
			return last // it says more than that nobody answers now
		case err != nil:
			return err
		case at <= begun && (narrow || u.size-at <= pieceSize):
			return last
		case at <= begun:
			narrow = true // a proxy may refuse the rest for its size, and hang up before that is read
		}
		begun = at
		if last != nil && !raced {
			u.remote.cfg.Logger.Warn("an upload was interrupted; resuming it", "blob", u.digest.Short(), "to", u.at.Base,
				"progress", fmt.Sprintf("%d of %d bytes have arrived", at, u.size), "error", last)
		}
		asked := time.Now()
		if last = u.sendFrom(ctx, at, narrow); last == nil || final(last) || !pace.Sleep(ctx, firstPause) {
			return last
		}
		if !narrow && errors.Is(last, errTooWide) {
			narrow, begun, last = true, -1, nil // pieces were not tried yet
		}
		if at == u.size && errors.Is(last, ErrUnreachable) && time.Since(asked) > longWait {
			begun = -1 // the coordinator is still storing the blob, which the offset cannot show
		}
	}
}

func (u *upload) sendFrom(ctx context.Context, at int64, narrow bool) error {
	content, err := u.open()
	if err != nil {
		return &ownError{err}
	}
	defer content.Close()
	if s, ok := content.(io.Seeker); ok {
		_, err = s.Seek(at, io.SeekStart)
	} else {
		_, err = io.CopyN(io.Discard, content, at)
	}
	if err != nil {
		return &ownError{err}
	}
	for {
		most := u.size - at
		if narrow {
			most = min(most, pieceSize)
		}
		whole, err := u.part(ctx, content, at, most)
		if whole || err != nil {
			return err
		}
		at += most
	}
}

// announce sends the upload's headers without a body, with the given values for HeaderOffset and HeaderDirect.
func (u *upload) announce(ctx context.Context, offset, direct string) (*http.Response, error) {
	header := u.header.Clone()
	header.Set(protocol.HeaderOffset, offset)
	header.Set(protocol.HeaderDirect, direct)
	return u.remote.ask(ctx, u.at, http.MethodPut, u.path, nil, header, nil, 0)
}

func (u *upload) where(ctx context.Context) (at int64, elsewhere string, err error) {
	ctx, cancel := context.WithTimeoutCause(ctx, stallTimeout, stall.Err)
	defer cancel()
	resp, err := u.announce(ctx, protocol.OffsetUnknown, protocol.DirectWanted)
	if err != nil {
		return 0, "", err
	}
	defer drain(resp.Body)
	if resp.StatusCode != http.StatusAccepted {
		if resp.StatusCode/100 == 2 {
			return 0, "", malformed(u.at.Base, "no offset was given at which to resume the upload")
		}
		return 0, "", refusal(u.at.Base, resp)
	}
	at, err = strconv.ParseInt(resp.Header.Get(protocol.HeaderOffset), 10, 64)
	if err != nil || at < 0 || at > u.size {
		return 0, "", malformed(u.at.Base, "an upload of %d bytes cannot resume at offset %q", u.size, clip(resp.Header.Get(protocol.HeaderOffset)))
	}
	return at, resp.Header.Get(protocol.HeaderUploadURL), nil
}

// settleTime is how long a coordinator may take to store what has arrived.
func (u *upload) settleTime() time.Duration {
	return settleTimeout + time.Duration(u.size/settleRate)*time.Second
}

func (u *upload) part(ctx context.Context, content io.Reader, at, left int64) (whole bool, err error) {
	ctx, dog, stop := stall.Watch(ctx, stallTimeout)
	defer stop()
	settle := u.settleTime()
	plain := &plainReader{r: io.LimitReader(content, left), left: left, dog: dog, settle: settle, moved: u.meter(at)}
	body, compress := io.Reader(plain), u.shrinks && u.refusals < plainAfter && left > 0
	if compress {
		z, end := compressed(plain)
		defer end()
		body = z
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPut, u.at.Base+u.path, io.NopCloser(body))
	if err != nil {
		return false, &ownError{err}
	}
	req.Header = u.header.Clone()
	req.ContentLength = left
	if compress {
		req.ContentLength = -1
		req.Header.Set("Content-Encoding", "zstd")
	}
	if left == 0 {
		req.Body = http.NoBody
		dog.Reset(settle)
	}
	if u.size >= resumeFrom || left < u.size {
		req.Header.Set(protocol.HeaderOffset, strconv.FormatInt(at, 10))
	}
	resp, err := u.remote.roundTrip(u.at, req)
	if plain.failed != nil {
		return false, &ownError{plain.failed}
	}
	if err != nil {
		return false, err
	}
	defer drain(resp.Body)
	switch {
	case resp.Header.Get(protocol.HeaderAlive) != "":
		u.report("has arrived, and the cluster is storing it")
		return true, u.outcome(dog.Reader(resp.Body))
	case resp.StatusCode == http.StatusAccepted && at+left < u.size && resp.Header.Get(protocol.HeaderOffset) == strconv.FormatInt(at+left, 10):
		return false, nil
	case resp.StatusCode == http.StatusAccepted:
		return false, malformed(u.at.Base, "it reports the upload as incomplete, at an unexpected offset")
	case resp.StatusCode == http.StatusNoContent:
		return true, nil
	}
	err = refusal(u.at.Base, resp)
	if protocol.HasCode(err, protocol.CodeOverloaded) {
		if resp.Header.Get(protocol.HeaderOffset) != "" {
			return false, fmt.Errorf("%w: %w", errRaced, err)
		}
		u.refusals++
	}
	if errors.Is(err, errTooWide) {
		u.remote.lines.client(u.at).narrow.Store(true)
	}
	return false, err
}

// meter returns a function that notes the progress of a request which begins at an offset.
func (u *upload) meter(offset int64) func(bytes int) {
	last := time.Now()
	return func(bytes int) {
		now := time.Now()
		offset += int64(bytes)
		if offset > u.reached.Load() {
			u.reached.Store(offset)
			u.invested.Add(int64(now.Sub(last)))
		}
		last = now
		if u.size < reportFrom {
			return
		}
		if percent := 100 * offset / u.size; percent > 100*(offset-int64(bytes))/u.size && u.progress.Due(now) {
			u.report(fmt.Sprintf("is %d %% uploaded", percent))
		}
	}
}

// report logs the progress of a long upload.
func (u *upload) report(state string) {
	u.remote.cfg.Logger.Info(fmt.Sprintf("file %s (%s) %s", u.digest.Short(), quantity.BytesText(u.size), state))
}

func (u *upload) outcome(body io.Reader) error {
	b, err := readAllFrom(u.at.Base, body, maxRefusal)
	if err != nil {
		return err
	}
	var e protocol.Error
	switch err := json.Unmarshal(b, &e); {
	case err != nil:
		return malformed(u.at.Base, "%w", err)
	case e.Code != protocol.CodeOK:
		return known(&e)
	}
	return nil
}

// plainReader reads the caller's bytes, and keeps errors of the caller apart from those of the line.
type plainReader struct {
	r      io.Reader
	left   int64
	dog    *stall.Watchdog
	settle time.Duration   // for which the coordinator may be silent after the last byte
	moved  func(bytes int) // is told of each read; may be nil
	failed error
}

func (p *plainReader) Read(b []byte) (int, error) {
	n, err := p.r.Read(b)
	p.left -= int64(n)
	if p.moved != nil {
		p.moved(n)
	}
	switch {
	case err != nil && !errors.Is(err, io.EOF):
		p.failed = err
	case errors.Is(err, io.EOF) && p.left > 0:
		p.failed = fmt.Errorf("the file has shrunk by %d bytes: %w", p.left, io.ErrUnexpectedEOF)
	}
	if p.failed != nil {
		return n, p.failed
	}
	if p.left == 0 {
		p.dog.Reset(p.settle)
	} else if n > 0 {
		p.dog.Reset(stallTimeout)
	}
	return n, err
}

package remote

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/sheafgrid/sheaf/internal/pace/stall"
	"github.com/sheafgrid/sheaf/internal/remote/http"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

const unknownSize = int64(-1)

// part is at most protocol.PartSize bytes of a blob.
type part struct {
	offset, length int64
	mayEnd         bool // the blob's size is not known, so the part may be shorter

	data []byte  // received so far
	size int64   // of the blob, once a part with mayEnd is complete
	from *source // of the last bytes
}

func (p *part) add(q *request) {
	p.size, p.from = q.size, q.source
	if len(p.data) == 0 {
		p.data = q.data
	} else {
		p.data = append(p.data, q.data...)
	}
}

// request asks one source for what a part still lacks. Only a coordinator may get a signature; see SetReader.
type request struct {
	remote         *Remote
	source         *source
	blob           task.Digest
	offset, length int64
	mayEnd         bool
	failover       bool // see Transfer
	began          time.Time
	received       atomic.Int64 // bytes of the body, before decompression

	// Set by run.
	data []byte // also after an error: the bytes that came before it
	size int64  // of the blob, or unknownSize
	err  error
}

func (t *Transfer) newRequest(s *source, p *part) *request {
	have := int64(len(p.data))
	return &request{remote: t.d.remote, source: s, blob: t.blob, offset: p.offset + have, length: p.length - have, mayEnd: p.mayEnd, failover: t.failover, began: time.Now()}
}

func (q *request) run(ctx context.Context) {
	ctx, dog, stop := stall.Watch(ctx, stallTimeout)
	defer stop()
	resp, err := q.open(ctx)
	if err != nil {
		q.err = err
		return
	}
	defer resp.Body.Close()
	q.err = q.read(resp, dog.Reader(countedReader{resp.Body, &q.received}))
}

// open returns a response whose body begins at q.offset, and sets q.size. It asks for a Range of the whole blob if the
// source does not serve parts, or redirects to a bucket.
func (q *request) open(ctx context.Context) (*http.Response, error) {
	whole, err := q.locate(ctx)
	if err != nil {
		return nil, err
	}
	byRange := http.Header{"Accept-Encoding": {"identity"}, "Range": {fmt.Sprintf("bytes=%d-%d", q.offset, q.offset+q.length-1)}}
	address, header := q.source.at.Base+protocol.PartPath(q.blob, q.offset, q.length), http.Header{"Accept-Encoding": {acceptedEncoding}}
	rangesOnly := q.failover || q.source.kind == hub || time.Now().Unix() < q.source.rangesOnly.Load()
	if rangesOnly {
		address, header = whole, byRange.Clone()
	}
	bucketFailed := time.Now().Unix() < q.source.bucketFailed.Load()
	if direct && q.source.kind == coordinator && !bucketFailed { // a mirror is there to spare the bucket too
		header.Set(protocol.HeaderDirect, protocol.DirectWanted)
	}
	resp, err := q.get(ctx, address, header)
	if err != nil {
		return nil, err
	}
	size, noSize := strconv.ParseUint(resp.Header.Get(protocol.HeaderSize), 10, 62)
	switch status := resp.StatusCode; {
	case status == http.StatusTemporaryRedirect && header.Get(protocol.HeaderDirect) != "":
		resp, err = q.remote.follow(ctx, q.source.at, resp, byRange)
		if err != nil { // the coordinator may reach the bucket although this machine cannot
			q.source.bucketFailed.Store(time.Now().Add(bucketBackoff).Unix())
			resp, err = q.get(ctx, whole, byRange)
		}
	case rangesOnly, status >= 500, status == http.StatusTooManyRequests:
	case status == http.StatusOK && noSize == nil:
		q.size = int64(size)
		return resp, nil
	default:
		_ = resp.Body.Close() // not drained: it may be endless, or never come
		resp, err = q.get(ctx, whole, byRange)
		if err == nil && resp.StatusCode == http.StatusPartialContent {
			q.source.rangesOnly.Store(time.Now().Add(time.Hour).Unix())
		}
	}
	if err != nil {
		return nil, err
	}
	if err := q.acceptRange(resp); err != nil {
		_ = resp.Body.Close()
		return nil, err
	}
	return resp, nil
}

func (q *request) get(ctx context.Context, address string, header http.Header) (*http.Response, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, address, http.NoBody)
	if err != nil {
		return nil, &ownError{err}
	}
	req.Header = header
	if q.source.kind == coordinator {
		return q.remote.read(req, strings.TrimPrefix(address, q.source.at.Base), q.send)
	}
	return q.send(req)
}

func (q *request) send(req *http.Request) (*http.Response, error) {
	if q.failover {
		return q.remote.roundTrip(q.source.at, req)
	}
	resp, err := q.lineTo(req.URL).Do(req)
	if err != nil {
		return nil, q.broken(cmp.Or(context.Cause(req.Context()), err)) // the cause says more than "context canceled"
	}
	return resp, nil
}

// acceptRange checks the response to a request with a Range, and sets q.size.
func (q *request) acceptRange(resp *http.Response) error {
	switch resp.StatusCode {
	case http.StatusOK, http.StatusPartialContent:
	case http.StatusRequestedRangeNotSatisfiable:
		return protocol.Refuse(protocol.CodeInvalid, "blob %s ends before byte %d", q.blob.Short(), q.offset)
	default:
		err := refusal(q.source.at.Base, resp)
		if q.source.kind == coordinator || isRefusal(err) {
			return err
		}
		return fmt.Errorf("it returned %s", clip(quantity.Printable(resp.Status)))
	}
	if mediaType(resp) == "text/html" {
		return q.malformed("received a web page instead of blob %s", q.blob.Short())
	}
	if resp.StatusCode == http.StatusOK {
		if q.offset > 0 {
			return q.malformed("the Range header was ignored")
		}
		q.size = resp.ContentLength
		return nil
	}
	q.size = unknownSize
	text := resp.Header.Get("Content-Range") // "bytes 5-9/20"; a proxy may drop it
	if text != "" && !strings.HasPrefix(text, fmt.Sprintf("bytes %d-", q.offset)) {
		return q.malformed("received range %q, but the request began at byte %d", clip(text), q.offset)
	}
	_, total, _ := strings.Cut(text, "/")
	if size, err := strconv.ParseUint(total, 10, 62); err == nil {
		q.size = int64(size)
	}
	return nil
}

// read fills q.data from a response's body. It reads and decompresses no more than the length that was asked for.
func (q *request) read(resp *http.Response, body io.Reader) error {
	want := q.length
	if q.size != unknownSize {
		want = min(want, q.size-q.offset)
	}
	if want < 0 || want < q.length && !q.mayEnd {
		return protocol.Refuse(protocol.CodeInvalid, "blob %s ends at byte %d, but %d bytes starting at offset %d are needed", q.blob.Short(), q.size, q.length, q.offset)
	}
	if encoding := resp.Header.Get("Content-Encoding"); encoding != "" && encoding != "identity" {
		if encoding != acceptedEncoding {
			return q.malformed("received encoding %q, which was not requested", clip(encoding))
		}
		plain, err := decompressed(io.LimitReader(body, 2*protocol.PartSize))
		if err != nil {
			return err
		}
		defer plain.Close()
		body = plain
	}
	buffer := bytes.NewBuffer(make([]byte, 0, want+bytes.MinRead))
	n, err := buffer.ReadFrom(io.LimitReader(body, want))
	if q.mayEnd && q.size == unknownSize {
		if err != nil || n == want {
			return q.malformed("no size was given for blob %s", q.blob.Short())
		}
		q.size, want = q.offset+n, n // the body ended cleanly, so the blob ends here
	}
	q.data = buffer.Bytes()
	if n == want {
		return nil
	}
	return q.broken(fmt.Errorf("the download was interrupted after %d of %d bytes: %w", n, want, cmp.Or(err, io.ErrUnexpectedEOF)))
}

func (q *request) malformed(format string, args ...any) error {
	return malformed(q.source.at.Base, format, args...)
}

// broken explains a failed connection. The advice that suits a coordinator would mislead about a mirror.
func (q *request) broken(err error) error {
	if q.source.kind == coordinator {
		return unreachable(q.source.at.Base, err)
	}
	return WithoutURL(err)
}

type countedReader struct {
	io.Reader
	count *atomic.Int64
}

func (r countedReader) Read(b []byte) (int, error) {
	n, err := r.Reader.Read(b)
	r.count.Add(int64(n))
	return n, err
}

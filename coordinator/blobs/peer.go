package blobs

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"strconv"
	"time"

	"github.com/sheafgrid/sheaf/internal/wire"
	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/task"
)

// Peer is another coordinator's store. No call waits for a peer that makes no progress for longer than stallTimeout.
// Values are comparable, and equal if they address the same node as of the same members.
type Peer interface {
	Name() task.NodeID
	Put(ctx context.Context, area Area, digest task.Digest, size int64, r io.Reader) error
	PutBatch(ctx context.Context, area Area, parcel *Parcel) error
	// Fetch has the peer fetch a blob from another node and store it. It returns storage.ErrNotFound if the peer does
	// not find the blob.
	Fetch(ctx context.Context, area Area, digest task.Digest, from task.NodeID) error
	// Keep asks for blobs to be kept for a while, and returns those that the peer does not have.
	Keep(ctx context.Context, area Area, digests []task.Digest) (missing []task.Digest, err error)
	// Get returns the size of a blob and its bytes from an offset on, or storage.ErrNotFound.
	Get(ctx context.Context, area Area, digest task.Digest, offset int64) (int64, io.ReadCloser, error)
	// GetBatch returns those of some small blobs that the peer has, verified.
	GetBatch(ctx context.Context, area Area, digests []task.Digest) ([]storage.Small, error)
	// List calls fn for every blob of the peer, in the order of digests and then of groups. It returns nil only after
	// the last one.
	List(ctx context.Context, area Area, fn func(Listed) error) error
}

// remotePeer is a coordinator reached over HTTP.
type remotePeer struct {
	name    task.NodeID
	url     string
	changes uint64
	http    *http.Client
}

// NewPeer reaches the Handler of the coordinator of that name at its URL. It is the client's part to make sure that no
// other one answers there: an empty node at a dead one's address must not count as one that has its blobs. changes is
// how many changes of the members this node knows of.
func NewPeer(name task.NodeID, url string, changes uint64, client *http.Client) Peer {
	return remotePeer{name: name, url: url, changes: changes, http: client}
}

func (p remotePeer) Name() task.NodeID { return p.name }

func (p remotePeer) Put(ctx context.Context, area Area, digest task.Digest, size int64, r io.Reader) error {
	return discard(p.do(ctx, call{method: http.MethodPut, path: blobKey{area, digest}.path(), stream: r, size: size}))
}

func (p remotePeer) PutBatch(ctx context.Context, area Area, parcel *Parcel) error {
	return discard(p.do(ctx, call{method: http.MethodPost, path: string(area), body: parcel.bytes}))
}

func (p remotePeer) Fetch(ctx context.Context, area Area, digest task.Digest, from task.NodeID) error {
	res, err := p.do(ctx, call{method: http.MethodPost, path: blobKey{area, digest}.path() + "/fetch", header: http.Header{headerSource: {string(from)}}})
	if err != nil {
		return err
	}
	defer res.Body.Close()
	return readOutcome(res.Body)
}

// maxMessage bounds a peer's error message, in bytes.
const maxMessage = 1024

// readOutcome reads the answer of serveFetch.
func readOutcome(r io.Reader) error {
	in := bufio.NewReaderSize(r, 64)
	for {
		c, err := in.ReadByte()
		if err != nil {
			return fmt.Errorf("the response ended before the blob was stored: %w", err)
		}
		if c != ' ' {
			break
		}
	}
	_ = in.UnreadByte() // a byte was just read
	text, err := io.ReadAll(io.LimitReader(in, maxMessage))
	if err != nil {
		return err
	}
	number, message, _ := bytes.Cut(text, []byte(" "))
	status, err := strconv.Atoi(string(number))
	switch {
	case err != nil:
		return fmt.Errorf("%w: unexpected fetch status %q", wire.ErrMalformed, text)
	case status == http.StatusNoContent:
		return nil
	}
	return errorOf(status, message)
}

func (p remotePeer) Keep(ctx context.Context, area Area, want []task.Digest) (missing []task.Digest, err error) {
	res, err := p.do(ctx, call{method: http.MethodPost, path: string(area) + "/keep", body: wire.SealValue(frameKeep, digestList{want})})
	if err != nil {
		return nil, err
	}
	defer res.Body.Close()
	return readDigests(frameMissing, len(want), res.Body)
}

// getTimeout is how long a peer may take to begin sending a blob. A reader is waiting, and other peers may have it.
const getTimeout = 15 * time.Second

func (p remotePeer) Get(ctx context.Context, area Area, digest task.Digest, offset int64) (int64, io.ReadCloser, error) {
	c := call{method: http.MethodGet, path: blobKey{area, digest}.path(), timeout: getTimeout}
	if offset > 0 {
		c.header = http.Header{"Range": {fmt.Sprintf("bytes=%d-", offset)}}
	}
	res, err := p.do(ctx, c)
	if err != nil {
		return 0, nil, err
	}
	size := res.ContentLength
	switch {
	case size < 0:
		err = fmt.Errorf("%w: the blob's length is missing", wire.ErrMalformed)
	case res.StatusCode == http.StatusPartialContent:
		size += offset
	case offset > 0:
		err = fmt.Errorf("%w: the peer ignored the range", wire.ErrMalformed)
	}
	if err != nil {
		return 0, nil, errors.Join(err, res.Body.Close())
	}
	return size, res.Body, nil
}

func (p remotePeer) GetBatch(ctx context.Context, area Area, digests []task.Digest) ([]storage.Small, error) {
	res, err := p.do(ctx, call{method: http.MethodPost, path: string(area) + "/read", body: wire.SealValue(frameWanted, digestList{digests})})
	if err != nil {
		return nil, err
	}
	defer res.Body.Close()
	got, err := readBatch(new(bytes.Buffer), res.Body, 0)
	if err != nil {
		return nil, err
	}
	return got, storage.CheckBatch(got, storage.MaxSmallSize)
}

func (p remotePeer) List(ctx context.Context, area Area, fn func(Listed) error) error {
	res, err := p.do(ctx, call{method: http.MethodGet, path: string(area)})
	if err != nil {
		return err
	}
	defer res.Body.Close()
	return readList(res.Body, fn)
}

// call is a request to a peer.
type call struct {
	method, path string
	header       http.Header
	body         []byte    // the body, or
	stream       io.Reader // its source, with
	size         int64
	timeout      time.Duration // for the first progress; 0: stallTimeout
}

// do sends a request, and returns the answer if it is a success. The caller closes the answer's body.
func (p remotePeer) do(ctx context.Context, c call) (*http.Response, error) {
	w := newWatchdog(ctx, cmp.Or(c.timeout, stallTimeout))
	res, err := p.send(w, c)
	if err != nil {
		defer w.stop()
		return nil, w.explain(err)
	}
	w.timer.Stop()
	res.Body = responseBody{res.Body, w}
	if res.StatusCode/100 == 2 {
		return res, nil
	}
	defer res.Body.Close()
	message, err := io.ReadAll(io.LimitReader(res.Body, maxMessage))
	if err != nil {
		return nil, err
	}
	return nil, errorOf(res.StatusCode, message)
}

func (p remotePeer) send(w *watchdog, c call) (*http.Response, error) {
	req, err := http.NewRequestWithContext(w.ctx, c.method, p.url+pathPrefix+c.path, http.NoBody)
	if err != nil {
		return nil, err
	}
	maps.Copy(req.Header, c.header)
	req.Header.Set(headerMembers, strconv.FormatUint(p.changes, 10))
	stamp(req)
	switch {
	case c.size > 0:
		req.ContentLength, req.Body = c.size, io.NopCloser(requestBody{c.stream, w})
	case len(c.body) > 0:
		body := func() io.ReadCloser { return io.NopCloser(requestBody{bytes.NewReader(c.body), w}) }
		req.ContentLength, req.Body = int64(len(c.body)), body()
		req.GetBody = func() (io.ReadCloser, error) { return body(), nil }
	}
	return p.http.Do(req)
}

// discard closes an answer whose body does not matter.
func discard(res *http.Response, err error) error {
	if err != nil {
		return err
	}
	return res.Body.Close()
}

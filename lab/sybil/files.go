package sybil

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/httpapi"
	"github.com/sheafgrid/sheaf/coordinator/requests"
	"github.com/sheafgrid/sheaf/coordinator/uploads"
	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/internal/wire"
	"github.com/sheafgrid/sheaf/lab/memory"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/indexing"
)

const (
	diskSize = 64 << 20
	perByte  = 200 * time.Nanosecond  // that reading takes: 16 MiB are what gigabytes are on a real disk
	perWrite = 100 * time.Millisecond // of a blob
	guests   = 10
	samples  = 5 // of which the median is taken
)

// disk is a small one that sleeps.
type disk struct{ *memory.Store }

// Put stores a blob, after a while.
func (d disk) Put(ctx context.Context, digest task.Digest, size int64, r io.Reader) error {
	time.Sleep(perWrite)
	return d.Store.Put(ctx, digest, size, r)
}

// Open opens a blob that is slow to read.
func (d disk) Open(ctx context.Context, digest task.Digest) (storage.Blob, error) {
	b, err := d.Store.Open(ctx, digest)
	return slowBlob{b}, err
}

// ReadAll reads a small blob.
func (d disk) ReadAll(ctx context.Context, digest task.Digest, limit int64) ([]byte, error) {
	return storage.ReadAll(ctx, d.Store, digest, limit)
}

// Keep has nothing to do: nothing is deleted.
func (disk) Keep(context.Context, ...task.Digest) error { return nil }

func (d disk) spare() (int64, error) {
	u, err := d.Usage(context.Background())
	return diskSize - u.Bytes, err
}

type slowBlob struct{ storage.Blob }

// ReadAt takes its time.
func (b slowBlob) ReadAt(p []byte, at int64) (int, error) {
	time.Sleep(time.Duration(len(p)) * perByte)
	return b.Blob.ReadAt(p, at)
}

// alone are the members of a cluster of one.
type (
	alone   struct{ unasked }
	unasked interface{ requests.Members }
)

// counter is where publishers come: a coordinator's handlers, before such a disk.
type counter struct {
	*node
	disk   disk
	server *httpapi.Server
	guests []guest // the last one is honest
}

// guest is an account for which nobody has vouched.
type guest struct {
	key     ed25519.PrivateKey
	project string
}

func newCounter(ctx context.Context) (*counter, error) {
	n, err := newNode()
	if err != nil {
		return nil, err
	}
	blobs, err := memory.New(memory.Config{Quota: diskSize})
	if err != nil {
		return nil, err
	}
	c := &counter{node: n, disk: disk{blobs}}
	c.server = httpapi.New(httpapi.Config{
		Requests: requests.New(requests.Config{Lifetime: ctx, Cluster: clusterID, Node: n, Members: alone{}, Public: c.disk, Refusal: protocol.AsError}),
		Uploads: uploads.New(uploads.Config{
			Cluster: clusterID, Node: n, Public: uploads.Area{Store: c.disk}, Spare: c.disk.spare,
			Network: func(*http.Request) netip.Prefix { return netip.Prefix{} }, Logger: slog.New(slog.DiscardHandler),
		}),
		Refusal: protocol.AsError,
	})
	for i := range guests + 1 {
		g := guest{ed25519.NewKeyFromSeed(bytes.Repeat([]byte{byte(i)}, ed25519.SeedSize)), fmt.Sprint("project-", i)}
		c.guests = append(c.guests, g)
		err = errors.Join(err, n.found(protocol.PublicKey(g.key), g.project))
	}
	return c, errors.Join(err, c.store(ctx, program()))
}

// store puts a blob there beforehand.
func (c *counter) store(ctx context.Context, b []byte) error {
	return c.disk.Store.Put(ctx, task.Sum(b), int64(len(b)), bytes.NewReader(b))
}

// ask hands a request to the handlers.
func (c *counter) ask(ctx context.Context, method, path string, header http.Header, body []byte) error {
	r, w := httptest.NewRequestWithContext(ctx, method, path, bytes.NewReader(body)), httptest.NewRecorder()
	r.Header = header
	c.server.ServeHTTP(w, r)
	if w.Code >= http.StatusMultipleChoices {
		return fmt.Errorf("refused with status %d: %q", w.Code, w.Body)
	}
	return nil
}

func (c *counter) upload(ctx context.Context, by guest, b []byte) error {
	digest, h := task.Sum(b), http.Header{}
	h.Set(protocol.HeaderKey, protocol.PublicKey(by.key).String())
	h.Set(protocol.HeaderSignature, protocol.EncodeSignature(protocol.SignUpload(by.key, clusterID, digest)))
	return c.ask(ctx, http.MethodPut, protocol.PathBlobs+digest.String(), h, b)
}

func (c *counter) submit(ctx context.Context, by guest, spec *task.JobSpec) error {
	q := c.request(task.Key{})
	e := protocol.Envelope{
		Version: protocol.Version, Cluster: clusterID, Session: q.Session, Opened: q.Opened, Number: q.Number,
		Purpose: protocol.PurposeSubmit, Payload: wire.Marshal(protocol.Submit{Project: by.project, Spec: protocol.EncodeSpec(spec)}),
	}
	e.Sign(by.key)
	return c.ask(ctx, http.MethodPost, protocol.PathRequests, http.Header{}, e.Encode())
}

func lines(size int) []byte {
	return bytes.Repeat(append(bytes.Repeat([]byte{'x'}, 1023), '\n'), size/1024)
}

// jobOfLines stores a file of some size, and returns a job that is split by its lines.
func (c *counter) jobOfLines(ctx context.Context, size int) (*task.JobSpec, error) {
	file := lines(size)
	indexer := indexing.NewIndexer(1024, 0, func(page []byte) error { return c.store(ctx, page) })
	index, err := indexer.Index(ctx, bytes.NewReader(file))
	if err != nil {
		return nil, err
	}
	spec := jobOf(0)
	spec.Split = index.Split("lines.txt")
	return spec, errors.Join(c.store(ctx, file), c.store(ctx, index.List()))
}

// median is how long something takes.
func median(do func(i int) error) (time.Duration, error) {
	var took []time.Duration
	for i := range samples {
		began := time.Now()
		if err := do(i); err != nil {
			return time.Since(began), err
		}
		took = append(took, time.Since(began))
	}
	slices.Sort(took)
	return took[samples/2], nil
}

// submissions is how long a newcomer's submission of a small file takes, while ten others submit large ones, each two at
// a time. The leader remembers the files that have passed, so the newcomer's are all new, and the others' are wrong at the end.
func submissions(ctx context.Context, attacked bool) (time.Duration, error) {
	defer time.Sleep(perWrite) // the leader's checks outlive their requests by one read
	var attackers sync.WaitGroup
	defer attackers.Wait()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	c, err := newCounter(ctx)
	if err != nil {
		return 0, err
	}
	var small [samples]*task.JobSpec
	for i := range small {
		if small[i], err = c.jobOfLines(ctx, (512+i)<<10); err != nil {
			return 0, err
		}
	}
	if attacked {
		large, err := c.jobOfLines(ctx, 16<<20)
		wrong := lines(16 << 20)
		wrong[len(wrong)-2] = 'y'
		if err := errors.Join(err, c.store(ctx, wrong)); err != nil {
			return 0, err
		}
		large.Split.Lines.Blob = task.Sum(wrong)
		for i := range 2 * guests {
			attackers.Go(func() {
				for pace.Sleep(ctx, time.Millisecond) {
					_ = c.submit(ctx, c.guests[i/2], large) // it is always refused
				}
			})
		}
		time.Sleep(perWrite) // they come first
	}
	return median(func(i int) error { return c.submit(ctx, c.guests[guests], small[i]) })
}

// uploadTime returns how long a newcomer's upload takes after ten others have uploaded all they could, in ever smaller blobs.
func uploadTime(ctx context.Context, attacked bool) (time.Duration, error) {
	c, err := newCounter(ctx)
	if err != nil {
		return 0, err
	}
	blob := func(size, who, n int) []byte { return fmt.Appendf(make([]byte, size), "%d %d", who, n) }
	if attacked {
		var attackers sync.WaitGroup
		for i := range guests {
			attackers.Go(func() {
				for size, n := 2<<20, 0; size >= 8<<10 && ctx.Err() == nil; n++ {
					if c.upload(ctx, c.guests[i], blob(size, i, n)) != nil {
						size /= 4
					}
				}
			})
		}
		attackers.Wait()
	}
	return median(func(n int) error { return c.upload(ctx, c.guests[guests], blob(16<<10, guests, n)) })
}

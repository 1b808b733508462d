package remote_test

import (
	"bytes"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/storage/parts"
	"github.com/sheafgrid/sheaf/task"
)

// origin serves one blob by range and by part, as coordinators and mirrors do.
func origin(b []byte) http.HandlerFunc {
	mux := http.NewServeMux()
	mux.Handle(protocol.PathBlobs+"{digest}", blobs(b, 0, false))
	mux.HandleFunc(protocol.PartPattern, func(w http.ResponseWriter, r *http.Request) {
		q, err := parts.Parse(r)
		if err == nil {
			err = parts.NewSender().Send(w, q, storage.BytesBlob(b)) // a Sender cannot be shared between bubbles
		}
		if err != nil {
			http.Error(w, err.Error(), http.StatusUnprocessableEntity)
		}
	})
	return mux.ServeHTTP
}

// fleet is three coordinators, a, b and c, and any number of mirrors. It counts the bytes of blobs that each sends.
type fleet struct {
	*network
	blob    []byte
	digest  task.Digest
	mirrors []protocol.Mirror
	log     bytes.Buffer

	counting sync.Mutex
	sent     map[string]int
	asked    map[string]int
}

func withFleet(t *testing.T, blob []byte, test func(t *testing.T, f *fleet)) {
	synctest.Test(t, func(t *testing.T) {
		f := &fleet{network: newNetwork(t), blob: blob, digest: task.Sum(blob), sent: map[string]int{}, asked: map[string]int{}}
		defer f.close()
		for _, host := range []string{"a", "b", "c"} {
			f.put(host, origin(blob))
		}
		test(t, f)
	})
}

// put makes a host answer requests for blobs with a handler.
func (f *fleet) put(host string, h http.HandlerFunc) {
	f.serve(host+":80", func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == protocol.PathMirrors {
			text(200, "application/json", asJSON(f.t, f.mirrors))(w, r)
			return
		}
		if len(host) > 1 && r.Header.Get(protocol.HeaderKey)+r.Header.Get(protocol.HeaderSignature)+r.Header.Get(protocol.HeaderDirect) != "" {
			f.t.Errorf("%s was sent the headers %v", host, r.Header)
		}
		f.counting.Lock()
		f.asked[host]++
		f.counting.Unlock()
		h(tap{w, func(p []byte) {
			f.counting.Lock()
			defer f.counting.Unlock()
			f.sent[host] += len(p)
		}}, r)
	})
}

func (f *fleet) announce(host string, region task.Region, h http.HandlerFunc) {
	f.put(host, h)
	f.mirrors = append(f.mirrors, protocol.Mirror{URL: "http://" + host, Region: region})
}

func (f *fleet) downloader() *remote.Downloader {
	c := f.config("http://a")
	c.Members = []protocol.Member{member("a", "http://a"), member("b", "http://b"), member("c", "http://c")}
	c.Logger = slog.New(slog.NewTextHandler(&f.log, nil))
	r, err := remote.Open(c)
	if err != nil {
		f.t.Fatal(err)
	}
	return remote.NewDownloader(r)
}

// download fetches the whole blob, checks it, and returns how long that took.
func (f *fleet) download(d *remote.Downloader, site remote.Site, length int64) time.Duration {
	f.t.Helper()
	began := time.Now()
	var got bytes.Buffer
	err := d.FromNearest(f.t.Context(), f.digest, site).Fetch(f.t.Context(), 0, length, &got)
	if err != nil || !bytes.Equal(got.Bytes(), f.blob) {
		f.t.Fatalf("got %d of %d bytes, equal: %t; error: %v", got.Len(), len(f.blob), bytes.Equal(got.Bytes(), f.blob), err)
	}
	synctest.Wait()
	return time.Since(began)
}

func (f *fleet) sentBy(hosts ...string) (sum int) {
	f.counting.Lock()
	defer f.counting.Unlock()
	for _, host := range hosts {
		sum += f.sent[host]
	}
	return sum
}

// tap shows a function what a handler is about to write.
type tap struct {
	http.ResponseWriter
	see func([]byte)
}

func (t tap) Write(p []byte) (int, error) {
	t.see(p)
	return t.ResponseWriter.Write(p)
}

func (t tap) Flush() { t.ResponseWriter.(http.Flusher).Flush() }

// throttled sends each response at so many bytes a second.
func throttled(rate int, h http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		whole := httptest.NewRecorder()
		h(whole, r)
		for name, values := range whole.Header() {
			w.Header()[name] = values
		}
		w.WriteHeader(whole.Code)
		for chunk := range slices.Chunk(whole.Body.Bytes(), rate) {
			_, _ = w.Write(chunk)
			w.(http.Flusher).Flush()
			select {
			case <-time.After(time.Second):
			case <-r.Context().Done():
				return
			}
		}
	}
}

func cutAfter(n int, h http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) { h(&breaking{w, n, false, r.Context()}, r) }
}

// encodedAs answers every request with a body that claims to be a part of a blob of some size.
func encodedAs(encoding string, size int, body []byte) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Encoding", encoding)
		w.Header().Set(protocol.HeaderSize, strconv.Itoa(size))
		_, _ = w.Write(body)
	}
}

const (
	mib    = protocol.PartSize
	window = 4 // parts in flight
)

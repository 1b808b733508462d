package remote_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/klauspost/compress/zstd"

	"github.com/sheafgrid/sheaf/client/remote"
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

func TestCoordinatorsShareADownloadEqually(t *testing.T) {
	b, _ := content(9 * mib)
	for _, length := range []int64{9 * mib, remote.ToTheEnd} {
		withFleet(t, b, func(t *testing.T, f *fleet) {
			f.download(f.downloader(), remote.Site{}, length)
			if f.sentBy("a") != 3*mib || f.sentBy("b") != 3*mib || f.sentBy("c") != 3*mib {
				t.Errorf("length %d: bytes sent: %v", length, f.sent)
			}
		})
	}
}

func TestRangesOfEveryShapeArrive(t *testing.T) {
	b := []byte(strings.Repeat("a line of text that compresses well\n", 3*mib/36))
	for name, serve := range map[string]func([]byte) http.HandlerFunc{"parts": origin, "ranges only": func(b []byte) http.HandlerFunc {
		mux := http.NewServeMux()
		mux.Handle(protocol.PathBlobs+"{digest}", blobs(b, 0, false))
		return mux.ServeHTTP
	}} {
		withFleet(t, b, func(t *testing.T, f *fleet) {
			for _, host := range []string{"a", "b", "c"} {
				f.put(host, serve(b))
			}
			d, size, total := f.downloader(), int64(len(b)), 0
			for _, c := range [][2]int64{{0, size}, {5, 1}, {mib - 1, 2}, {mib + 7, mib}, {size - 9, 9}, {2*mib - 3, remote.ToTheEnd}, {9, 0}} {
				var got bytes.Buffer
				err := d.FromCoordinators(f.digest).Fetch(t.Context(), c[0], c[1], &got)
				want := b[c[0]:]
				if c[1] != remote.ToTheEnd {
					want = want[:c[1]]
				}
				if total += len(want); err != nil || !bytes.Equal(got.Bytes(), want) {
					t.Errorf("%s, %v: got %d bytes, %v", name, c, got.Len(), err)
				}
			}
			if sent := f.sentBy("a", "b", "c"); (sent < total/10) != (name == "parts") {
				t.Errorf("%s: %d bytes were sent for %d", name, sent, total)
			}
			if err := d.FromCoordinators(f.digest).Fetch(t.Context(), size-1, 2, io.Discard); !protocol.HasCode(err, protocol.CodeInvalid) {
				t.Errorf("%s, past the end: %v", name, err)
			}
		})
	}
}

func TestASickCoordinatorCostsLittle(t *testing.T) {
	b, _ := content(12 * mib)
	for name, c := range map[string]struct {
		serve http.HandlerFunc
		most  time.Duration
	}{
		"dead":       {drop, 0},
		"frozen":     {hang, 3 * time.Second},
		"trickling":  {throttled(100, origin(b)), 3 * time.Second},
		"overloaded": {text(429, "application/json", `{"code":13,"error":"later"}`), 0},
	} {
		t.Run(name, func(t *testing.T) {
			withFleet(t, b, func(t *testing.T, f *fleet) {
				f.put("b", c.serve)
				d := f.downloader()
				first := f.download(d, remote.Site{}, 12*mib)
				asked := f.asked["b"]
				if second := f.download(d, remote.Site{}, 12*mib); first > c.most || second > 0 || f.asked["b"] > asked {
					t.Errorf("downloads took %s and %s, and asked it %d and %d times", first, second, asked, f.asked["b"]-asked)
				}
				f.put("b", origin(b))
				f.own.CloseIdleConnections()
				time.Sleep(10 * time.Second)
				before := f.sentBy("b")
				if f.download(d, remote.Site{}, 12*mib); f.sentBy("b")-before != 4*mib {
					t.Errorf("after it recovered, it sent %d bytes", f.sentBy("b")-before)
				}
			})
		})
	}
}

func TestCoordinatorsStandInForTheirBucket(t *testing.T) {
	b, _ := content(12 * mib)
	for name, c := range map[string]struct {
		bucket     http.HandlerFunc
		fromBucket int
	}{
		"healthy":       {blobs(b, 0, false), len(b)},
		"hangs up":      {drop, 0},
		"never answers": {hang, 0},
	} {
		t.Run(name, func(t *testing.T) {
			withFleet(t, b, func(t *testing.T, f *fleet) {
				f.put("bucket", c.bucket)
				for _, host := range []string{"a", "b", "c"} {
					f.put(host, func(w http.ResponseWriter, r *http.Request) {
						if r.Header.Get(protocol.HeaderDirect) == protocol.DirectWanted {
							http.Redirect(w, r, "http://bucket/blob", http.StatusTemporaryRedirect)
							return
						}
						origin(b)(w, r)
					})
				}
				ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
				defer cancel()
				var got bytes.Buffer
				err := f.downloader().FromCoordinators(f.digest).Fetch(ctx, 0, 12*mib, &got)
				if err != nil || !bytes.Equal(got.Bytes(), b) || f.sentBy("bucket") != c.fromBucket {
					t.Errorf("got %d bytes, %d of them from the bucket; error: %v", got.Len(), f.sentBy("bucket"), err)
				}
			})
		})
	}
}

func TestDownloadResumesAfterEveryBreak(t *testing.T) {
	b, _ := content(3 * mib)
	withFleet(t, b, func(t *testing.T, f *fleet) {
		for _, host := range []string{"a", "b", "c"} {
			f.put(host, cutAfter(100_000, origin(b)))
		}
		if took := f.download(f.downloader(), remote.Site{}, 3*mib); took > 0 || f.sentBy("a", "b", "c") != len(b) {
			t.Errorf("it took %s, and %d bytes were sent for %d", took, f.sentBy("a", "b", "c"), len(b))
		}
	})
}

// When the volunteer's own line is slow, every source looks overdue. That must end neither in a timeout nor in
// downloading everything twice.
func TestASlowLineIsNotATimeout(t *testing.T) {
	b, _ := content(24 * mib)
	withFleet(t, b, func(t *testing.T, f *fleet) {
		for _, host := range []string{"a", "b", "c"} {
			f.put(host, throttled(16<<10, origin(b)))
		}
		f.download(f.downloader(), remote.Site{}, 24*mib)
		if sent := f.sentBy("a", "b", "c"); sent > len(b)+window*mib {
			t.Errorf("%d bytes were sent for %d", sent, len(b))
		}
	})
}

func TestNearestSourcesServe(t *testing.T) {
	b, _ := content(4 * mib)
	for name, c := range map[string]struct {
		site remote.Site
		down string
		want map[string]int // MiB
	}{
		"no region":            {want: map[string]int{"world": 4}},
		"another country":      {site: remote.Site{Region: "FR"}, want: map[string]int{"world": 4}},
		"two in the country":   {site: remote.Site{Region: "DE"}, want: map[string]int{"de1": 2, "de2": 2}},
		"one of two is down":   {site: remote.Site{Region: "DE"}, down: "de1", want: map[string]int{"de2": 4}},
		"the smallest region":  {site: remote.Site{Region: "US-CA"}, want: map[string]int{"ca": 4}},
		"the next region":      {site: remote.Site{Region: "US-CA"}, down: "ca", want: map[string]int{"us": 4}},
		"the cache":            {site: remote.Site{Region: "DE", Cache: "http://room"}, want: map[string]int{"room": 4}},
		"the cache is down":    {site: remote.Site{Cache: "http://room"}, down: "room", want: map[string]int{"world": 4}},
		"a cache that is none": {site: remote.Site{Cache: "room"}, want: map[string]int{"world": 4}},
	} {
		t.Run(name, func(t *testing.T) {
			withFleet(t, b, func(t *testing.T, f *fleet) {
				for host, region := range map[string]task.Region{"world": "", "de1": "DE", "de2": "DE", "us": "US", "ca": "US-CA"} {
					f.announce(host, region, origin(b))
				}
				f.put("room", origin(b))
				if c.down != "" {
					f.put(c.down, drop)
				}
				f.download(f.downloader(), c.site, 4*mib)
				for host, sent := range f.sent {
					if sent != c.want[host]*mib {
						t.Errorf("bytes sent: %v, want MiB: %v", f.sent, c.want)
					}
				}
			})
		})
	}
}

func TestOnlyTheOwnerCanNameAPlainOrLocalSource(t *testing.T) {
	b, _ := content(1000)
	withFleet(t, b, func(t *testing.T, f *fleet) {
		f.announce("plain", "", origin(b))
		f.announce("localhost", "", origin(b))
		f.put("room", origin(b))
		c := f.config("https://a")
		c.PlainHTTP, c.Transport, c.Logger = false, withoutTLS{f.own}, slog.New(slog.NewTextHandler(&f.log, nil))
		r, err := remote.Open(c)
		if err != nil {
			t.Fatal(err)
		}
		d := remote.NewDownloader(r)
		f.download(d, remote.Site{}, 1000)
		f.download(d, remote.Site{Cache: "http://room"}, 1000)
		if len(f.asked) != 2 || f.sentBy("a") != 1000 || f.sentBy("room") != 1000 || strings.Count(f.log.String(), "cannot be used") != 2 {
			t.Errorf("bytes sent: %v; log: %s", f.sent, &f.log)
		}
	})
}

type withoutTLS struct{ http.RoundTripper }

func (w withoutTLS) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.URL.Scheme = "http"
	return w.RoundTripper.RoundTrip(r)
}

func TestAFailingMirrorIsLoggedAndAvoided(t *testing.T) {
	b, _ := content(3 * mib)
	wideWindow := []byte{0x28, 0xb5, 0x2f, 0xfd, 0, 20 << 3, 1, 0, 0} // a zstd frame that asks for 1 GiB
	for name, c := range map[string]struct {
		serve http.HandlerFunc
		cause string
	}{
		"hangs up":       {drop, "EOF"},
		"never answers":  {hang, "it sent 0 of 1048576 bytes in 10s"},
		"trickles":       {throttled(10, origin(b)), "of 1048576 bytes in 20s"},
		"breaks off":     {cutAfter(5000, origin(b)), "broke off after 5000 of 1048576 bytes"},
		"truncated file": {origin(b[:1000]), "blob "},
		"error page":     {text(502, "text/html", "<h1>Bad gateway</h1>"), "502 Bad Gateway"},
		"not a mirror":   {text(404, "text/html", "<h1>Not found</h1>"), "404 Not Found"},
		"login page":     {text(200, "text/html", "<h1>Sign in</h1>"), "a web page instead of blob"},
		"redirect": {func(w http.ResponseWriter, r *http.Request) {
			http.Redirect(w, r, "http://a", http.StatusTemporaryRedirect)
		}, "307 Temporary Redirect"},
		"ignores Range":     {text(200, "application/octet-stream", string(b)), "Range header was ignored"},
		"another range":     {another(b), "but the request began at byte"},
		"unknown encoding":  {encodedAs("br", len(b), b[:100]), "which was not requested"},
		"not zstd":          {encodedAs("zstd", len(b), b[:100]), "magic number"},
		"a huge zstd frame": {encodedAs("zstd", len(b), wideWindow), "exceed"},
	} {
		for _, kind := range []string{"mirror", "cache"} {
			t.Run(kind+" "+name, func(t *testing.T) {
				withFleet(t, b, func(t *testing.T, f *fleet) {
					site := remote.Site{}
					if f.announce("bad", "", c.serve); kind == "cache" {
						f.mirrors, site.Cache = nil, "http://bad"
					}
					d := f.downloader()
					took := f.download(d, site, 3*mib)
					asked := f.asked["bad"]
					if f.download(d, site, 3*mib); took > 20*time.Second || f.asked["bad"] > asked {
						t.Errorf("the first download took %s, and the second asked it %d times", took, f.asked["bad"]-asked)
					}
					if log := f.log.String(); strings.Count(log, "\n") != 1 || !strings.Contains(log, kind+"=http://bad") || !strings.Contains(log, c.cause) {
						t.Errorf("the log says %q, want one line with %q", log, c.cause)
					}
				})
			})
		}
	}
}

// The coordinators fail just when they are asked instead of the mirror, and recover a minute later.
func TestATricklingMirrorIsLeftAfterAnOutage(t *testing.T) {
	b, _ := content(mib)
	withFleet(t, b, func(t *testing.T, f *fleet) {
		f.announce("slow", "", throttled(100, origin(b)))
		recovery := time.Now().Add(time.Minute)
		for _, host := range []string{"a", "b", "c"} {
			f.put(host, func(w http.ResponseWriter, r *http.Request) {
				if time.Now().Before(recovery) {
					drop(w, r)
				}
				origin(b)(w, r)
			})
		}
		if took := f.download(f.downloader(), remote.Site{}, mib); took > 2*time.Minute {
			t.Errorf("the download took %s", took)
		}
	})
}

func TestAMirrorMayLackABlob(t *testing.T) {
	b, _ := content(12 * mib)
	withFleet(t, b, func(t *testing.T, f *fleet) {
		f.announce("full", "", text(404, "application/json", `{"code":10,"error":"too large for this mirror"}`))
		f.download(f.downloader(), remote.Site{}, 12*mib)
		if f.log.Len() > 0 || f.asked["full"] > 2*window {
			t.Errorf("it was asked %d times; log: %s", f.asked["full"], &f.log)
		}
	})
}

func TestOnlyTheLiarAmongMirrorsIsBlamed(t *testing.T) {
	b, _ := content(4 * mib)
	stale := bytes.Clone(b)
	for i := range 4 {
		stale[i*mib+77]++
	}
	encoder, _ := zstd.NewWriter(nil, zstd.WithWindowSize(mib), zstd.WithEncoderConcurrency(1))
	for name, serve := range map[string]http.HandlerFunc{
		"stale bytes":        origin(stale),
		"decompression bomb": encodedAs("zstd", len(b), bytes.Repeat(encoder.EncodeAll(make([]byte, mib), nil), 10_000)),
		"endless bytes": func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set(protocol.HeaderSize, strconv.Itoa(len(b)))
			endless(w, r)
		},
	} {
		t.Run(name, func(t *testing.T) {
			withFleet(t, b, func(t *testing.T, f *fleet) {
				f.announce("honest", "", origin(b))
				f.announce("liar", "", serve)
				d := f.downloader()
				transfer := d.FromNearest(t.Context(), f.digest, remote.Site{})
				var got bytes.Buffer
				if err := transfer.Fetch(t.Context(), 0, 4*mib, &got); err != nil || got.Len() != len(b) || bytes.Equal(got.Bytes(), b) {
					t.Fatalf("got %d bytes, %v", got.Len(), err)
				}
				transfer.Blame(bytes.NewReader(b), 0, 4*mib)
				time.Sleep(23 * time.Hour)
				f.download(d, remote.Site{}, 4*mib)
				if log := f.log.String(); strings.Count(log, "\n") != 1 || !strings.Contains(log, "sent wrong bytes") || !strings.Contains(log, "http://liar") {
					t.Errorf("the log says %q", log)
				}
				if f.sentBy("honest") != 6*mib {
					t.Errorf("bytes sent: %v", f.sent)
				}
			})
		})
	}
}

func TestCheckCache(t *testing.T) {
	for says, serve := range map[string]http.HandlerFunc{
		"<nil>":           text(404, "application/json", `{"code":10,"error":"there is no such blob"}`),
		"502 Bad Gateway": text(502, "text/html", "bad gateway"),
		"does not exist":  text(200, "application/octet-stream", "x"),
	} {
		server := httptest.NewServer(serve)
		if err := remote.CheckCache(t.Context(), server.URL); !strings.Contains(fmt.Sprint(err), says) {
			t.Errorf("got %v, want %q", err, says)
		}
		server.Close()
	}
}

type answering func() *http.Response

func (a answering) RoundTrip(*http.Request) (*http.Response, error) { return a(), nil }

// Whatever a source answers, a download ends with exactly the bytes that it asked for, or with an error.
func FuzzPartResponse(f *testing.F) {
	f.Add(200, "10", "", "", []byte("0123456789"))
	f.Add(206, "", "bytes 2-6/10", "", []byte("23456"))
	f.Add(200, "10", "", "zstd", []byte{0x28, 0xb5, 0x2f, 0xfd, 0x20, 5, 0x2b, 0, 0, 'x'})
	f.Fuzz(func(t *testing.T, status int, size, contentRange, encoding string, body []byte) {
		synctest.Test(t, func(t *testing.T) {
			c := newNetwork(t).config("http://a")
			c.Transport = answering(func() *http.Response {
				header := http.Header{protocol.HeaderSize: {size}, "Content-Range": {contentRange}, "Content-Encoding": {encoding}}
				return &http.Response{StatusCode: status, Header: header, ContentLength: -1, Body: io.NopCloser(bytes.NewReader(body))}
			})
			r, err := remote.Open(c)
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			var got bytes.Buffer
			if err = errors.Join(err, remote.NewDownloader(r).FromCoordinators(task.Digest{}).Fetch(ctx, 2, 5, &got)); (err == nil) != (got.Len() == 5) || got.Len() > 5 {
				t.Errorf("got %d bytes, %v", got.Len(), err)
			}
		})
	})
}

package remote_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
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

package remote_test

import (
	"bytes"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"

	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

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
		"breaks off":     {cutAfter(5000, origin(b)), "was interrupted after 5000 of 1048576 bytes"},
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

// Each part takes a little longer than the one before, so that none is slow compared with the last.
func TestAMirrorThatSlowsDownGraduallyIsLeft(t *testing.T) {
	b, _ := content(mib)
	withFleet(t, b, func(t *testing.T, f *fleet) {
		for _, host := range []string{"a", "b", "c"} {
			f.put(host, throttled(mib/4, origin(b)))
		}
		f.announce("tiring", "", origin(b))
		d := f.downloader()
		for seconds := 2; seconds < 60; seconds += 2 {
			f.put("tiring", throttled(mib/seconds, origin(b)))
			f.own.CloseIdleConnections()
			if took := f.download(d, remote.Site{}, mib); took > 20*time.Second {
				t.Fatalf("a part took %s, although a coordinator sends it in 3s", took)
			}
		}
		if !strings.Contains(f.log.String(), "mirror=http://tiring") {
			t.Errorf("the log says %q", &f.log)
		}
	})
}

func TestASlowLineIsNotTheMirrorsFault(t *testing.T) {
	b, _ := content(16 * mib)
	withFleet(t, b, func(t *testing.T, f *fleet) {
		f.announce("near", "", origin(b))
		d := f.downloader()
		f.download(d, remote.Site{}, 16*mib)
		for _, host := range []string{"a", "b", "c", "near"} {
			f.put(host, throttled(32<<10, origin(b)))
		}
		f.own.CloseIdleConnections()
		f.download(d, remote.Site{}, 16*mib)
		if sent := f.sentBy("a", "b", "c"); sent > 2*window*mib || f.log.Len() > 0 {
			t.Errorf("the coordinators sent %d bytes; log: %s", sent, &f.log)
		}
	})
}

func TestACacheFailsUntilItWorksAgain(t *testing.T) {
	b, _ := content(1000)
	withFleet(t, b, func(t *testing.T, f *fleet) {
		d, site := f.downloader(), remote.Site{Cache: "http://room"}
		for i, serve := range []http.HandlerFunc{origin(b), drop, origin(b)} {
			f.put("room", serve)
			f.own.CloseIdleConnections()
			f.download(d, site, 1000)
			time.Sleep(time.Hour)
			if err := d.CacheFailure(site.Cache); (err != nil) != (i == 1) {
				t.Errorf("after download %d: %v", i, err)
			}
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
				if log := f.log.String(); strings.Count(log, "\n") != 1 || !strings.Contains(log, "sent corrupt data") || !strings.Contains(log, "http://liar") {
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

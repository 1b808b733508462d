package remote_test

import (
	"bytes"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

const hubCommit = "0123456789abcdef0123456789abcdef01234567"

func modelOnHub(blob []byte) task.HubFile {
	return task.HubFile{Blob: task.Sum(blob), Repository: "lab/tiny", Commit: hubCommit, File: "m.gguf"}
}

func plainFile(b []byte) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(b))
	}
}

func redirectTo(address string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Location", address)
		w.WriteHeader(http.StatusFound)
	}
}

// fetchPieces downloads a blob piece by piece, as a client reads a model.
func fetchPieces(t *testing.T, d *remote.Downloader, blob []byte, site remote.Site, endpoint string, file task.HubFile) {
	t.Helper()
	var got bytes.Buffer
	for from := 0; from < len(blob); from += mib {
		transfer := d.FromNearest(t.Context(), task.Sum(blob), site)
		transfer.UseHub(endpoint, []task.HubFile{file})
		if err := transfer.Fetch(t.Context(), int64(from), int64(min(mib, len(blob)-from)), &got); err != nil {
			t.Fatal(err)
		}
	}
	if !bytes.Equal(got.Bytes(), blob) {
		t.Fatal("the download differs from the blob")
	}
}

// hubDownloader reaches the fleet's hosts under https:// too.
func (f *fleet) hubDownloader() *remote.Downloader {
	c := f.config("http://a")
	c.Transport = withoutTLS{f.own}
	c.Logger = slog.New(slog.NewTextHandler(&f.log, nil))
	r, err := remote.Open(c)
	if err != nil {
		f.t.Fatal(err)
	}
	return remote.NewDownloader(r)
}

func TestTheHubIsAskedOnceWhereAModelIs(t *testing.T) {
	t.Setenv("HF_TOKEN", "secret")
	b, _ := content(3*mib + 5)
	withFleet(t, b, func(t *testing.T, f *fleet) {
		f.put("hub.test", func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path != "/lab/tiny/resolve/"+hubCommit+"/m.gguf" || r.Header.Get("Authorization")+r.Header.Get("Range") != "" {
				t.Errorf("the hub was asked for %s with %v", r.URL, r.Header)
			}
			redirectTo("https://cdn.test/signed?until=later")(w, r)
		})
		f.put("cdn.test", plainFile(b))
		d := f.hubDownloader()
		for round := 1; round <= 2; round++ {
			fetchPieces(t, d, b, remote.Site{}, "https://hub.test", modelOnHub(b))
			if f.sentBy("cdn.test") != round*len(b) || f.sentBy("a") > 0 || f.asked["hub.test"] != round {
				t.Errorf("bytes sent: %v; requests: %v; log: %s", f.sent, f.asked, &f.log)
			}
			time.Sleep(time.Hour) // the signed address expires
		}
	})
}

func TestTheClusterStandsInForTheHub(t *testing.T) {
	b, _ := content(3 * mib)
	for name, c := range map[string]struct {
		hub   http.HandlerFunc
		cause string
	}{
		"hangs up":            {drop, "EOF"},
		"never answers":       {hang, "it sent 0 of 1048576 bytes in 10s"},
		"breaks off":          {cutAfter(5000, plainFile(b)), "was interrupted after 5000"},
		"has been gated":      {text(401, "text/plain", "no access"), "401 Unauthorized"},
		"limits requests":     {text(429, "text/plain", "later"), "429 Too Many Requests"},
		"has a shorter file":  {plainFile(b[:1000]), "ends at byte 1000"},
		"ignores Range":       {text(200, "application/octet-stream", string(b)), "Range header was ignored"},
		"redirects in a loop": {redirectTo("/again"), "too often"},
		"redirects to HTTP":   {redirectTo("http://cdn.test/m"), "not allowed"},
		"adds a login":        {redirectTo("https://name:word@cdn.test/m"), "not allowed"},
	} {
		t.Run(name, func(t *testing.T) {
			withFleet(t, b, func(t *testing.T, f *fleet) {
				f.put("hub.test", c.hub)
				f.put("cdn.test", plainFile(b))
				fetchPieces(t, f.hubDownloader(), b, remote.Site{}, "https://hub.test", modelOnHub(b))
				if log := f.log.String(); strings.Count(log, "\n") != 1 || !strings.Contains(log, c.cause) || f.sentBy("cdn.test") > 0 {
					t.Errorf("bytes sent: %v; log: %s", f.sent, log)
				}
			})
		})
	}
}

func TestWhenTheHubIsNotAsked(t *testing.T) {
	b, _ := content(1000)
	invalid := modelOnHub(b)
	invalid.File = "../m.gguf"
	for name, c := range map[string]struct {
		endpoint string
		file     task.HubFile
		site     remote.Site
		mirror   bool
	}{
		"it is forbidden":      {file: modelOnHub(b)},
		"the name is invalid":  {endpoint: "https://hub.test", file: invalid},
		"it has another file":  {endpoint: "https://hub.test", file: modelOnHub(nil)},
		"there is a mirror":    {endpoint: "https://hub.test", file: modelOnHub(b), mirror: true},
		"the site has a cache": {endpoint: "https://hub.test", file: modelOnHub(b), site: remote.Site{Cache: "http://room"}},
	} {
		t.Run(name, func(t *testing.T) {
			withFleet(t, b, func(t *testing.T, f *fleet) {
				f.put("hub.test", plainFile(b))
				if c.mirror {
					f.announce("world", "", origin(b))
				}
				fetchPieces(t, f.hubDownloader(), b, c.site, c.endpoint, c.file)
				if f.asked["hub.test"] > 0 {
					t.Errorf("requests: %v", f.asked)
				}
			})
		})
	}
}

// This test has real connections, since those are what is guarded and counted. All its servers are on loopback.
func TestAHubMayBeLocalButMayNotRedirectToOtherLocalServers(t *testing.T) {
	b, _ := content(mib)
	serve := func(h http.Handler) *httptest.Server {
		s := httptest.NewServer(h)
		t.Cleanup(s.Close)
		return s
	}
	var connections atomic.Int64
	neighbour := httptest.NewUnstartedServer(plainFile(b))
	neighbour.Config.ConnState = func(net.Conn, http.ConnState) { connections.Add(1) }
	neighbour.StartTLS()
	defer neighbour.Close()
	coordinator := http.NewServeMux()
	coordinator.Handle(protocol.PathMirrors, text(200, "application/json", "[]"))
	coordinator.Handle("/", origin(b))
	renamed := http.NewServeMux()
	renamed.Handle("/", redirectTo("/new"))
	renamed.Handle("/new", plainFile(b))

	for hub, want := range map[*httptest.Server]string{serve(renamed): "", serve(redirectTo(neighbour.URL)): remote.ErrLocalAddress.Error()} {
		var log strings.Builder
		r, err := remote.Open(remote.Config{URLs: []string{serve(coordinator).URL}, Random: rand.New(rand.NewPCG(1, 2)), Logger: slog.New(slog.NewTextHandler(&log, nil))})
		if err != nil {
			t.Fatal(err)
		}
		fetchPieces(t, remote.NewDownloader(r), b, remote.Site{}, hub.URL, modelOnHub(b))
		r.Close()
		if got := log.String(); (got == "") != (want == "") || !strings.Contains(got, want) || connections.Load() > 0 {
			t.Errorf("the neighbour saw %d events, and the log says %q; want %q", connections.Load(), got, want)
		}
		if want == "" && r.Moved() < mib {
			t.Errorf("only %d bytes count towards the daily limit", r.Moved())
		}
	}
}

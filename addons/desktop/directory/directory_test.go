package directory_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sheafgrid/sheaf/addons/desktop/directory"
	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/internal/text/textfile"
	"github.com/sheafgrid/sheaf/lab/coordinatortest"
	"github.com/sheafgrid/sheaf/protocol"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

var (
	pinned = "https://a.test/#sha256=" + strings.Repeat("ab", 32)
	sample = "# Clusters\n\n" + pinned + "\t# ours\nb.test:7710\nhttps://B.test:7710/\njavascript:\x1b[2J\n"
)

func TestParse(t *testing.T) {
	want := &directory.List{
		Entries: []directory.Entry{{URLs: []string{pinned}, Referrer: remote.Internet}, {URLs: []string{"https://b.test:7710"}, Referrer: remote.Internet}},
		Skipped: []string{`line 6: "javascript:\x1b[2J" is not a valid cluster address`},
	}
	for _, mark := range []string{"", "\ufeff", "\xff\xfe"} {
		for _, end := range []string{"\n", "\r\n", "\r"} {
			got, err := directory.Parse(textfile.Like([]byte(mark), []byte(strings.ReplaceAll(sample, "\n", end))), remote.Internet)
			if err != nil || !reflect.DeepEqual(got, want) {
				t.Errorf("with %q and %q: %+v, %v", mark, end, got, err)
			}
		}
	}
	for file, want := range map[string]string{
		"# nothing":                      "no clusters; ",
		strings.Repeat("a.test\n", 1000): "1000 entries",
		`{"partners":[{}` + strings.Repeat(",{}", 999) + "]}": "1000 entries",
		`{"partners":[{}]}`:      "entry 1: it has 0 addresses",
		`{"partners":7}`:         "not in the format",
		"<!doctype html>":        "web page",
		"https://me:pw@a.test":   "line 1",
		"sheaf partners 1\n{}\n": "no signature",
		"\x1f\x8b":               "gzip",
	} {
		_, err := directory.Parse([]byte(file), remote.Internet)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.30q: got %v, want %q", file, err, want)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add([]byte(sample))
	f.Add([]byte(`{"cluster":{"urls":["a.test"],"key":"k"},"partners":[{}],"closing":{"successor":{"urls":["\u202e"]}}}`))
	f.Fuzz(func(t *testing.T, file []byte) {
		list, err := directory.Parse(file, remote.Internet)
		if err != nil {
			return
		}
		shown := strings.Join(list.Skipped, "")
		for _, e := range list.Entries {
			_, err := protocol.ParseAddress(e.URLs[0])
			must(t, err)
			shown += strings.Join(e.URLs, "")
		}
		if shown != quantity.Printable(shown) {
			t.Errorf("%q is not printable", shown)
		}
	})
}

// serve serves files on loopback, and counts the requests.
func serve(t *testing.T, files map[string]string) (address string, requests *atomic.Int64) {
	requests = new(atomic.Int64)
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requests.Add(1)
		w.Header().Set("Content-Type", "application/json")
		if files[r.URL.Path] == "" {
			w.WriteHeader(http.StatusNotFound)
		}
		fmt.Fprint(w, files[r.URL.Path])
	}))
	t.Cleanup(s.Close)
	return s.URL, requests
}

func TestSurvey(t *testing.T) {
	c := coordinatortest.New(t, 1)
	defer c.Stop()
	admin := c.Operator()
	admin.Do(protocol.PurposeSetProfile, protocol.SetProfile{Name: new("North"), Institution: new("A university")})
	admin.Do(protocol.PurposeCreateProject, protocol.CreateProject{Name: "stars"})
	target, err := url.Parse(c.URLs()[0])
	must(t, err)
	genuine := httptest.NewServer(&httputil.ReverseProxy{Transport: c.Client().Transport, Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(target) }})
	defer genuine.Close()
	hostile, _ := serve(t, map[string]string{
		protocol.PathCluster:        string(c.Get(protocol.PathCluster)),
		protocol.PathProjects:       `[{"name":"\u001b[2J"}` + strings.Repeat(`,{"name":"spam"}`, 5000) + `]`,
		protocol.PathProfile:        `{"name":"a\u001b[2J","institution":"\u202eb"}`,
		protocol.PathOverview:       `{"fleet":{"active":-5}}`,
		protocol.PathSignedPartners: "junk",
	})
	dead, _ := serve(t, nil)
	var entries []string
	for _, e := range [][2]string{{hostile, ""}, {genuine.URL, "wrong"}, {genuine.URL, c.Ref().Key}, {genuine.URL, ""}, {dead, ""}} {
		entries = append(entries, fmt.Sprintf(`{"cluster":{"urls":[%q],"key":%q}}`, e[0], e[1]))
	}
	web, _ := serve(t, map[string]string{"/list.json": `{"partners":[` + strings.Join(entries, ",") + `]}`})
	list, err := directory.Read(t.Context(), remote.Config{}, web+"/list.json")
	must(t, err)
	s := list.Survey(t.Context(), remote.Config{})
	var got []string
	for _, k := range s.Clusters {
		got = append(got, fmt.Sprint(k.Name, "|", k.Institution, "|", k.Projects[0], "|", k.MoreProjects, "|", k.Load))
	}
	want := []string{"||spam|4988|no jobs right now, 0 active machines", "North|A university|stars|0|no jobs right now, 0 active machines"}
	if !slices.Equal(got, want) || len(s.Unavailable) != 2 || !strings.Contains(s.Unavailable[0].Problem, "does not have the key") {
		t.Errorf("got %q, and unavailable %+v", got, s.Unavailable)
	}

	for _, path := range []string{"", "/give", "/partners", protocol.PathPartners, protocol.PathSignedPartners} {
		list, err := directory.Read(t.Context(), remote.Config{}, directory.Short(genuine.URL)+path)
		if err != nil || len(list.Entries) != 1 || list.Entries[0].Key != c.Ref().Key {
			t.Errorf("at %q: %+v, %v", path, list, err)
		}
	}
	list, err = directory.Fetch(t.Context(), remote.Config{}, hostile)
	if err != nil || len(list.Entries) != 1 {
		t.Errorf("a cluster without a partner list: %+v, %v", list, err)
	}
}

func TestFileCannotPointToThisMachine(t *testing.T) {
	printer, requests := serve(t, nil)
	path := filepath.Join(t.TempDir(), "list.txt")
	must(t, os.WriteFile(path, []byte(printer), 0o600))
	list, err := directory.Read(t.Context(), remote.Config{}, path)
	must(t, err)
	s := list.Survey(t.Context(), remote.Config{})
	if !s.Unavailable[0].Local || requests.Load() > 0 {
		t.Errorf("got %+v after %d requests", s, requests.Load())
	}
	list.AllowLocal()
	list.Survey(t.Context(), remote.Config{})
	if requests.Load() == 0 {
		t.Error("the address is still refused after AllowLocal")
	}
}

// silence is a network in which no server ever answers.
type silence struct{}

func (silence) RoundTrip(r *http.Request) (*http.Response, error) {
	<-r.Context().Done()
	return nil, r.Context().Err()
}

func TestSilentClustersTakeBoundedTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for entries, limit := range map[int]time.Duration{16: 8 * time.Second, 100: 32 * time.Second} {
			list, began := directory.List{Entries: slices.Repeat([]directory.Entry{{URLs: []string{"https://a.test"}}}, entries)}, time.Now()
			s := list.Survey(t.Context(), remote.Config{Transport: silence{}})
			if len(s.Unavailable) != entries || time.Since(began) > limit {
				t.Errorf("%d of %d entries failed, after %s", len(s.Unavailable), entries, time.Since(began))
			}
		}
	})
}

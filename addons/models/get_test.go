package models

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/publisher/software"
)

var commit = strings.Repeat("a", 40)

// troubledHub serves the public model lab/tiny, whose files contain their names. trouble may answer instead.
func troubledHub(t *testing.T, trouble func(w http.ResponseWriter, r *http.Request) bool) *Store {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case trouble(w, r):
		case !strings.Contains(r.URL.Path, "lab/tiny"):
			w.WriteHeader(http.StatusUnauthorized)
		case strings.HasPrefix(r.URL.Path, "/api/"):
			_ = json.NewEncoder(w).Encode(map[string]any{"sha": commit, "siblings": []file{{Name: "m-Q4_K_M.gguf", Size: 13}, {Name: "m-Q8_0.gguf", Size: 11}}})
		default:
			http.ServeContent(w, r, "", time.Time{}, strings.NewReader(path.Base(r.URL.Path)))
		}
	}))
	t.Cleanup(server.Close)
	return &Store{Endpoint: server.URL, Cache: t.TempDir(), Work: t.TempDir()}
}

// cache puts some files of lab/tiny into the cache.
func cache(t *testing.T, s *Store, names string) {
	files := map[string]string{"refs/main": commit}
	for name := range strings.FieldsSeq(names) {
		files[path.Join("snapshots", commit, name)] = name
	}
	for name, content := range files {
		local := filepath.Join(s.Cache, "models--lab--tiny", name)
		if err := os.MkdirAll(filepath.Dir(local), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(local, []byte(content), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

// wantGGUF checks a part of the model's contents, or of the error.
func wantGGUF(t *testing.T, s *Store, name, want string) {
	t.Helper()
	found, err := s.GGUF(t.Context(), t.TempDir(), name)
	got := fmt.Sprint("error: ", err)
	if err == nil {
		content, _ := os.ReadFile(found.Inputs[0].File)
		got = "weights: " + string(content)
	}
	if !strings.Contains(got, want) {
		t.Errorf("%s: got %q, want %q", name, got, want)
	}
}

func TestTheCacheNeverStandsInForAFailingHub(t *testing.T) {
	for _, k := range []struct {
		status, times int
		body, want    string
	}{
		{http.StatusTooManyRequests, maxRetries, "", "weights: m-Q8_0.gguf"},
		{http.StatusBadGateway, maxRetries, "", "weights: m-Q8_0.gguf"},
		{http.StatusServiceUnavailable, maxRetries + 1, "", "status 503"},
		{http.StatusForbidden, 1, "", "no access"},
		{http.StatusOK, 1, "<html>", "not valid"},
		{http.StatusOK, 1, `{"sha": "` + commit + `"}`, "not valid"},
	} {
		s := troubledHub(t, func(w http.ResponseWriter, _ *http.Request) bool {
			if k.times--; k.times >= 0 {
				w.Header().Set("Retry-After", "0")
				w.WriteHeader(k.status)
				fmt.Fprint(w, k.body)
			}
			return k.times >= 0
		})
		cache(t, s, "m-Q4_K_M.gguf")
		wantGGUF(t, s, "lab/tiny", k.want)
		wantGGUF(t, s, "lab/tiny", "weights: m-Q8_0.gguf")
	}
}

func TestTheHubSetsThePause(t *testing.T) {
	for _, k := range []struct {
		status        int
		header, value string
		want          time.Duration
	}{
		{http.StatusTooManyRequests, "RateLimit", `"api";r=0;t=55`, 55 * time.Second},
		{http.StatusTooManyRequests, "RateLimit", `"api";r=0;t=86400`, 5 * time.Minute},
		{http.StatusBadGateway, "RateLimit", `"api";r=499;t=300`, 2 * time.Second},
		{http.StatusServiceUnavailable, "Retry-After", "7", 7 * time.Second},
	} {
		response := http.Response{StatusCode: k.status, Header: http.Header{}}
		response.Header.Set(k.header, k.value)
		if got := waitAfter(response, 2); got != k.want {
			t.Errorf("%+v: got %v", k, got)
		}
	}
}

func TestABrokenDownloadIsResumed(t *testing.T) {
	for _, knowsRanges := range []bool{true, false} {
		var ranges []string
		s := troubledHub(t, func(w http.ResponseWriter, r *http.Request) bool {
			if strings.HasPrefix(r.URL.Path, "/api/") {
				return false
			}
			if ranges = append(ranges, r.Header.Get("Range")); len(ranges) == 1 {
				w.Header().Set("Content-Length", "11")
				fmt.Fprint(w, "m-Q8")
			} else if !knowsRanges {
				r.Header.Del("Range")
			}
			return len(ranges) == 1
		})
		wantGGUF(t, s, "lab/tiny", "weights: m-Q8_0.gguf")
		if got := strings.Join(ranges, ","); got != ",bytes=4-" {
			t.Errorf("the ranges were %q", got)
		}
	}
}

func TestAnExpiredTokenBlocksOnlyPrivateModels(t *testing.T) {
	s := troubledHub(t, func(w http.ResponseWriter, r *http.Request) bool {
		hasToken := r.Header.Get("Authorization") != ""
		if hasToken {
			w.WriteHeader(http.StatusUnauthorized)
		}
		return hasToken
	})
	s.Token = "expired"
	wantGGUF(t, s, "lab/tiny", "weights: m-Q8_0.gguf")
	wantGGUF(t, s, "lab/secret", "rejected your token")
}

func TestAPartialCacheIsNotUsedOffline(t *testing.T) {
	s := &Store{Offline: true, Cache: t.TempDir(), Work: t.TempDir()}
	cache(t, s, "m-Q4_K_M.gguf")
	wantGGUF(t, s, "lab/tiny", "end the name with :FILE")
	wantGGUF(t, s, "lab/tiny:Q4_K_M", "weights: m-Q4_K_M.gguf")
	cache(t, s, "m-Q8_0.gguf")
	wantGGUF(t, s, "lab/tiny", "weights: m-Q8_0.gguf")

	s.Cache = t.TempDir()
	for i, name := range []string{"config.json", "model-00002-of-00002.safetensors", "model-00001-of-00002.safetensors"} {
		cache(t, s, name)
		if err := s.Add(t.Context(), new(software.Models), Ref{Name: "lab/tiny", Revision: "main"}, nil); (err == nil) != (i == 2) {
			t.Errorf("after %s: got %v", name, err)
		}
	}
}

func TestSmallHeadsComeWithTheWeights(t *testing.T) {
	files := []file{{Name: "model.safetensors", Size: 2e9}, {Name: "sparse_linear.pt", Size: 4e3}, {Name: "model.fp8.safetensors", Size: 5e8}}
	if got, err := needed(files, "", nil); err != nil || len(got) != 2 || got[1] != files[1] {
		t.Errorf("got %v, %v", got, err)
	}
}

func TestALaterRunContinuesADownload(t *testing.T) {
	var ranges []string
	s := troubledHub(t, func(w http.ResponseWriter, r *http.Request) bool {
		if strings.HasPrefix(r.URL.Path, "/api/") {
			return false
		}
		ranges = append(ranges, r.Header.Get("Range"))
		switch len(ranges) {
		case 1:
			w.Header().Set("Content-Length", "11")
			fmt.Fprint(w, "m-Q8")
		case 2:
			w.WriteHeader(http.StatusForbidden)
		}
		return len(ranges) <= 2
	})
	wantGGUF(t, s, "lab/tiny", "no access")
	wantGGUF(t, s, "lab/tiny", "weights: m-Q8_0.gguf")
	if got := strings.Join(ranges, ","); got != ",bytes=4-,bytes=4-" {
		t.Errorf("the ranges were %q", got)
	}
}

func TestOthersFindADownloadInTheCache(t *testing.T) {
	s := troubledHub(t, func(http.ResponseWriter, *http.Request) bool { return false })
	wantGGUF(t, s, "lab/tiny", "weights: m-Q8_0.gguf")
	wantGGUF(t, &Store{Offline: true, Cache: s.Cache, Work: t.TempDir()}, "lab/tiny", "weights: m-Q8_0.gguf")
}

func TestAnotherCachedRevisionIsNamed(t *testing.T) {
	s := &Store{Offline: true, Cache: t.TempDir(), Work: t.TempDir()}
	cache(t, s, "m-Q8_0.gguf")
	wantGGUF(t, s, "lab/tiny@v2", "write lab/tiny@"+commit)
	wantGGUF(t, s, "lab/tiny@"+commit, "weights: m-Q8_0.gguf")
}

func TestATildeMeansTheHomeDirectory(t *testing.T) {
	t.Setenv("HF_HOME", "~/models")
	t.Setenv("HF_HUB_CACHE", "")
	home, err := os.UserHomeDir()
	if got := UserStore().Cache; err == nil && got != filepath.Join(home, "models", "hub") {
		t.Errorf("the cache is %s", got)
	}
}

package s3_test

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"

	"github.com/sheafgrid/sheaf/addons/s3"
	"github.com/sheafgrid/sheaf/lab/storagetest"
	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/task"
)

// busy is a server that keeps objects, and asks to slow down once at each step.
type busy struct {
	mu      sync.Mutex
	asked   map[string]bool
	parts   map[string][]byte
	objects map[string][]byte
}

func (s *busy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	b, err := io.ReadAll(r.Body)
	s.mu.Lock()
	defer s.mu.Unlock()
	q := r.URL.Query()
	step := r.Method + r.URL.Path + q.Get("partNumber") + q.Get("uploadId")
	if err != nil || !s.asked[step] {
		s.asked[step] = true
		w.WriteHeader(http.StatusServiceUnavailable)
		fmt.Fprint(w, `<Error><Code>SlowDown</Code><Message>Please reduce your request rate.</Message></Error>`)
		return
	}
	switch {
	case r.Method == http.MethodPost && q.Has("uploads"):
		fmt.Fprint(w, `<InitiateMultipartUploadResult><UploadId>one</UploadId></InitiateMultipartUploadResult>`)
	case r.Method == http.MethodPost:
		for i := range len(s.parts) {
			s.objects[r.URL.Path] = append(s.objects[r.URL.Path], s.parts[fmt.Sprint(i+1)]...)
		}
		fmt.Fprint(w, `<CompleteMultipartUploadResult><Bucket>sheaf</Bucket><ETag>"x"</ETag></CompleteMultipartUploadResult>`)
	case q.Has("partNumber"):
		s.parts[q.Get("partNumber")] = b
		w.Header().Set("ETag", `"x"`)
	default:
		s.objects[r.URL.Path] = b
	}
}

// TestBusyServer: a server that asks to slow down in the middle of an upload gets the rest a moment
// later, and not all of it anew.
func TestBusyServer(t *testing.T) {
	for _, size := range []int{1000, 3 * storage.ChunkSize, 8 * storage.ChunkSize, 17*storage.ChunkSize + 5} {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			t.Parallel()
			kept := &busy{asked: map[string]bool{}, parts: map[string][]byte{}, objects: map[string][]byte{}}
			server := httptest.NewServer(kept)
			defer server.Close()
			s := open(t, s3.Config{Endpoint: server.URL, Bucket: "sheaf", Keys: s3.NewKeys("a", "s")})
			b := storagetest.Random(size, 1)
			d := task.Sum(b)
			if err := s.Put(t.Context(), d, int64(size), io.MultiReader(bytes.NewReader(b))); err != nil {
				t.Fatal(err)
			}
			if got := kept.objects["/sheaf/blob/"+d.String()]; !bytes.Equal(got, b) {
				t.Errorf("it keeps %d bytes with digest %s, want %d with %s", len(got), task.Sum(got), size, d)
			}
		})
	}
}

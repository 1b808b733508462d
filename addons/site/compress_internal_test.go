package site

import (
	"compress/gzip"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/coordinator/answer"
)

func TestCompressed(t *testing.T) {
	script := strings.Repeat("let a = 1;\n", 1000)
	get := func(accepted string, h answer.Handler) (*httptest.ResponseRecorder, error) {
		w, r := httptest.NewRecorder(), httptest.NewRequest("GET", "/", nil)
		r.Header.Set("Accept-Encoding", accepted)
		return w, compressed(h)(w, r)
	}
	file := func(encoding string) answer.Handler {
		return func(w http.ResponseWriter, _ *http.Request) error {
			if encoding != "" {
				w.Header().Set("Content-Encoding", encoding)
			}
			_, err := io.WriteString(w, script)
			return err
		}
	}

	w, _ := get("gzip, br, zstd", file(""))
	unpacked, err := gzip.NewReader(w.Body)
	if err != nil {
		t.Fatal(err)
	}
	if got, _ := io.ReadAll(unpacked); string(got) != script || w.Header().Get("Content-Encoding") != "gzip" {
		t.Errorf("a browser got %d of %d bytes, with the header %v", len(got), len(script), w.Header())
	}
	if w, _ := get("", file("")); w.Body.String() != script {
		t.Error("a client that did not ask for compression got a changed file")
	}
	if w, _ := get("gzip, br", file("br")); w.Body.String() != script || w.Header().Get("Content-Encoding") != "br" {
		t.Error("a compressed file was compressed again")
	}

	w, err = get("gzip", func(http.ResponseWriter, *http.Request) error { return io.EOF })
	if w.WriteHeader(http.StatusNotFound); err != io.EOF || w.Code != http.StatusNotFound {
		t.Errorf("a refusal became error %v and status %d", err, w.Code)
	}
}

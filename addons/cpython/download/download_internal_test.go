package download

import (
	"bytes"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sheafgrid/sheaf/addons/cpython"
	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher/account"
	"github.com/sheafgrid/sheaf/publisher/software"
	"github.com/sheafgrid/sheaf/task"
)

// droppingWriter breaks the connection when the server has written for the 50th time.
type droppingWriter struct {
	http.ResponseWriter
	writes *atomic.Int32
}

func (w droppingWriter) Write(p []byte) (int, error) {
	if w.writes.Add(1) == 50 {
		panic(http.ErrAbortHandler)
	}
	return w.ResponseWriter.Write(p)
}

func TestFetchPython(t *testing.T) {
	mux := http.NewServeMux()
	var writes atomic.Int32
	serve := func(named, sent []byte) task.Digest {
		mux.HandleFunc(protocol.PathBlobs+task.Sum(named).String(), func(w http.ResponseWriter, r *http.Request) {
			http.ServeContent(droppingWriter{w, &writes}, r, "", time.Time{}, bytes.NewReader(sent))
		})
		return task.Sum(named)
	}
	module := bytes.Repeat([]byte("abc"), protocol.PartSize)
	added := cpython.WrapLicenses([]byte("added"))
	view := protocol.PythonView{
		Data: serve(module, module), Science: serve([]byte("right"), []byte("wrong")),
		ScienceLicenses: serve(added, added),
	}
	mux.HandleFunc(protocol.PathPython, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		json.NewEncoder(w).Encode(view)
	})
	server := httptest.NewServer(mux)
	defer server.Close()
	r, err := remote.Open(remote.Config{URLs: []string{server.URL}, Patience: time.Minute, Random: remote.NewRandom(), Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	c, dir := Cluster{account.New(r, nil), t.Logf}, t.TempDir()
	defer r.Close()

	err = c.Fetch(t.Context(), filepath.Join(dir, software.Data.File()))
	if err != nil || writes.Load() < 50 {
		t.Fatalf("got %v after %d writes, want success after a dropped connection", err, writes.Load())
	}
	err = c.Fetch(t.Context(), filepath.Join(dir, software.Science.File()))
	if !strings.Contains(fmt.Sprint(err), "wrong digest") {
		t.Errorf("a damaged runtime gave %v", err)
	}
	for name, want := range map[string]string{
		"python-data.wasm": string(module), "python-science.wasm": "",
		"python-science-licenses.txt": "added",
	} {
		got, _ := os.ReadFile(filepath.Join(dir, name))
		if string(got) != want {
			t.Errorf("%s: got %.20q, want %.20q", name, got, want)
		}
	}
}

func TestOnlySlowDownloadsReportProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for pause, want := range map[time.Duration]int{time.Millisecond: 0, time.Minute: 10} {
			lines := 0
			b := progressBuffer{data: make([]byte, 0, 100), logf: func(string, ...any) { lines++ }, toldAt: time.Now()}
			for range 100 {
				time.Sleep(pause)
				b.Write([]byte{0})
			}
			if lines != want {
				t.Errorf("a byte every %v: got %d lines, want %d", pause, lines, want)
			}
		}
	})
}

package referee

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/fsutil/userdir"
	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/account"
	"github.com/sheafgrid/sheaf/task"
)

func TestASharedInputIsDownloadedOnce(t *testing.T) {
	for _, name := range []string{"XDG_CACHE_HOME", "HOME", "LocalAppData"} {
		t.Setenv(name, t.TempDir())
	}
	input := []byte("an input of every task")
	var downloads atomic.Int32
	started, finish := make(chan struct{}), make(chan struct{})
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if downloads.Add(1) == 1 {
			close(started)
		}
		<-finish
		w.Header().Set(protocol.HeaderSize, strconv.Itoa(len(input)))
		w.Write(input)
	}))
	defer server.Close()
	r, err := remote.Open(remote.Config{URLs: []string{server.URL}, Patience: time.Minute, Random: remote.NewRandom(), Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()

	s := &store{account: account.New(r, nil)}
	var tasks sync.WaitGroup
	for range 16 {
		tasks.Go(func() {
			file, err := s.open(t.Context(), task.Sum(input), smallFile)
			if err != nil {
				t.Error(err)
				return
			}
			file.Close()
		})
	}
	<-started
	late, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := s.open(late, task.Sum(input), smallFile); !errors.Is(err, context.Canceled) {
		t.Errorf("a task that is out of time got %v", err)
	}
	close(finish)
	tasks.Wait()
	if n := downloads.Load(); n != 1 {
		t.Errorf("the input was downloaded %d times", n)
	}
}

func TestAStreamCopiesAnInputOnlyWhenItsTaskIsDrawn(t *testing.T) {
	for _, name := range []string{"XDG_CACHE_HOME", "XDG_DATA_HOME", "HOME", "LocalAppData"} {
		t.Setenv(name, t.TempDir())
	}
	input, cells := []byte("a checkpoint"), publisher.CellReader{Dir: t.TempDir()}
	if err := os.WriteFile(filepath.Join(cells.Dir, "file"), input, 0o600); err != nil {
		t.Fatal(err)
	}
	plan := &publisher.Plan{}
	plan.Spec.Split = task.Split{Kind: task.SplitTable, Table: &task.Table{Columns: []task.Column{{Name: "start", Input: "start"}}}}
	plan, err := plan.WithRows(t.Context(), [][]string{{"file"}}, cells)
	if err != nil {
		t.Fatal(err)
	}
	r, id := New(nil, Config{}), task.JobID{1} // without an account, any download fails
	r.Stream = &Stream{}
	r.Submitted(id, nil, false, plan.Blobs)
	if fsutil.Exists(storePath(task.Sum(input))) {
		t.Error("the input was copied before any draw")
	}
	if _, err := r.newJob(id, &plan.Spec, nil).read(t.Context(), task.Sum(input)); err != nil {
		t.Errorf("a drawn task cannot read the input: %v", err)
	}
}

// Downloading it again would take long, and could give the draw away (T4).
func TestAnInputThatTasksReadFromDiskCountsAsUsed(t *testing.T) {
	for _, name := range []string{"XDG_CACHE_HOME", "HOME", "LocalAppData"} {
		t.Setenv(name, t.TempDir())
	}
	input := []byte("an input")
	d := task.Sum(input)
	if err := cmp.Or(keep(t.Context(), d, int64(len(input)), fromMemory(input)), sandbox.ShareFile(storePath(d))); err != nil {
		t.Fatal(err)
	}
	userdir.Prune(userdir.Work("samples"), "*", 0, time.Hour)
	if !fsutil.Exists(storePath(d)) {
		t.Error("the input was deleted")
	}
}

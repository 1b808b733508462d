package referee

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/internal/remote"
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

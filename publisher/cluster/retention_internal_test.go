package cluster

import (
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/publisher/account"
)

func TestAnEndlessListOfJobsIsRefused(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprint(w, `{"jobs": [], "next": 0, "done": false}`)
	}))
	defer server.Close()
	r, err := remote.Open(remote.Config{URLs: []string{server.URL}, Patience: time.Minute, Random: remote.NewRandom(), Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	_, err = New(account.New(r, nil)).Kept(t.Context(), url.Values{})
	if err == nil || !strings.Contains(err.Error(), "longer than 1000 pages") {
		t.Errorf("got %v, want a refusal of the list", err)
	}
}

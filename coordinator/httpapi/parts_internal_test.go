package httpapi

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/coordinator/forward"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/task"
)

// fullStore lacks every blob, and has no room to fetch it.
type fullStore struct{ Store }

func (fullStore) Open(context.Context, task.Digest) (storage.Blob, error) {
	return nil, storage.ErrNoSpace
}

func TestFullCoordinatorSendsACacheToTheNextOne(t *testing.T) {
	s := New(Config{Public: fullStore{}, Refusal: protocol.AsError, Forward: forward.New(forward.Config{NotYet: func() error { return nil }})})
	w := httptest.NewRecorder()
	s.ServeHTTP(w, httptest.NewRequest(http.MethodGet, protocol.PartPath(task.Sum(nil), 0, 1), nil))
	if w.Code != http.StatusTooManyRequests || !strings.Contains(w.Body.String(), "no disk space") {
		t.Errorf("got %d %s, want a status that the nginx recipe retries, and the cause", w.Code, w.Body)
	}
}

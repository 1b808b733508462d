package monitoring

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/internal/terminal"
)

// A profile shows what is in memory: nobody on another machine may take one.
func TestDebugAddressIsOfThisMachine(t *testing.T) {
	for _, address := range []string{"0.0.0.0:0", ":0", "[::]:0", "192.0.2.1:0", "localhost", "host.example:6060", "127.0.0.1"} {
		var wrong terminal.Failure
		if d, err := NewProfiler(address); !errors.As(err, &wrong) || wrong.Code != terminal.ExitUsage {
			t.Errorf("%q: got %v, %v; want a usage error", address, d, err)
		}
	}
	if d, err := NewProfiler(""); d != nil || err != nil {
		t.Errorf("no address: got %v, %v; want none", d, err)
	}
}

func TestDebugServerAnswersBesideANode(t *testing.T) {
	d, err := NewProfiler("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ended := errors.New("the node ended")
	err = d.ServeDuring(t.Context(), func(context.Context) error {
		res, err := http.Get("http://" + d.listener.Addr().String() + "/debug/pprof/heap?gc=1&debug=1")
		if err != nil {
			return err
		}
		defer res.Body.Close()
		if b, err := io.ReadAll(res.Body); err != nil || !strings.Contains(string(b), "# HeapAlloc = ") {
			t.Errorf("the heap's profile does not say how large it is (%v)", err)
		}
		return ended
	})
	if !errors.Is(err, ended) {
		t.Errorf("got %v, want %v", err, ended)
	}
}

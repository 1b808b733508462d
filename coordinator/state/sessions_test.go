package state_test

import (
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/lab/slow"
	"github.com/sheafgrid/sheaf/task"
)

// A snapshot can be read back whatever is in it: also where each refusal that is kept is as long
// as what it quotes.
func TestSnapshotOfLongRefusals(t *testing.T) {
	slow.Test(t)
	w := newWorld(t)
	account, host := key(1), key(2)
	w.must(&state.Enrol{Request: w.request(host), Account: account, HostName: "host"})
	long := strings.Repeat("\x01", 66<<10)
	for i := range 256 {
		q := w.request(host)
		q.Session, q.Number = task.SessionID(1000+i), 1
		if r := w.s.Apply(w.now, []state.Command{&state.Enrol{Request: q, Account: account, Referee: long}})[0]; r.Answer.Error == nil {
			t.Fatal("a referee for a project that is not there")
		}
	}
	w.copied() // it fails where the snapshot cannot be read
}

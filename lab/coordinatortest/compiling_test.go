package coordinatortest_test

import (
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sheafgrid/sheaf/lab/coordinatortest"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

func TestOnlyPublisherLearnsThatVolunteersCompile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.New(t, 1)
		defer c.Stop()
		p := c.NewPublisher(1, program(t))
		id := p.Submit(spec(t, 4, 1))
		check := func(when string, want bool) {
			t.Helper()
			time.Sleep(2 * time.Second) // until the next census
			var own protocol.JobView
			p.Read(protocol.JobPath(id), &own)
			if (own.Compiling != "") != want || strings.Contains(own.WaitsFor, "compiling") != want {
				t.Errorf("%s: the publisher is told %q and %q", when, own.Compiling, own.WaitsFor)
			}
			shows(t, c, protocol.JobPath(id), http.StatusOK, "!compiling") // T3
		}
		say := func(h *coordinatortest.Host, attempt task.AttemptID) {
			h.Compiling = attempt
			h.Contact(0)
		}
		h, other := c.NewHost(1, nil), c.NewHost(2, honest)
		attempt := h.Contact(1).Attempts[0].ID
		say(other, attempt)
		check("another host names the attempt", false)
		say(h, attempt)
		check("compiling", true)
		say(h, 0)
		check("compiled", false)
		say(h, attempt)
		time.Sleep(20 * time.Second)
		check("the host is silent", false)
		other.Contact(1)
		other.Contact(0)
		say(h, attempt)
		check("results are arriving", false)
	})
}

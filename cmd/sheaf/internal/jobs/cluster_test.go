package jobs

import (
	"context"
	"crypto/ed25519"
	"testing"

	"github.com/sheafgrid/sheaf/cmd/sheaf/cli"
	"github.com/sheafgrid/sheaf/lab/coordinatortest"
	"github.com/sheafgrid/sheaf/lab/sweeptest"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher/cluster"
)

func TestJobsByName(t *testing.T) {
	sweeptest.Run(t, 1, func(t *testing.T, c *sweeptest.Story) {
		own, other := c.Publisher, c.NewPublisher(2, c.Program)
		submit := func(p *coordinatortest.Publisher, name string) string { return p.Submit(c.Spec(name, "1")).String() }
		older, newer, theirs := submit(own, "a & b"), submit(own, "a & b"), submit(other, "a & b")
		likeID, alone := submit(own, "montecarlosweeps"), submit(other, "alone")
		for _, k := range []struct {
			key     ed25519.PrivateKey
			resolve func(*cluster.Client, context.Context, string) ([]protocol.JobView, error)
			name    string
			want    []string
		}{
			{own.Key, (*cluster.Client).Find, "a & b", []string{"took " + newer, "the newest of 2"}},
			{own.Key, (*cluster.Client).Find, older, []string{"took " + older}},
			{own.Key, (*cluster.Client).Find, "alone", []string{"took " + alone, "by another account"}},
			{own.Key, (*cluster.Client).Find, "montecarlosweeps", []string{"took " + likeID}},
			{nil, (*cluster.Client).Find, "montecarlosweeps", []string{"exit 1", "there is no job"}},
			{nil, (*cluster.Client).Find, "a & b", []string{"exit 2", older, newer, theirs}},
			{nil, (*cluster.Client).Find, "nothing", []string{"exit 2", "not a valid job ID (16 characters"}},
			{own.Key, (*cluster.Client).FindRunning, "a & b", []string{"exit 2", older, newer}},
			{own.Key, (*cluster.Client).FindRunning, "alone", []string{"exit 2", alone}},
			{other.Key, (*cluster.Client).FindRunning, "a & b", []string{"took " + theirs}},
		} {
			sweeptest.WantOnce(t, c.As(k.key, func(a *app, s *cli.Session) error {
				jobs, err := k.resolve(s.Client, a.Context, k.name)
				if err == nil {
					a.Say("took %s", s.Choose(a, k.name, jobs))
				}
				return err
			}), k.want...)
		}
	})
}

func TestShowExplainsAFailureThatIsNotFinal(t *testing.T) {
	sweeptest.Run(t, 1, func(t *testing.T, c *sweeptest.Story) {
		key, id := c.Publisher.Key, c.Publisher.Submit(c.Spec("sweep", "1 2 3 4"))
		c.Compute(3)
		sweeptest.WantOnce(t, c.As(key, func(a *app, s *cli.Session) error { return show(a, s, id) }),
			"Traceback (most", "line 3\n", "ValueError: no\ufffd\n", "sheaf task run model.py --seed", " -- 2\n")
	})
}

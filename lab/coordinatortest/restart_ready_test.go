package coordinatortest_test

import (
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sheafgrid/sheaf/lab/coordinatortest"
)

// After a long absence, a follower gets heartbeats at once, but entries only when the leader's back-off ends.
func TestRestartedFollowerIsNotReadyBeforeItGetsEntries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.New(t, 3)
		defer c.Stop()
		follower := c.Nodes[1]
		if follower == c.LeaderNode() {
			follower = c.Nodes[2]
		}
		for _, away := range []time.Duration{32 * time.Second, 37 * time.Second} {
			c.Kill(follower)
			time.Sleep(away)
			c.Start(follower)
			c.WaitFor("the follower to be ready", func() bool {
				res, err := c.Client().Get(follower.URL + "/readyz")
				if err != nil {
					t.Fatal(err)
				}
				defer res.Body.Close()
				return res.StatusCode == http.StatusOK
			})
			if follower.Running().Node.Status().Commit == 0 {
				t.Errorf("after %s away, the follower is ready before it knows which entries are committed", away)
			}
		}
	})
}

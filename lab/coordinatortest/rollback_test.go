package coordinatortest_test

import (
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sheafgrid/sheaf/lab/coordinatortest"
)

// Two nodes accept a job's results while the third is down. One of the two is put back to before that, and the other is
// away. The copy and the third node are a majority that knows nothing of the job.
func TestR1OlderCopyLosesNothing(t *testing.T) {
	for name, image := range map[string]bool{"files": false, "an image of the disk": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := coordinatortest.New(t, 3)
				defer c.Stop()
				knows, copied, third := c.Nodes[0], c.Nodes[1], c.Nodes[2]
				c.Check()
				c.Kill(copied)
				putBack := c.Copy(copied)
				c.Start(copied)
				c.Kill(third)

				module := program(t)
				id, host := c.NewPublisher(1, module).Submit(spec(t, 20, 1)), c.NewHost(1, honest)
				work(t, c, id, []*coordinatortest.Host{host}, nil)
				time.Sleep(6 * time.Second) // nodes ask each other how they stand

				c.Kill(copied)
				putBack(image)
				if image { // only another node can tell
					c.Start(copied)
					time.Sleep(time.Second)
					c.Kill(knows)
				} else {
					c.Kill(knows)
					c.Start(copied)
				}
				c.Start(third)
				time.Sleep(time.Minute)
				for _, n := range []*coordinatortest.Node{copied, third} {
					if n.Running().Leader() != "" {
						t.Fatalf("R1: %s follows %s, who knows nothing of the job", n.Name, n.Running().Leader())
					}
				}
				if !image {
					res, err := c.Client().Get(copied.URL + "/readyz")
					if err != nil {
						t.Fatal(err)
					}
					defer res.Body.Close()
					if told, _ := io.ReadAll(res.Body); !strings.Contains(string(told), "the data directory of n2 may be an older copy") {
						t.Errorf("the operator is told: %s", told)
					}
				}

				c.Start(knows)
				c.WaitFor("the copy to catch up", func() bool { return !copied.Running().Testify().Copy })
				c.Check()
				c.Kill(knows)
				c.Leader()
				lost, twice, err := c.Lost(id, host)
				t.Logf("of %d acknowledged results %d are lost, and %d credited twice", len(host.Acked), lost, twice)
				if err != nil || len(host.Acked) != 20 {
					t.Error(err)
				}
				wantCopies(t, c, "the program", module, 2, 0)
			})
		})
	}
}

// Folders that were all copied to other disks are as good as they were, whatever their terms.
func TestAllFoldersAreCopies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.New(t, 3)
		defer c.Stop()
		c.Kill(c.Nodes[0])
		c.NewPublisher(1)
		c.Stop()
		for _, n := range c.Nodes {
			c.Copy(n)(false)
			c.Start(n)
		}
		c.NewPublisher(2)
		for _, n := range c.Nodes {
			c.WaitFor("a copy to catch up", func() bool { return !n.Running().Testify().Copy })
		}
		c.Check()
	})
}

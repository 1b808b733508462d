package pairs

import (
	"github.com/sheafgrid/sheaf/lab/faults"
)

type fault string

const (
	down       fault = "down"        // killed, and neither the machine nor its disk ever returns
	paused     fault = "paused"      // by SIGSTOP, so its connections stay open
	full       fault = "full"        // no byte is free on its file system
	rolledBack fault = "rolled-back" // to a disk image from before the last job
	damaged    fault = "damaged"     // its copies of all acknowledged outputs have wrong bytes
	wrongClock fault = "wrong-clock" // stepped while it runs
)

var allFaults = []fault{down, paused, full, rolledBack, damaged, wrongClock}

var kinds = map[fault]faults.Kind{down: faults.Killed, paused: faults.Frozen, full: faults.FullDisk, rolledBack: faults.RolledBack}

// prepare makes n1 the leader, and takes the snapshots that a rollback needs.
func (c *cluster) prepare(snapshots bool) {
	c.run("operator", "transfer", "n1")
	if snapshots {
		c.must(c.DiskOf(c.nodes[0].Process).Snapshot())
		c.must(c.DiskOf(c.nodes[1].Process).Snapshot())
	}
}

// inject gives a node a fault. A rollback leaves the node stopped, so that it cannot catch up before the second fault.
func (c *cluster) inject(f fault, n *node) {
	c.note("%s: %s", n.Name, f)
	n.has[f] = true
	if f == paused {
		c.boot(n)
	}
	switch f {
	case down, paused, full, rolledBack:
		c.must(kinds[f].Begin(c.t.Context(), c.Cluster, n.Process))
	case damaged:
		for _, j := range c.jobs {
			for _, output := range j.outputs {
				c.damage(n, output)
			}
			if j.doomed() {
				c.damage(n, j.input)
			}
		}
	case wrongClock:
		c.boot(n)
		c.setClock(n)
	}
}

// mend ends a pause, or makes room on a full disk.
func (c *cluster) mend(f fault, n *node) {
	c.must(kinds[f].End(c.t.Context(), c.Cluster, n.Process))
	n.has[f] = false
}

// setClock makes a node's clock right or wrong, according to its faults. Two wrong clocks err in opposite directions,
// because Sheaf has to believe a majority that agrees.
func (c *cluster) setClock(n *node) {
	ahead := c.skew
	switch {
	case !n.has[wrongClock]:
		ahead = 0
	case n.Name != "n1":
		ahead = -ahead
	}
	c.eventually(n.Name+" to start", func() error { // a starting node executes itself again, which would reset its clock
		_, err := c.Get(n.URL + "/healthz")
		return err
	})
	c.must(c.clock.Set(n.Process, ahead))
}

func (c *cluster) damage(n *node, blob []byte) {
	c.eventually("a copy to damage", func() error { return faults.Damage(c.DataOf(n.Process), blob) })
}

// awaitCopies waits until n1 and n2 have every output. At first, only a majority of the nodes does.
func (c *cluster) awaitCopies(j *job) {
	for _, n := range c.nodes[:2] {
		for name, output := range j.outputs {
			c.eventually("a copy of "+name, func() error {
				_, err := faults.FindCopies(c.DataOf(n.Process), output)
				return err
			})
		}
	}
}

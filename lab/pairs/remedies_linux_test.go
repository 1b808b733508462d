package pairs

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// recoverResults does what docs/run/rescue.md says: fix health's first line, and ask again. It returns once all is well and
// every acknowledged result has been fetched. Fetching can reveal damage, which health must then report.
func (c *cluster) recoverResults() {
	var previous protocol.Problem
	c.eventually("health's advice to work", func() error {
		r, err := c.health(c.servers())
		switch {
		case err != nil:
			return err
		case r.OK:
			return c.fetchAll()
		case len(r.Problems) == 0:
			c.t.Fatalf("health gives no advice: %q", r.Reasons)
		}
		// Like a person, look twice before acting: the last remedy may still be taking effect.
		p := r.Problems[0]
		if p.Cause == previous.Cause {
			c.follow(p)
			time.Sleep(poll)
			p = protocol.Problem{}
		}
		previous = p
		return fmt.Errorf("health still reports %q", r.Reasons)
	})
}

// follow carries out a remedy. It does only what the text advises, and fails the test if none of that is possible.
func (c *cluster) follow(p protocol.Problem) {
	c.note("following: %s", p)
	says := func(words string) bool { return strings.Contains(p.Remedy, words) }
	named := c.namedIn(p.Cause + p.Remedy)
	asleep := slices.IndexFunc(named, func(n *node) bool { return !n.answers() && !n.has[down] })
	switch n := c.subject(p); {
	case says("start") && asleep >= 0:
		c.wake(named[asleep])
	case says("wait") || says("takes a few seconds"):
	case p.Kind == "no-leader" && says("sheaf operator restore"):
		c.rescue()
	case p.Kind == "node-down" && n.has[down] && says("--replace "+n.Name):
		c.join("--replace", n.Name)
	case p.Kind == "kept-entries" && says("sheaf operator restore") && says("--fork"):
		c.salvage(n)
	case p.Kind == "lost-data" && says("sheaf operator repair"):
		c.repair()
	case (p.Kind == "disk-full" || p.Kind == "cannot-store") && says("free up disk space"):
		c.makeRoom(named)
	case says("NTP"):
		c.correctClocks(named)
	case p.Kind == "fragile" && says("add "):
		c.join()
	default:
		c.t.Fatalf("cannot follow the advice for %s: %s", p.Kind, p)
	}
}

var namesLostTask = regexp.MustCompile(`lost.* tasks? 0`)

// repair must mend everything but a doomed job. That job's outputs must be listed as lost, and it is then given up.
func (c *cluster) repair() {
	i := slices.IndexFunc(c.jobs, (*job).doomed)
	if i < 0 {
		c.run("operator", "repair")
		return
	}
	j := c.jobs[i]
	if _, err := c.fetch(c.servers(), j); err == nil || !namesLostTask.MatchString(err.Error()) {
		c.t.Fatalf("the fetch does not name the lost task: %v", err)
	}
	if advice, err := c.sheaf("operator", "repair"); err == nil || !strings.Contains(string(advice), "sheaf operator forget") {
		c.t.Fatalf("the repair does not say how to give up job %s: %s", j.id, advice)
	}
	c.eventually("the list of losses", func() error { return c.listsAsLost(j) })
	c.run("operator", "forget", j.id, "--yes", "--notice", "0", "--reason", "its results are lost")
	c.jobs = slices.Delete(c.jobs, i, i+1)
}

// listsAsLost checks that a repair lists a job's input and outputs as still lost, and nothing else.
func (c *cluster) listsAsLost(j *job) error {
	out, _ := c.sheaf("operator", "repair", "--json") // it fails while anything is lost
	var report struct{ Lost []protocol.Loss }
	c.must(json.Unmarshal(out, &report))
	listed := map[task.Digest]bool{}
	for _, l := range report.Lost {
		if l.Job.String() != j.id && l.Digest != task.Sum(j.input) {
			return fmt.Errorf("%s should have been repaired", l)
		}
		listed[l.Digest] = true
		if l.Pack { // it stands for all outputs of its tasks, since only it knows their digests
			listed[task.Sum(j.outputs["stdout"])], listed[task.Sum(j.outputs["stderr"])] = true, true
		}
	}
	for _, file := range [][]byte{j.input, j.outputs["stdout"], j.outputs["stderr"]} {
		if !listed[task.Sum(file)] {
			return fmt.Errorf("file %s of job %s is not listed in %s", task.Sum(file), j.id, out)
		}
	}
	return nil
}

func (c *cluster) wake(n *node) {
	c.boot(n)
	c.mend(paused, n)
}

func (c *cluster) correctClocks(nodes []*node) {
	for _, n := range nodes {
		if n.has[wrongClock] {
			n.has[wrongClock] = false
			c.setClock(n)
		}
	}
}

func (c *cluster) join(flags ...string) {
	n := c.addMachine(append(flags, "--join", c.where((*node).answers)[0].URL)...)
	c.eventually(n.Name+" to vote", func() error {
		_, err := c.sheaf("operator", "add", n.Name)
		return err
	})
}

// makeRoom first reclaims space, which must do no harm. That cannot be enough, because Sheaf did not fill these disks.
func (c *cluster) makeRoom(nodes []*node) {
	_, err := c.sheaf("operator", "storage", "--reclaim")
	if len(c.where((*node).answers)) == len(c.nodes) { // otherwise it fails, and names the nodes that it missed
		c.must(err)
	}
	for _, n := range nodes {
		if n.has[full] {
			c.mend(full, n)
		}
	}
}

// restore retires a node, and turns its directory into that of the next new node.
func (c *cluster) restore(n *node, flags ...string) {
	c.inject(down, n)
	_, err := c.local(append([]string{"operator", "restore", n.Name, "--data", c.nextName(), "--name", c.nextName()}, flags...)...)
	c.must(err)
}

// rescue makes a cluster of one from a survivor. The volunteer has to find that cluster without help.
func (c *cluster) rescue() {
	current := c.where(func(n *node) bool { return n.answers() && !n.has[rolledBack] })
	if len(current) != 1 {
		c.t.Fatalf("health advises a rescue, although %d intact nodes are running", len(current))
	}
	for _, n := range c.where((*node).answers) {
		c.inject(down, n)
	}
	c.restore(current[0])
	c.addNode(current[0].URL)
}

// salvage fetches the jobs that the cluster forgot from a copy of the node that kept them, and then replaces that node.
func (c *cluster) salvage(n *node) {
	var forgotten []*job
	all := c.jobs
	c.jobs = nil
	for _, j := range all {
		switch _, err := c.sheaf("job", "show", j.id); {
		case err == nil:
			c.jobs = append(c.jobs, j)
		case !strings.Contains(err.Error(), "no job"):
			c.must(err)
		case j.outputs == nil: // the manual says to submit unfinished jobs again
			c.must(c.submit(j))
		default:
			forgotten = append(forgotten, j)
		}
	}
	c.restore(n, "--fork")
	kept := c.addMachine()
	for _, j := range forgotten {
		c.eventually("the forgotten job "+j.id, func() error {
			_, err := c.fetch(kept.URL, j)
			if err != nil && strings.Contains(err.Error(), "sheaf operator repair") {
				_, _ = c.ask(kept.URL, "operator", "repair") // the next fetch shows whether it worked
			}
			return err
		})
	}
	c.inject(down, kept)
	c.join("--replace", n.Name)
}

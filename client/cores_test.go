package client_test

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sheafgrid/sheaf/addons/desktop/sharing"
	"github.com/sheafgrid/sheaf/client"
	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/lab/slow"
)

// several tells a story of agents of one machine that work for a cluster each.
func several(t *testing.T, cores int, weights []int, tell func(all []*world)) {
	t.Helper()
	dirs := make([]string, len(weights))
	for i := range dirs {
		dirs[i] = t.TempDir()
	}
	synctest.Test(t, func(t *testing.T) {
		machine, shared, all := &fakeSandbox{}, &sharing.Cores{}, []*world{}
		for i, weight := range weights {
			w := &world{t: t, net: newNetwork(), c: newCoordinator(t), sandbox: machine, dir: dirs[i]}
			w.net.serve("a:80", w.c)
			w.c.next = 20_000 // each call is written to the disk
			w.program = w.c.blob(fmt.Append(nil, "module", i))
			part := shared.Join(weight, 0)
			w.change = func(c *client.Config) { c.Part, c.Rules.Cores = part, cores }
			w.start()
			all = append(all, w)
		}
		tell(all)
		for _, w := range all {
			w.cancel()
		}
		for _, w := range all {
			if err := <-w.done; err != nil {
				t.Error(err)
			}
			if err := w.agent.Close(); err != nil {
				t.Error(err)
			}
			w.net.close()
		}
	})
}

// tasks gives a cluster work.
func (w *world) tasks(n int, length time.Duration) {
	for i := range n {
		w.c.task(w.program, nil, "say", length.String(), fmt.Sprint(i))
	}
}

// Clusters have the cores by weight. Who has no work lends its part, and a cluster that is down
// keeps no core from the others.
func TestClustersShare(t *testing.T) {
	slow.Test(t)
	for _, c := range []struct {
		cores int
		want  []int // tasks of a minute in an hour
	}{{4, []int{180, 60}}, {1, []int{45, 15}}} {
		several(t, c.cores, []int{3, 1}, func(all []*world) {
			for _, w := range all {
				w.tasks(250, time.Minute)
			}
			time.Sleep(2 * time.Minute)
			begun := []uint64{all[0].agent.Status().Counts.Computed, all[1].agent.Status().Counts.Computed}
			time.Sleep(time.Hour)
			for i, w := range all {
				got, edge := int(w.agent.Status().Counts.Computed-begun[i]), max(1, c.want[i]/60) // a task on each core ends a moment before or after
				if got < c.want[i]-edge || got > c.want[i]+edge {
					t.Errorf("%d cores: cluster %d computed %d tasks, want %d", c.cores, i, got, c.want[i])
				}
			}
		})
	}
}

func TestClustersLend(t *testing.T) {
	slow.Test(t)
	several(t, 4, []int{3, 1}, func(all []*world) {
		of := func(w *world) int {
			n := 0
			for _, t := range w.agent.Status().Tasks {
				if t.Stage == plan.StageRunning {
					n++
				}
			}
			return n
		}
		has := func(what string, first, second int) {
			t.Helper()
			time.Sleep(time.Minute)
			if synctest.Wait(); of(all[0]) != first || of(all[1]) != second {
				t.Errorf("%s: %d and %d cores, want %d and %d; %s %s", what, of(all[0]), of(all[1]), first, second, all[0].agent.Status().Reason.Text, all[1].agent.Status().Reason.Text)
			}
		}
		all[1].tasks(50, 3*time.Hour)
		has("one has work", 0, 4)
		all[0].tasks(8, 30*time.Minute)
		has("the other has some, too", 3, 1)
		all[0].net.cut("a:80") // what it has is computed all the same
		has("its cluster is down", 3, 1)
		time.Sleep(2 * time.Hour)
		has("it has done all", 0, 4)
		all[0].net.serve("a:80", all[0].c)
		all[0].tasks(8, 30*time.Minute)
		time.Sleep(20 * time.Minute) // it calls less often by now
		has("it is back", 3, 1)
	})
}

// V2: whatever the owner changes, and whoever has work, no more tasks run than are allowed in all,
// and no fewer where there are enough.
func TestClustersKeepTheOwnersRules(t *testing.T) {
	several(t, 4, []int{5, 2, 1}, func(all []*world) {
		random := rand.New(rand.NewPCG(3, 4))
		for _, w := range all {
			w.tasks(300, time.Duration(10+random.IntN(90))*time.Second)
		}
		time.Sleep(time.Minute)
		for range 40 {
			rules := all[0].agent.Rules()
			rules.Cores, rules.Paused = random.IntN(6), random.IntN(8) == 0
			for _, w := range all {
				if _, err := w.agent.SetRules(rules); err != nil {
					t.Fatal(err)
				}
			}
			allowed := rules.Cores
			if rules.Paused {
				allowed = 0
			}
			for range random.IntN(40) {
				synctest.Wait()
				if n := all[0].running(); n > allowed {
					t.Fatalf("%d tasks run, %d may", n, allowed)
				}
				time.Sleep(time.Duration(random.IntN(3000)) * time.Millisecond)
			}
			if synctest.Wait(); all[0].running() != allowed {
				t.Errorf("%d tasks run, %d could", all[0].running(), allowed)
			}
		}
	})
}

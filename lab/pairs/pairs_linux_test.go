package pairs

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"slices"
	"testing"
	"text/tabwriter"
	"time"

	"github.com/sheafgrid/sheaf/lab/faults"
	"github.com/sheafgrid/sheaf/lab/processes"
)

var program = flag.String("sheaf", "", "the absolute path of the program to test")

// A layout is one way for two faults to meet, and makes one matrix.
type layout struct {
	name, title   string
	first, second []fault
	strike        func(c *cluster, first, second fault)
}

var layouts = []layout{
	{"apart", "The row's fault hits the leader, and the column's hits a follower.", allFaults, allFaults, apart},
	{"behind", "The same, but the third node missed the last job.", []fault{damaged}, allFaults, behind},
	// If the follower were down or rolled back too, no trace of the job would be left for Sheaf to find.
	{"outvoted", "As before, and the follower, which alone remembers that job, returns after an election.", []fault{rolledBack}, []fault{paused, full, damaged, wrongClock}, outvoted},
	{"together", "Both faults hit the leader.", []fault{rolledBack, damaged}, []fault{paused, full, wrongClock}, together},
	{"lost", "The third node is gone for good, and the damage includes an input, so some results cannot be computed again.", []fault{damaged}, []fault{damaged}, lost},
	{"dates", "Like the first matrix, but clocks are so wrong that certificates are refused.", []fault{wrongClock}, []fault{down, rolledBack, wrongClock}, dates},
}

func apart(c *cluster, first, second fault) {
	c.awaitCopies(c.runJob())
	c.must(c.submit(&job{})) // the faults interrupt it
	c.inject(first, c.nodes[0])
	c.inject(second, c.nodes[1])
}

func behind(c *cluster, first, second fault) {
	c.nodes[2].Kill()
	apart(c, first, second)
}

func outvoted(c *cluster, first, second fault) {
	c.nodes[2].Kill()
	c.runJob()
	c.nodes[1].Kill()
	c.inject(first, c.nodes[0])
	c.boot(c.nodes[0], c.nodes[2])
	c.eventually("an election", func() error {
		_, err := c.sheaf("operator", "transfer", "n1")
		return err
	})
	c.nodes[1].outvoted = true
	c.inject(second, c.nodes[1])
}

func together(c *cluster, first, second fault) {
	c.awaitCopies(c.runJob())
	c.must(c.submit(&job{})) // the faults interrupt it
	c.inject(first, c.nodes[0])
	c.inject(second, c.nodes[0])
}

func lost(c *cluster, first, second fault) {
	c.inject(down, c.nodes[2])
	j := &job{input: []byte("the only copies of this input are on n1 and n2")}
	c.eventually("the job with an input", func() error { return c.advance(j) })
	c.inject(first, c.nodes[0])
	c.inject(second, c.nodes[1])
	c.nodes[0].Kill() // a running node may still have the input in its cache
	c.nodes[1].Kill()
}

func dates(c *cluster, first, second fault) {
	c.skew = 40 * 24 * time.Hour
	apart(c, first, second)
}

func TestPairs(t *testing.T) {
	if *program == "" {
		t.Skip("needs root; run with -sheaf PROGRAM")
	}
	clock, err := faults.FindClock(*program)
	if err := cmp.Or(err, processes.CheckDisks()); err != nil {
		t.Fatal(err)
	}
	cells := map[string]*string{}
	t.Cleanup(func() { printMatrices(cells) })
	for _, l := range layouts {
		for _, first := range l.first {
			for _, second := range l.second {
				name, cell := l.pair(first, second), new("-")
				cells[name] = cell
				t.Run(name, func(t *testing.T) {
					t.Parallel()
					*cell = "FAILED SETUP"
					c := newCluster(t, clock)
					c.awaitCopies(c.runJob())
					c.prepare(slices.Contains([]fault{first, second}, rolledBack))
					l.strike(c, first, second)
					c.boot(c.nodes...)

					*cell = "FAILED 1"
					outcome := c.checkHealth()

					*cell = "FAILED 2"
					c.recoverResults()
					if slices.ContainsFunc(c.jobs, (*job).doomed) {
						t.Fatal("a job that should be beyond repair was never listed as lost")
					}
					c.runJob()
					*cell = outcome
				})
			}
		}
	}
}

func (l layout) pair(first, second fault) string {
	return fmt.Sprintf("%s/%s/%s", l.name, first, second)
}

func printMatrices(cells map[string]*string) {
	w := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	defer w.Flush()
	fmt.Fprintln(w, "Each cell says whether a new job works or stops, and names the most urgent problem that blocks anything.")
	for _, l := range layouts {
		fmt.Fprintf(w, "\n%s\n%s", l.title, l.name)
		for _, second := range l.second {
			fmt.Fprint(w, "\t", second)
		}
		for _, first := range l.first {
			fmt.Fprint(w, "\n", first)
			for _, second := range l.second {
				fmt.Fprint(w, "\t", *cells[l.pair(first, second)])
			}
		}
		fmt.Fprintln(w)
	}
}

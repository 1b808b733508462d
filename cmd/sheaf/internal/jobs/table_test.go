package jobs

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sheafgrid/sheaf/cmd/sheaf/cli"
	"github.com/sheafgrid/sheaf/examples"
	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/lab/coordinatortest"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/account"
	"github.com/sheafgrid/sheaf/publisher/cluster"
	"github.com/sheafgrid/sheaf/task"
)

// sweepStory is a cluster in memory, with a publisher and a volunteer.
type sweepStory struct {
	*coordinatortest.Cluster
	t         *testing.T
	program   []byte
	publisher *coordinatortest.Publisher
	host      *coordinatortest.Host
}

func tellSweep(t *testing.T, nodes int, story func(*testing.T, *sweepStory)) {
	tellSweepOn(t, coordinatortest.New, nodes, story)
}

func tellSweepOn(t *testing.T, start func(testing.TB, int) *coordinatortest.Cluster, nodes int, story func(*testing.T, *sweepStory)) {
	t.Chdir(t.TempDir())
	synctest.Test(t, func(t *testing.T) {
		program, err := fs.ReadFile(examples.Files(), "primes/count.wasm")
		if err != nil {
			t.Fatal(err)
		}
		c := start(t, nodes)
		defer c.Stop()
		story(t, &sweepStory{c, t, program, c.NewPublisher(1, program), c.NewHost(1, func(k *task.Task) (task.Exit, map[string]string) {
			if k.Index == 1 {
				return 1, map[string]string{task.OutputStderr: "Traceback (most recent call last):\n  File \"/in/model.py\", line 3\n    f()\n  File \"/in/model.py\", line 2\nValueError: no\x1b\n"}
			}
			return 0, map[string]string{task.OutputStdout: strings.Repeat("# too long to come inline\n", int(k.Index)*100) + "y=" + k.Args[1] + ".50\n"}
		})})
	})
}

func (c *sweepStory) spec(name, values string) *task.JobSpec {
	return &task.JobSpec{
		Name: name, Program: task.Sum(c.program), Meter: wasm.BaseMeter, Args: []string{"/in/model.py", "{n}"},
		Split:  task.Split{Kind: task.SplitGrid, Grid: []task.Axis{{Name: "n", Values: strings.Fields(values)}}},
		Check:  task.Check{Replicate: 1, MaxAttempts: 5},
		Limits: task.Limits{Work: 1e9, Memory: 16 << 20, Output: 1 << 20, Wall: 60_000, Deadline: 60_000},
	}
}

func (c *sweepStory) compute(tasks int) {
	for range tasks {
		c.host.Contact(1)
		c.host.Contact(0)
		time.Sleep(time.Second)
	}
}

// as is all that something prints for an account, and its error.
func (c *sweepStory) as(key ed25519.PrivateKey, do func(*app, *cli.Session) error) string {
	var out bytes.Buffer
	r, err := remote.Open(remote.Config{URLs: c.URLs(), Transport: c.Client().Transport, PlainHTTP: true, Patience: time.Minute, Random: remote.NewRandom(), Logger: terminal.Logger(c.t.Output(), 0)})
	if err == nil {
		defer r.Close()
		_, err = r.Cluster(c.t.Context())
	}
	if err == nil {
		err = do(&app{Context: c.t.Context(), Stdout: &out, Stderr: &out}, cli.NewSession(account.New(r, key)))
	}
	return fmt.Sprintf("%sexit %d: %v", &out, cli.ExitCode(c.t.Context(), err), err)
}

func (c *sweepStory) table(key ed25519.PrivateKey, id task.JobID, flags tableFlags) string {
	return c.as(key, func(a *app, s *cli.Session) error {
		a.JSON = flags.Follow
		p, err := flags.printer(a)
		if err != nil {
			return err
		}
		return p.fromCluster(s, id)
	})
}

func wantOnce(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if strings.Count(text, part) != 1 {
			t.Errorf("want %q once in\n%s", part, text)
		}
	}
}

func TestTableOfASweepThatIsCancelledAndContinued(t *testing.T) {
	tellSweep(t, 1, func(t *testing.T, c *sweepStory) {
		key, csv := c.publisher.Key, tableFlags{CSV: "-"}
		id := c.publisher.Submit(c.spec("sweep", "1 2 3 4"))
		c.compute(3)
		const early = "index,n,exit,y,state,error\n0,1,0,1.50,accepted,\n1,2,1,,failed,ValueError: no\ufffd\n2,3,0,3.50,accepted,\n3,4,,,waiting,\n"
		wantOnce(t, c.table(key, id, csv), early, "is running")
		wantOnce(t, c.table(nil, id, csv), "Tasks: 4 queued or in progress.", "Only the job's publisher")
		wantOnce(t, c.as(key, func(a *app, s *cli.Session) error { return show(a, s, id) }),
			"Traceback (most", "line 3\n", "ValueError: no\ufffd\n", "sheaf task run model.py --seed", " -- 2\n")

		c.publisher.Do(protocol.PurposeCancel, protocol.Cancel{Job: id})
		wantOnce(t, c.table(key, id, csv), early, "is cancelled")

		again := c.spec("sweep", "2 5 4")
		again.Continues = id
		later := c.publisher.Submit(again)
		c.compute(4)
		for _, named := range []task.JobID{id, later} {
			wantOnce(t, c.table(key, named, csv), "\n0,1,0,1.50,accepted,,"+id.String(), "\n1,2,0,2.50,final,,"+later.String(), "\n3,4,0,4.50,", "\n4,5,1,")
		}
		wantOnce(t, c.as(key, func(a *app, s *cli.Session) error {
			if _, err := publisher.Fetch(a.Context, s.Source(), later, "results", publisher.FetchOptions{}); err != nil {
				return err
			}
			return (&tableCommand{Job: "results", tableFlags: csv}).Run(a)
		}), "\n0,2,0,2.50,final,\n1,5,1,,failed,")
		wantOnce(t, c.table(key, id, tableFlags{Plot: "x=n,y=y"}), "y against n", "4 of 5 rows", "exit 0")
		if _, err := os.Stat("plot.svg"); err != nil {
			t.Error(err)
		}
		for _, wrong := range []tableFlags{{Plot: "x=n,y=z"}, {Plot: "y,out=y.png"}, {Pattern: "("}, {CSV: "results"}, {CSV: "no/such.csv"}} {
			wantOnce(t, c.table(key, id, wrong), "exit 2")
		}
	})
}

func TestFollowingATableSurvivesTheLeader(t *testing.T) {
	tellSweep(t, 3, func(t *testing.T, c *sweepStory) {
		id := c.publisher.Submit(c.spec("sweep", "1 2 3 4"))
		followed := make(chan string)
		go func() { followed <- c.table(c.publisher.Key, id, tableFlags{Follow: true}) }()
		c.compute(2)
		c.Kill(c.LeaderNode())
		c.compute(3)
		wantOnce(t, <-followed, `{"n":"1"},"state":"accepted"`, `{"n":"1"},"state":"final"`, `{"n":"2"},"state":"failed"`,
			`{"n":"4"},"state":"final","exit":0,"ended":"done","values":{"y":4.50}}`, `"state":"done","tasks":4,"waiting":0}`+"\nexit 0")
	})
}

// A volunteer slips a few wrong results past the checks, and is found out after their release.
func TestTablesHaveErrataApplied(t *testing.T) {
	needsLong(t)
	tellSweepOn(t, coordinatortest.NewLegacy, 1, func(t *testing.T, c *sweepStory) {
		spec := c.spec("sweep", "")
		spec.Args, spec.Check = []string{"{from}"}, task.Check{Replicate: 1, MaxAttempts: 20, Bound: task.MaxBound}
		spec.Split = task.Split{Kind: task.SplitRange, Range: task.Range{To: 20_000, Step: 1}}
		id := c.publisher.Submit(spec)
		var hosts []*coordinatortest.Host
		for n := range 6 {
			hosts = append(hosts, c.NewHost(2+n, func(k *task.Task) (task.Exit, map[string]string) {
				if n == 0 && k.Job == id && (k.Index > 1000 && k.Index < 12_000 && k.Index%1013 == 0 || k.Index > 16_384) {
					return 0, map[string]string{task.OutputStdout: "lie"}
				}
				return 0, map[string]string{task.OutputStdout: "truth"}
			}))
		}
		followed := make(chan string)
		go func() { followed <- c.table(c.publisher.Key, id, tableFlags{Follow: true}) }()
		for range 150 {
			for _, n := range []int{0, 1, 2, 3, 4, 5, 0, 0, 0, 0} {
				hosts[n].Contact(64)
			}
			time.Sleep(100 * time.Millisecond)
		}
		if text := <-followed; !strings.HasSuffix(text, `"waiting":0}`+"\nexit 0: <nil>") {
			t.Errorf("following ended with %s", text[max(0, len(text)-300):])
		}
		if c.Job(id).Errata == 0 {
			t.Fatal("no wrong result was released: the test shows nothing")
		}
		for from, csv := range map[string]string{"command": c.table(nil, id, tableFlags{CSV: "-"}), "site": string(c.Get(protocol.JobPath(id) + "/table.csv"))} {
			if n := strings.Count(csv, ",truth\n"); n != 20_000 {
				t.Errorf("the %s has %d right results of 20,000", from, n)
			}
		}
	})
}

func TestJobsByName(t *testing.T) {
	tellSweep(t, 1, func(t *testing.T, c *sweepStory) {
		own, other := c.publisher, c.NewPublisher(2, c.program)
		submit := func(p *coordinatortest.Publisher, name string) string { return p.Submit(c.spec(name, "1")).String() }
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
			wantOnce(t, c.as(k.key, func(a *app, s *cli.Session) error {
				jobs, err := k.resolve(s.Client, a.Context, k.name)
				if err == nil {
					a.Say("took %s", s.Choose(a, k.name, jobs))
				}
				return err
			}), k.want...)
		}
	})
}

func TestCSVToTheNullDevice(t *testing.T) {
	tellSweep(t, 1, func(t *testing.T, c *sweepStory) {
		id := c.publisher.Submit(c.spec("sweep", "1"))
		c.compute(1)
		wantOnce(t, c.table(c.publisher.Key, id, tableFlags{CSV: os.DevNull}), "Wrote 1 row", "exit 0")
	})
}

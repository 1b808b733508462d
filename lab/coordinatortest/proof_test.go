package coordinatortest_test

import (
	"io/fs"
	"testing"
	"testing/synctest"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/examples"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/lab/coordinatortest"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// prover computes tasks and checks proofs. A result is right that has the task's argument
// in it; how it is written is everybody's own affair.
func prover(name string, verify task.Digest, lies bool) func(*task.Task) (task.Exit, map[string]string) {
	return func(k *task.Task) (task.Exit, map[string]string) {
		if k.Program != verify {
			if lies {
				return 0, map[string]string{task.OutputStdout: "trust me"}
			}
			return 0, map[string]string{task.OutputStdout: name + " found " + k.Args[0]}
		}
		for _, in := range k.Inputs {
			if in.Path != task.ProofDir+"/"+task.OutputStdout {
				continue
			}
			switch in.Digest {
			case task.Sum([]byte("trust me")):
				if lies {
					return 0, nil
				}
				return 1, nil // the program says that it is wrong
			default:
				return 0, nil
			}
		}
		return 2, nil
	}
}

// Results that come with proofs differ from host to host, and are accepted; those without
// are refused, and computed by somebody else.
func TestProofs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.New(t, 3)
		defer c.Stop()
		verify, err := fs.ReadFile(examples.Files(), "factors/verify.wasm")
		if err != nil {
			t.Fatal(err)
		}
		p := c.NewPublisher(1, program(t), verify)
		s := spec(t, 150, 1)
		s.Prove = &task.Prove{Program: task.Sum(verify), Meter: wasm.BaseMeter, Limits: s.Limits}
		id := p.Submit(s)
		hosts := []*coordinatortest.Host{
			c.NewHost(1, prover("a", task.Sum(verify), false)), c.NewHost(2, prover("b", task.Sum(verify), true)),
			c.NewHost(3, prover("c", task.Sum(verify), false)), c.NewHost(4, prover("d", task.Sum(verify), false)),
		}
		v := workWithoutLeaders(t, c, id, hosts, 5)
		if v.State != "done" || v.Levels[0].Failed > 0 || v.Progress.Wrong == 0 {
			t.Fatalf("%+v, progress %+v", v, v.Progress)
		}
		c.Check()
		var page protocol.ResultPage
		c.GetJSON(protocol.ResultsPath(id, 0, 0, protocol.MaxPage), &page)
		for _, r := range page.Results {
			if len(r.Files) != 1 || r.Files[0].Digest == task.Sum([]byte("trust me")) {
				t.Errorf("task %d: the accepted result has no proof: %+v", r.Index, r)
			}
		}
		if b := billOf(t, c, id); b == nil || b.Checks == 0 || b.Counted.Credit != uint64(v.Progress.Credit)+b.Checks {
			t.Errorf("the bill is %+v, want one for the credit of the job, %d, and of its checks", b, v.Progress.Credit)
		}
		var jobs []protocol.JobView
		if c.GetJSON(protocol.PathJobs, &jobs); len(jobs) != 1 {
			t.Errorf("%d jobs are listed, want the one that was submitted", len(jobs))
		}
	})
}

// billOf is the bill of a job in the public log.
func billOf(t *testing.T, c *coordinatortest.Cluster, id task.JobID) (bill *protocol.AnnouncedBill) {
	t.Helper()
	c.Leader().State(func(s *state.State) {
		size, _ := s.Log.Tree()
		s.Log.Entries(0, size, func(text []byte) {
			e, err := protocol.DecodeLogEntry(text)
			if err != nil {
				t.Error(err)
			}
			if b, ok := e.What.(*protocol.AnnouncedBill); ok && b.Job == id {
				bill = b
			}
		})
	})
	return bill
}

package coordinatortest_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/lab/coordinatortest"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher/numeric"
	"github.com/sheafgrid/sheaf/task"
)

// measurer returns numbers with noise of its own behind the point, and compares those of
// others without it, as the program would. texts are what everybody has returned.
func measurer(name string, compare task.Digest, texts map[task.Digest]string, lies bool) func(*task.Task) (task.Exit, map[string]string) {
	return func(k *task.Task) (task.Exit, map[string]string) {
		if k.Program != compare {
			value := k.Args[0]
			if lies && k.Index%3 == 0 {
				value = "7777"
			}
			text := fmt.Sprintf("%s.%s", value, name)
			texts[task.Sum([]byte(text))] = text
			texts[task.OutputList{{Name: task.OutputStdout, Size: int64(len(text)), Digest: task.Sum([]byte(text))}}.Digest()] = text
			return 0, map[string]string{task.OutputStdout: text}
		}
		whole := map[string]string{}
		for _, in := range k.Inputs {
			dir, _, _ := strings.Cut(in.Path, "/")
			whole[dir], _, _ = strings.Cut(texts[in.Digest], ".")
		}
		if len(whole) != 2 || whole[task.ProofDir] != whole[task.ReferenceDir] {
			return 1, nil
		}
		return 0, nil
	}
}

// Results with other bytes are equal where a program says so.
// A liar's are not. Leaders that die change nothing.
func TestResultsThatAProgramCompares(t *testing.T) {
	for name, check := range map[string]task.Check{
		"two hosts each": {Replicate: 2, MaxAttempts: 16}, "three": {Replicate: 3, MaxAttempts: 16},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := coordinatortest.New(t, 3)
				defer c.Stop()
				p := c.NewPublisher(1, program(t), numeric.Program())
				s := spec(t, 150, 1)
				s.Check = check
				s.Compare = &task.Compare{Program: task.Sum(numeric.Program()), Meter: wasm.BaseMeter, Limits: s.Limits}
				id := p.Submit(s)
				texts := map[task.Digest]string{}
				var hosts []*coordinatortest.Host
				for k := range 6 {
					hosts = append(hosts, c.NewHost(k+1, measurer(fmt.Sprint(k), s.Compare.Program, texts, k == 1)))
				}
				v := workWithoutLeaders(t, c, id, hosts, 5)
				if v.State != "done" || v.Levels[0].Failed > 0 || v.Progress.Wrong == 0 {
					t.Fatalf("%+v, progress %+v", v, v.Progress)
				}
				c.Check()
				var page protocol.ResultPage
				c.GetJSON(protocol.ResultsPath(id, 0, 0, protocol.MaxPage), &page)
				for _, r := range page.Results {
					if text := texts[r.Files[0].Digest]; strings.HasPrefix(text, "7777") {
						t.Errorf("task %d: %s was accepted", r.Index, text)
					}
				}
				var attempts protocol.AttemptPage
				c.GetJSON(protocol.AttemptsPath(id, 0, 0, protocol.MaxPage), &attempts)
				for _, a := range attempts.Attempts {
					if lie := strings.HasPrefix(texts[a.Output], "7777"); a.State == "wrong" && !lie || a.State == "valid" && (lie || a.Credit == 0) {
						t.Errorf("task %d: %q is %s, with %d credits", a.Index, texts[a.Output], a.State, a.Credit)
					}
				}
			})
		})
	}
}

// Of many volunteers, the two who returned the results may be the only ones who can compare them.
func TestComparisonsDoNotWaitForAThirdAccount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.New(t, 1)
		defer c.Stop()
		p := c.NewPublisher(1, program(t), numeric.Program())
		s := spec(t, 4, 1)
		s.Check = task.Check{Replicate: 2, MaxAttempts: 16}
		s.Compare = &task.Compare{Program: task.Sum(numeric.Program()), Meter: wasm.BaseMeter, Limits: s.Limits}
		id, texts := p.Submit(s), map[task.Digest]string{}
		a, b := c.NewHost(1, measurer("a", s.Compare.Program, texts, false)), c.NewHost(2, measurer("b", s.Compare.Program, texts, false))
		for k := range 6 {
			c.NewHost(3+k, nil).Contact(0)
		}
		for seconds := 0; c.Job(id).State != "done"; seconds++ {
			if seconds == 600 {
				t.Fatal("the job still waits after ten minutes")
			}
			a.Contact(4)
			b.Contact(4)
			time.Sleep(time.Second)
		}
		if v := c.Job(id); v.Levels[0].Failed > 0 || v.Progress.Wrong > 0 {
			t.Errorf("%+v, progress %+v", v, v.Progress)
		}
	})
}

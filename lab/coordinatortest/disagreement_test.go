package coordinatortest_test

import (
	"fmt"
	"net/http"
	"reflect"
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

func TestOnlyPublisherLearnsWhereResultsDiffer(t *testing.T) {
	type files = map[string]string
	usual := files{"stdout": "a\nb\n"}
	for name, tc := range map[string]struct {
		exit          task.Exit
		second, third files
		where         protocol.Difference
		failed        uint64
	}{
		"line":    {0, files{"stdout": "a\nc\n"}, files{"stdout": "a\nd\n"}, protocol.Difference{Task: 1, Outputs: true, File: "stdout", Line: 2}, 1},
		"binary":  {0, files{"stdout": "\xff"}, usual, protocol.Difference{Task: 1, Outputs: true, File: "stdout"}, 0},
		"missing": {0, files{"stdout": "a\nb\n", "out/x": "1"}, usual, protocol.Difference{Task: 1, Outputs: true, File: "out/x", Missing: true}, 0},
		"exit":    {1, usual, usual, protocol.Difference{Task: 1, Exit: true}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := coordinatortest.New(t, 1)
				defer c.Stop()
				p, s := c.NewPublisher(1, program(t)), spec(t, 2, 2)
				s.Check.MaxAttempts = 3
				id := p.Submit(s)
				path := protocol.DisagreementPath(id)
				compute := func(n int, exit task.Exit, outputs files) {
					h := c.NewHost(n, func(k *task.Task) (task.Exit, files) {
						if k.Index == 0 {
							return 0, usual
						}
						return exit, outputs
					})
					h.Contact(2)
					h.Contact(0)
				}
				check := func(want protocol.Disagreement) {
					t.Helper()
					var got protocol.Disagreement
					p.Read(path, &got)
					if !reflect.DeepEqual(got, want) {
						t.Errorf("got %+v at %+v, want %+v at %+v", got, got.Example, want, want.Example)
					}
				}
				compute(1, 0, usual)
				check(protocol.Disagreement{})
				compute(2, tc.exit, tc.second)
				check(protocol.Disagreement{Undecided: 1, Example: &tc.where})

				time.Sleep(time.Minute) // until the census has counted the hosts
				var own protocol.JobView
				p.Read(protocol.JobPath(id), &own)
				if !strings.Contains(own.WaitsFor, "returned different") {
					t.Errorf("the publisher is told: %s", own.WaitsFor)
				}
				shows(t, c, protocol.JobPath(id), http.StatusOK, "!returned different") // T3
				shows(t, c, path, http.StatusForbidden, "only the job")
				if _, err := c.NewPublisher(2).TryRead(path, 0); err == nil {
					t.Error("T3: another account can read the disagreement")
				}

				compute(3, 0, tc.third)
				sealed(t, c, id)
				check(protocol.Disagreement{Failed: tc.failed, Settled: 1 - tc.failed, Example: &tc.where})
			})
		})
	}
}

// Native programs report different amounts of work, and compared results have different bytes. Neither is a disagreement.
func TestDisagreementWithEachKindOfCheck(t *testing.T) {
	for _, kind := range []string{"native", "compare", "bound"} {
		for wrong := range 3 {
			t.Run(fmt.Sprintf("%s/%d", kind, wrong), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { watchDisagreement(t, kind, wrong) })
			})
		}
	}
}

// watchDisagreement runs a job in which the first or second result of task 0 is wrong, or neither if wrong is 0.
func watchDisagreement(t *testing.T, kind string, wrong int) {
	c := coordinatortest.New(t, 1)
	defer c.Stop()
	p, s := c.NewPublisher(1, program(t), executable(), numeric.Program()), spec(t, 3, 2)
	comparer, noise := task.Sum(numeric.Program()), 0
	switch kind {
	case "native":
		s.Program, s.Meter = task.Sum(executable()), task.MeterLinuxAMD64
	case "compare":
		s.Compare, noise = &task.Compare{Program: comparer, Meter: wasm.BaseMeter, Limits: s.Limits}, 1
	case "bound":
		s.Check = task.Check{Replicate: 1, MaxAttempts: 16, Bound: task.MaxBound}
	}
	texts, results, lies := map[task.Digest]string{}, 0, wrong > 0
	var hosts []*coordinatortest.Host
	for k := range 6 {
		place := 0 // of this host among those that compute task 0
		h := c.NewHost(k+1, func(given *task.Task) (task.Exit, map[string]string) {
			if given.Program != comparer && given.Index == 0 && place == 0 {
				results++
				place = results
			}
			return measurer(fmt.Sprint(k*noise), comparer, texts, place == wrong)(given)
		})
		h.Facts.CPU, h.Native = "amd64-v3", []string{p.Project}
		h.Contact(0)
		hosts = append(hosts, h)
	}
	var want protocol.Disagreement
	if lies {
		want.Settled, want.Example = 1, &protocol.Difference{Native: kind == "native", Outputs: true, File: "stdout", Line: 1}
	}
	id, undecided := p.Submit(s), false
	read := func() (d protocol.Disagreement) {
		p.Read(protocol.DisagreementPath(id), &d)
		return d
	}
	for turn := 0; turn < 300 && c.Job(id).State == "running"; turn++ {
		hosts[turn%len(hosts)].Contact(3)
		hosts[turn%len(hosts)].Contact(0)
		time.Sleep(2 * time.Second)
		got := read()
		if got.Example != nil && !reflect.DeepEqual(got.Example, want.Example) || got.Undecided+got.Failed+got.Settled > want.Settled {
			t.Fatalf("turn %d: got %+v at %+v", turn, got, got.Example)
		}
		undecided = undecided || got.Undecided > 0
	}
	sealed(t, c, id)
	if got := read(); !reflect.DeepEqual(got, want) || undecided != lies {
		t.Errorf("got %+v at %+v; %d results; reported while undecided: %t", got, got.Example, results, undecided)
	}
}

package state_test

import (
	"testing"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/lab/slow"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/validation"
)

// deserted is a job whose last spot checks are waiting. Its 24 qualified batch hosts, of accounts 0 to 11, have ended.
type deserted struct {
	*world
	stage task.StageID
	hosts byte
	facts protocol.HostFacts // of the next hosts to enrol
}

const honestValue, forgedValue = 1, 2

func newDeserted(t *testing.T) *deserted {
	d := &deserted{world: newWorld(t), facts: protocol.HostFacts{OS: "linux", Batch: true, Region: "DE"}}
	d.raiseTo(3)
	veterans := append(d.allocations(0, 12), d.allocations(0, 12)...)
	d.start(600)
	d.run(veterans, honestValue)
	d.start(96)
	var ended state.CloseHosts
	for n, h := range veterans {
		i := 4 * uint64(n)
		d.compute(h, honestValue, i, i+1, i+2, i+3)
		id, host, _ := d.s.HostByKey(h)
		ended.Hosts = append(ended.Hosts, state.SilentHost{Host: id, Seen: host.Seen})
	}
	d.apply(&ended)
	if v, _ := d.s.ProgramVersion(1); max(v.Fleet.Checkers, v.Fleet.CheckersBefore) < validation.FewCheckers || d.s.WaitingCount(d.stage) == 0 {
		t.Fatalf("no check is reserved for qualified hosts: %+v", v.Fleet)
	}
	return d
}

func (d *deserted) start(tasks int64) {
	s := spec(tasks, 1)
	s.Check.Bound, s.Regions = task.MaxBound, &task.Regions{Require: []task.Region{"DE"}}
	d.stage = d.s.CurrentStage(d.submit(s))
}

// allocations enrols a host for each of several accounts.
func (d *deserted) allocations(firstAccount, accounts byte) (hosts []task.Key) {
	for n := range accounts {
		d.hosts++
		h := task.Key{d.hosts, 'h'}
		d.must(&state.Enrol{Request: d.request(h), Account: task.Key{firstAccount + n, 'a'}, HostName: "h", Facts: d.facts})
		hosts = append(hosts, h)
	}
	return hosts
}

func (d *deserted) compute(host task.Key, value byte, tasks ...uint64) {
	var reports []state.Report
	for _, id := range d.give(host, d.stage, tasks...) {
		reports = append(reports, result(id, value))
	}
	d.report(host, reports...)
}

// sweep does the leader's work, a minute later.
func (d *deserted) sweep() {
	d.now += 60_000
	d.apply(&state.Void{Most: 1000})
	if stage, ok := d.s.Trust.Stuck(); ok {
		d.apply(&state.StopWaiting{Stage: stage, Most: 1000})
	}
	d.apply(&state.Raise{Stage: d.stage, Chunks: []uint64{0}}, &state.Redraw{Stage: d.stage}, &state.Release{Stage: d.stage})
}

// run has hosts take whatever they may, until the job is released or half an hour has passed.
func (d *deserted) run(hosts []task.Key, value byte) {
	for end := d.now + 30*60_000; d.now < end && !d.s.StageReleased(d.stage); d.sweep() {
		for _, h := range hosts {
			id, _, _ := d.s.HostByKey(h)
			var tasks []uint64
			for i, st := uint64(0), d.s.Stage(d.stage); i < st.Count && len(tasks) < 4; i++ {
				if i >= st.Cursor || d.s.Work.MayHave(d.stage, i, id) {
					tasks = append(tasks, i)
				}
			}
			d.compute(h, value, tasks...)
		}
	}
}

func (d *deserted) checkers(hosts []task.Key) (found []task.Key) {
	for _, h := range hosts {
		if id, _, _ := d.s.HostByKey(h); d.s.Trust.StandingAt(d.stage, id) == validation.Checks {
			found = append(found, h)
		}
	}
	return found
}

// wantCorrect expects a released job with no forged result, and no penalty for the first hosts.
func (d *deserted) wantCorrect() {
	d.t.Helper()
	forged, penalized := map[uint64]bool{}, 0
	for i := range d.s.Stage(d.stage).Count {
		d.s.Attempts(d.stage, i, func(_ task.AttemptID, a *state.Attempt) {
			if a.State == state.AttemptValid && a.Output[0] == forgedValue {
				forged[i] = true
			}
		})
	}
	for id := range task.HostID(24) {
		if finding, _ := d.s.Trust.Struck(id + 1); finding != nil {
			penalized++
		}
	}
	if released := d.s.StageReleased(d.stage); !released || len(forged)+penalized > 0 {
		d.t.Errorf("released: %v, with %d forged results and %d honest hosts penalized", released, len(forged), penalized)
	}
}

func TestNewAccountsCannotTakeOverADesertedJob(t *testing.T) {
	slow.Test(t)
	d := newDeserted(t)
	d.run(d.allocations(100, 12), forgedValue)
	d.run(d.allocations(0, 12), honestValue)
	d.wantCorrect()
	if replay(t, d.log).Digest() != d.copied().Digest() {
		t.Error("R3: a replay differs from the snapshot")
	}
}

func TestAccountGetsOnlyTheStandInsThatItEarned(t *testing.T) {
	slow.Test(t)
	d := newDeserted(t)
	var flood []task.Key
	for range 10 {
		flood = append(flood, d.allocations(0, 1)...)
	}
	d.sweep()
	standIns := d.checkers(flood)
	if len(standIns) != 2 {
		t.Fatalf("an account with 2 qualified hosts has %d checkers", len(standIns))
	}
	d.run(standIns, forgedValue)
	d.run(d.allocations(1, 11), honestValue)
	d.wantCorrect()

	d.start(8)
	d.compute(d.allocations(1, 1)[0], honestValue, 0, 1, 2, 3, 4, 5, 6, 7)
	d.now += 2 * state.OnlineFor
	later := d.allocations(0, 2)
	d.sweep()
	if got := d.checkers(append(flood, later...)); len(got) != 1 || got[0] != later[1] {
		t.Errorf("%d hosts may check the next job, want only the honest account's", len(got))
	}
}

func TestAnySuitableHostOfTheAccountStandsIn(t *testing.T) {
	slow.Test(t)
	d := newDeserted(t)
	d.facts.Region = "US" // these must not use up the places
	d.allocations(0, 12)
	d.allocations(0, 12)
	d.facts.Region, d.facts.Batch = "DE", false
	d.run(d.allocations(0, 12), honestValue)
	d.wantCorrect()
}

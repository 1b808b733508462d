package dispatch

import (
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/schedule"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/internal/carbon"
	"github.com/sheafgrid/sheaf/internal/wire"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

const hour = 2 * schedule.Slot

// steady is power that is equally clean for some hours.
func steady(grams int, from task.Millis, hours int) carbon.Curve {
	at := time.UnixMilli(int64(from))
	return carbon.Curve{Made: at, Spans: []carbon.Span{{From: at, To: at.Add(time.Duration(hours) * time.Hour), Grams: grams}}}
}

// The power of a host is that of the closest region that is known, and one that has not
// called for long does not count.
func TestSurvey(t *testing.T) {
	f := newFleet(t, 1, 1, 0)
	now := 20_000*24*hour + hour/4
	enrol := func(n uint64, region task.Region, cores uint16) {
		facts := protocol.HostFacts{Client: "test", OS: "linux", Arch: "amd64", Cores: cores, Region: region}
		c := &state.Enrol{Request: state.Request{Key: fleetKey(n), Session: 1, Opened: now, Number: 1}, Account: fleetKey(1000 + n), HostName: "test", Facts: facts}
		if r := f.state.Apply(now, []state.Command{c}); r[0].Answer.Error != nil {
			t.Fatal(r[0].Answer.Error)
		}
	}
	enrol(1, "GB-13", 3)
	enrol(2, "GB-16", 4)
	enrol(3, "GB", 5)
	now += hour
	grids := []Grid{{"GB-13", steady(90, now, 2)}, {"GB", steady(200, now, 9)}, {"DE", steady(300, now-9*hour, 30)}}
	s := Survey{Grids: func() []Grid { return grids }}
	if p := s.At(f.state, now); p.Places[0].Cores[0]+p.Places[1].Cores[0] != 0 {
		t.Errorf("hosts that have not called for an hour are there: %+v", p)
	}
	now += hour
	enrol(4, "GB-13", 6)
	enrol(5, "GB-16", 7)
	if p := s.At(f.state, now); p.Others || !slices.Equal(p.Places[0].Grams, []uint16{90, 90, 90}) || p.Places[2].Grams != nil {
		t.Errorf("got %+v; want GB-13 known for an hour and a quarter, and DE not any more", p)
	}
	enrol(6, "FR", 1)
	enrol(7, "GB-16", 7)
	if p := s.At(f.state, now); p.Others {
		t.Errorf("it looked again at once: %+v", p)
	}
	now += 6 * 60_000
	p := s.At(f.state, now)
	if !p.Others || p.Places[0].Cores[0] != 6 || p.Places[1].Cores[0] != 14 || p.Speed != usualSpeed {
		t.Errorf("got %+v; want 6 and 14 cores, and another somewhere", p)
	}
	if s.Place("GB-13") != 1 || s.Place("GB-16") != 2 || s.Place("FR") != 0 {
		t.Errorf("places are %v", s.places)
	}
}

// How many cores will be there is known from the day before, and how fast they are from what
// they returned.
func TestWhatAFleetCanDo(t *testing.T) {
	var hours [24]uint32
	for at := range task.Millis(24) {
		expected(&hours, uint32(10*at+1), at*hour, 1)
	}
	if got, want := expected(&hours, 7, 30*hour, 5), []uint32{7, 7, 71, 71, 81}; !slices.Equal(got, want) {
		t.Errorf("cores at 6:00 and later: got %v, want %v", got, want)
	}
	var s speed
	day := &state.Day{Number: 1}
	for i := range 40 {
		day.Used[0] += 100 * usualSpeed / 12 * 3 // a hundred cores that are three times as fast
		if got := s.look(day, 100, task.Millis(1+i)*hour/12); i > 30 && (got < 2.9*usualSpeed || got > 3.1*usualSpeed) {
			t.Errorf("a core computes %d credits in an hour, want %d", got, 3*usualSpeed)
		}
	}
	day.Number, day.Used[0] = 2, 0
	if got := s.look(day, 100, 5*hour); got < 2.9*usualSpeed {
		t.Errorf("after midnight it is %d credits", got)
	}
}

// A host in a region whose power is dirty gets some tasks of a patient job, to know how long
// they take, and hears when it gets more; one whose region nobody knows gets all it wants.
func TestAHostHearsWhatItWaitsFor(t *testing.T) {
	f := newFleet(t, 1, 0, 2)
	spec := task.JobSpec{
		Name: "patient", Program: task.Sum([]byte("program")), Meter: 1, Args: []string{"{from}"}, Slack: 24 * task.MinSlack,
		Split: task.Split{Kind: task.SplitRange, Range: task.Range{To: 1000, Step: 1}}, Check: task.Check{Replicate: 1, MaxAttempts: 5},
		Limits: task.Limits{Work: 1e9, Memory: 1 << 22, Output: 1 << 10, Wall: 600_000, Deadline: 86_400_000},
	}
	facts := protocol.HostFacts{Client: "test", OS: "linux", Arch: "amd64", Cores: 1000, Region: "DE"}
	f.apply(t, &state.Enrol{Request: f.request(fleetKey(100)), Account: fleetKey(101), HostName: "test", Facts: facts})
	f.apply(t, &state.SubmitJob{Request: f.request(f.publisher), Project: "project-0", Spec: protocol.EncodeSpec(&spec)})
	dirty := steady(500, 0, 6)
	dirty.Spans = append(dirty.Spans, steady(100, 6*hour, 18).Spans...)
	d := New(&countedNode{loneNode: loneNode{f.state}, now: hour / 6}, noOutputs{}, NewTasks(noOutputs{}), f.rnd, slog.New(slog.DiscardHandler))
	d.HeedPower(func() []Grid { return []Grid{{"DE", dirty}} })
	for host, c := range []struct {
		region task.Region
		tasks  int
		why    task.Reason
	}{{"DE-BY", 8, "power 06:00"}, {"FR", 32, task.ReasonNone}} {
		q := f.request(fleetKey(2 * uint64(host)))
		x := protocol.Exchange{Want: 32, AllowAll: true, Facts: protocol.HostFacts{Cores: 4, Memory: 1 << 30, Region: c.region}}
		e := &protocol.Envelope{Key: q.Key, Session: q.Session, Opened: q.Opened, Number: q.Number, Purpose: protocol.PurposeExchange, Payload: wire.Marshal(&x)}
		var r protocol.ExchangeReply
		if err := d.Exchange(t.Context(), e, &r); err != nil {
			t.Fatal(err)
		}
		if len(r.Attempts) != c.tasks || r.Reason != c.why {
			t.Errorf("in %s: got %d tasks, %q; want %d, %q", c.region, len(r.Attempts), r.Reason, c.tasks, c.why)
		}
	}
}

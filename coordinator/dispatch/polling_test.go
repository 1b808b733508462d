package dispatch

import (
	"log/slog"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/internal/wire"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// crowd is hosts that call exactly when they are told to, in simulated time.
type crowd struct {
	*Dispatcher
	now task.Millis
	due map[task.Millis][]task.HostID
}

func newCrowd() *crowd {
	c := &crowd{now: 1_000_000, due: map[task.Millis][]task.HostID{}}
	c.Dispatcher = New(atTime{loneNode{state.New()}, &c.now}, noOutputs{}, NewTasks(noOutputs{}), rand.New(rand.NewPCG(1, 2)), slog.New(slog.DiscardHandler))
	c.Reset()
	return c
}

// call returns the pause that the host is told.
func (c *crowd) call(host task.HostID) task.Millis {
	r := protocol.ExchangeReply{Time: c.now}
	c.callers.note(host, c.now, false, false)
	c.schedule(host, 0, &r)
	return task.Millis(r.NextMillis)
}

// join has hosts make their first calls within a time.
func (c *crowd) join(hosts int, within task.Millis) {
	for i := range hosts {
		at := c.now + task.Millis(i)*within/task.Millis(hosts)
		c.due[at] = append(c.due[at], task.HostID(i+1))
	}
}

// run returns the calls in each second.
func (c *crowd) run(seconds int) []int {
	calls := make([]int, seconds)
	for ms := range seconds * 1000 {
		for _, host := range c.due[c.now] {
			at := c.now + c.call(host)
			c.due[at] = append(c.due[at], host)
			calls[ms/1000]++
		}
		delete(c.due, c.now)
		c.now++
	}
	return calls
}

func TestHostsThatCalledOnceSlowNobody(t *testing.T) {
	const live = 200_001
	c := newCrowd()
	for host := range task.HostID(live - 1) {
		if c.call(host + 1); host%5 == 0 {
			c.now++
		}
		if host%5000 == 0 && c.call(live) > leastInterval {
			t.Fatalf("after %d dead hosts a live one is told to wait for more than %d ms", host, leastInterval)
		}
	}
	c.now += leastInterval + silence + 1
	if _, silent := c.Silent(live); !silent {
		t.Error("dead hosts delay the moment at which a host counts as silent")
	}
}

func TestLargeFleetIsSpreadOut(t *testing.T) {
	const hosts = 40_000
	c := newCrowd()
	settles := func(when string, peak int) {
		t.Helper()
		calls := c.run(330)
		if most := slices.Max(calls); most > peak {
			t.Errorf("%s: up to %d calls a second, want at most %d", when, most, peak)
		}
		if least, most := slices.Min(calls[240:]), slices.Max(calls[240:]); least < 800 || most > 1200 {
			t.Errorf("%s: the rate stays between %d and %d calls a second, want about %d", when, least, most, callsPerSecond)
		}
	}
	c.join(hosts, 40_000)
	settles("at first", 4*callsPerSecond)

	c.Reset()
	for range 60 { // a new leader takes nobody for silent who calls as the last one said
		c.run(1)
		for host := task.HostID(1); host <= hosts; host += 100 {
			if _, silent := c.Silent(host); silent {
				t.Fatalf("host %d is silent %d ms after a change of leader", host, c.now-c.callers.since)
			}
		}
	}
	c.Reset()
	settles("after a change of leader", 4*callsPerSecond)

	clear(c.due) // all are switched off
	c.run(2)
	if pause := c.call(1); pause > leastInterval {
		t.Errorf("2 s after the fleet has gone, a host is told to wait for %d ms", pause)
	}
}

func TestRests(t *testing.T) {
	f, now := newFleet(t, 1, 1, 3), task.Millis(1)
	d := New(atTime{loneNode{f.state}, &now}, noOutputs{}, NewTasks(noOutputs{}), f.rnd, slog.New(slog.DiscardHandler))
	d.Reset()
	const busy, paused = 1, 2
	call := func(host task.HostID, x protocol.Exchange) (r protocol.ExchangeReply) {
		t.Helper()
		x.AllowAll, x.Facts = true, protocol.HostFacts{Cores: 1, Memory: 1 << 30}
		q := f.request(f.state.Host(host).Key)
		e := &protocol.Envelope{Key: q.Key, Session: q.Session, Opened: q.Opened, Number: q.Number, Purpose: protocol.PurposeExchange, Payload: wire.Marshal(&x)}
		if err := d.Exchange(t.Context(), e, &r); err != nil {
			t.Fatal(err)
		}
		return r
	}
	silentAfter := func(what string, wait task.Millis) {
		t.Helper()
		from := now
		now = from + wait
		_, early := d.Silent(busy)
		now++
		if _, late := d.Silent(busy); early || !late {
			t.Errorf("%s: silent after %d ms: %v, and a moment later: %v", what, wait, early, late)
		}
		now = from
	}
	const forever = 1<<32 - 1
	held := []task.AttemptID{call(busy, protocol.Exchange{Want: 1}).Attempts[0].ID}

	r := call(busy, protocol.Exchange{Held: held, RestMillis: forever})
	if r.RestMillis != 0 {
		t.Errorf("a host with a new task may rest for %d ms", r.RestMillis)
	}
	silentAfter("a new task", task.Millis(r.NextMillis)+silence)
	d.Reset()
	silentAfter("a new task and a new leader", silence)

	now += longTask
	if r := call(busy, protocol.Exchange{Held: held}); r.RestMillis != 0 || task.Millis(r.NextMillis) > leastInterval {
		t.Errorf("a client that asks for no rest is told %d and %d ms", r.NextMillis, r.RestMillis)
	}
	rest := task.Millis(call(busy, protocol.Exchange{Held: held, RestMillis: forever}).RestMillis)
	if rest < protocol.MaxRest*3/4 || rest > protocol.MaxRest {
		t.Errorf("a host with a long task may rest for %d ms", rest)
	}
	silentAfter("a long task", rest+silence)

	call(paused, protocol.Exchange{Aside: true, RestMillis: forever})
	now += 4 * lately
	if call(3, protocol.Exchange{Aside: true}); d.Aside() {
		t.Error("a resting host does not count as computing")
	}
	call(busy, protocol.Exchange{Held: held, Aside: true, RestMillis: forever})
	now += 4 * lately
	if !d.Aside() {
		t.Error("all hosts are paused and rest, and that is not reported")
	}
	d.Reset()
	silentAfter("a long task and a new leader", protocol.MaxRest+silence)
}

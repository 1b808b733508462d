package dispatch

import (
	"context"
	"log/slog"
	"reflect"
	"testing"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/internal/wire"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// countedNode has a clock, and counts what goes into its log.
type countedNode struct {
	loneNode
	now    task.Millis
	logged int
}

func (n *countedNode) Now() task.Millis { return n.now }

func (n *countedNode) Propose(ctx context.Context, c state.Command) (state.Result, error) {
	n.logged++
	return n.loneNode.Propose(ctx, c)
}

// awaited has what came of the states that were asked for.
type awaited struct {
	noOutputs
	here map[task.Digest]bool
}

func (a awaited) Missing(_ context.Context, digests []task.Digest) (missing []task.Digest, _ error) {
	for _, d := range digests {
		if !a.here[d] {
			missing = append(missing, d)
		}
	}
	return missing, nil
}

func TestStatesAreAskedFor(t *testing.T) {
	f := newFleet(t, 1, 1, 2)
	node, outputs := &countedNode{loneNode: loneNode{f.state}, now: 1}, awaited{here: map[task.Digest]bool{}}
	d := New(node, outputs, NewTasks(outputs), f.rnd, slog.New(slog.DiscardHandler))
	call := func(host int, kept ...task.AttemptID) (*protocol.ExchangeReply, error) {
		e := f.exchange(host, nil)
		e.Payload = wire.Marshal(&protocol.Exchange{AllowAll: true, Facts: protocol.HostFacts{Cores: 4, Memory: 1 << 30}, Kept: kept})
		r := new(protocol.ExchangeReply)
		return r, d.Exchange(t.Context(), e, r)
	}
	asked := func(host int) []protocol.State {
		t.Helper()
		r, err := call(host, 7)
		if err != nil {
			t.Fatal(err)
		}
		return r.States
	}
	asked(0) // tells its facts
	id, _, _ := f.state.HostByKey(fleetKey(0))
	logged := node.logged
	if r, err := call(0, 7, 8); err != nil || !reflect.DeepEqual(r.Drop, []task.AttemptID{7, 8}) || node.logged != logged {
		t.Errorf("told to drop %v, %v, and %d entries were logged; want both, and none", r.Drop, err, node.logged-logged)
	}
	if _, err := call(0, make([]task.AttemptID, protocol.MaxKept+1)...); !protocol.HasCode(err, protocol.CodeTooLarge) {
		t.Errorf("too many attempts kept: %v", err)
	}

	state := func(n int) protocol.State {
		return protocol.State{Attempt: 7, Digest: task.Digest{byte(n), byte(n >> 8), 1}}
	}
	for n := range maxWishes + 1 {
		if err := d.Ask(id, state(n), 100); protocol.HasCode(err, protocol.CodeOverloaded) != (n == maxWishes) {
			t.Fatalf("wish %d: %v", n, err)
		}
	}
	if err := d.Ask(id, state(0), 100); err != nil {
		t.Errorf("the same wish again: %v", err)
	}
	if got := asked(0); len(got) != statesAtOnce || got[0] != state(0) || len(asked(1)) != 0 {
		t.Errorf("asked for %v", got)
	}
	if r, err := call(0, 7, 8); err != nil || !reflect.DeepEqual(r.Drop, []task.AttemptID{8}) {
		t.Errorf("told to drop %v, %v, and a state of 7 is waited for", r.Drop, err)
	}
	outputs.here[state(0).Digest] = true
	asked(0)
	if got := asked(0); len(got) != statesAtOnce || got[0] != state(1) {
		t.Errorf("the first has come, and asked for are %v", got)
	}
	if host, most := d.Asked(state(1)); host != id || most != 100 {
		t.Errorf("host %d may upload %d bytes", host, most)
	}
	node.now += wishLife
	if _, most := d.Asked(state(1)); most != 0 || len(asked(0)) != 0 {
		t.Error("a wish is not forgotten")
	}
}

package client

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/internal/platform/usage"
	"github.com/sheafgrid/sheaf/internal/sandbox"
)

// TestTasksMakeRoom: of the tasks on a machine with four processors, as many go on as others leave
// processors, the earliest first, and all of them half a second after the others have ended. They
// are those of two clusters.
func TestTasksMakeRoom(t *testing.T) {
	const processors, ticks = 4, 100 // in a second
	tests := []struct {
		name   string
		others float64 // processors that other programs need
		stolen float64 // that the machine's own host needs
		paused int     // of the first tasks, by their owner
		want   int     // tasks that go on
	}{
		{name: "nobody needs anything", want: 4},
		{name: "a little", others: 0.4, want: 4},
		{name: "one program", others: 1, want: 3},
		{name: "all but one", others: 3, want: 1},
		{name: "everything", others: 3.9, want: 0},
		{name: "a paused task needs no room", others: 3, paused: 1, want: 1},
		{name: "the host is no program of the owner's", stolen: 2, want: 4},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				began := time.Now()
				var others atomic.Value
				others.Store(test.others)
				var needed float64 // by others, in ticks
				last := began
				read := func() (usage.Machine, error) {
					now := time.Now()
					needed += others.Load().(float64) * ticks * now.Sub(last).Seconds()
					last = now
					all := processors * ticks * now.Sub(began).Seconds()
					stolen := test.stolen * ticks * now.Sub(began).Seconds()
					return usage.Machine{Total: uint64(all), Stolen: uint64(stolen), Low: uint64(all - stolen - needed)}, nil
				}
				agents, room := [2]*Agent{}, &Room{}
				for i := range agents {
					agents[i] = &Agent{room: roomOf(&Config{Processors: read, Room: room}), rules: plan.Rules{When: plan.Conditions{Load: plan.AllLoad}}}
				}
				ctx, stop := context.WithCancel(t.Context())
				holds := make([]*sandbox.Hold, processors)
				for i := range holds {
					holds[i] = &sandbox.Hold{}
					if i < test.paused {
						holds[i].Pause()
					}
					go agents[i%2].makeRoom(ctx, holds[i], 1)
					synctest.Wait()
				}
				goOn := func() (n int) {
					synctest.Wait()
					for _, h := range holds {
						if !h.Held() {
							n++
						}
					}
					return n
				}
				for range 10 {
					time.Sleep(2*roomEvery + time.Millisecond)
					if got := goOn(); got != test.want {
						t.Fatalf("after %s %d tasks go on, want %d", time.Since(began), got, test.want)
					}
				}
				others.Store(0.0)
				time.Sleep(2*roomEvery + time.Millisecond)
				if got := goOn(); got != processors-test.paused {
					t.Errorf("nobody needs anything any more: %d tasks go on", got)
				}
				others.Store(float64(processors))
				time.Sleep(time.Second)
				synctest.Wait()
				latest := holds[processors-1]
				if agents[0].room.crowded(latest, time.Now()) {
					t.Error("it is told after a second that a task makes way")
				}
				time.Sleep(crowdedAfter)
				synctest.Wait()
				if !agents[0].room.crowded(latest, time.Now()) {
					t.Error("nobody is told that a task makes way")
				}
				for _, a := range agents { // others_percent: any
					a.mu.Lock()
					a.rules.When.Load = 0
					a.mu.Unlock()
				}
				time.Sleep(2*roomEvery + time.Millisecond)
				if got := goOn(); got != processors-test.paused {
					t.Errorf("on a machine that is there to compute %d tasks go on", got)
				}
				if agents[0].room.crowded(latest, time.Now()) {
					t.Error("it is still told that a task makes way")
				}
				stop()
				if got := goOn(); got != processors-test.paused {
					t.Errorf("at the end %d tasks can go on; the others would not hear that they are to end", got)
				}
			})
		})
	}
}

// TestTasksGoOnWhereNobodyTells: a system that does not say what its processors do has priority do.
func TestTasksGoOnWhereNobodyTells(t *testing.T) {
	for _, read := range []func() (usage.Machine, error){nil, func() (usage.Machine, error) { return usage.Machine{}, errors.New("no") }} {
		r, task := roomOf(&Config{Processors: read}), &sandbox.Hold{}
		r.enter(task, 1)
		for i := range 5 {
			if !r.has(task, true, time.Unix(int64(i), 0)) {
				t.Fatalf("at the look %d it stands still", i)
			}
		}
	}
}

// What starting and ending tasks costs is not the work of another program, but it makes way for one.
func TestShortTasksMakeNoWayForThemselves(t *testing.T) {
	for _, test := range []struct {
		second usage.Machine // of two processors
		fit    int
	}{
		{usage.Machine{Total: 200, Low: 40, Own: 140}, 2},
		{usage.Machine{Total: 200, Low: 40, Own: 90}, 0},
	} {
		r := Room{at: time.Unix(1, 0), read: func() (usage.Machine, error) { return test.second, nil }}
		if r.look(time.Unix(2, 0), time.Second); r.fit != test.fit {
			t.Errorf("%+v: %d tasks fit, want %d", test.second, r.fit, test.fit)
		}
	}
}

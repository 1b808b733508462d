package client_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/sheafgrid/sheaf/client"
	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// startResting starts an agent with two cores, whose coordinator allows rests, and gives it tasks.
func (w *world) startResting(lengths ...string) {
	w.c.rest = uint32(protocol.MaxRest)
	for _, length := range lengths {
		w.c.task(w.program, nil, "say", length, "x")
	}
	w.start()
}

// callsIn lets time pass and returns how many requests the agent made meanwhile.
func (w *world) callsIn(d time.Duration) int {
	synctest.Wait()
	before := len(w.frames())
	time.Sleep(d)
	synctest.Wait()
	return len(w.frames()) - before
}

func (w *world) changeRules(change func(*plan.Rules)) {
	rules := w.agent.Rules()
	change(&rules)
	if _, err := w.agent.SetRules(rules); err != nil {
		w.t.Fatal(err)
	}
}

func TestCallsInTenMinutes(t *testing.T) {
	for name, c := range map[string]struct {
		tasks       []string
		paused, old bool
		least, most int
	}{
		"busy":                         {tasks: []string{"15m", "15m"}, least: 4, most: 6},
		"busy, with tasks in reserve":  {tasks: []string{"15m", "15m", "15m", "15m"}, least: 4, most: 6},
		"paused":                       {paused: true, least: 4, most: 6},
		"paused, with tasks":           {tasks: []string{"15m", "15m"}, paused: true, least: 4, most: 6},
		"a free core":                  {tasks: []string{"15m"}, least: 59, most: 61},
		"busy, and an old coordinator": {tasks: []string{"15m", "15m"}, old: true, least: 59, most: 61},
	} {
		t.Run(name, func(t *testing.T) {
			story(t, func(w *world) {
				w.startResting(c.tasks...)
				if c.old {
					w.c.mu.Lock()
					w.c.rest = 0
					w.c.mu.Unlock()
				}
				time.Sleep(time.Minute)
				w.changeRules(func(r *plan.Rules) { r.Paused = c.paused })
				if got := w.callsIn(10 * time.Minute); got < c.least || got > c.most {
					t.Errorf("%d calls, want %d to %d", got, c.least, c.most)
				}
			})
		})
	}
}

func TestRestEndsWithAResultOrAResume(t *testing.T) {
	story(t, func(w *world) {
		w.startResting("5m10s", "15m")
		w.until("one is computed", func() bool { return w.happened(client.EventComputed) == 1 })
		if time.Sleep(2 * time.Second); w.c.reported(1) == nil {
			t.Error("a result waits for the end of the rest")
		}
		w.changeRules(func(r *plan.Rules) { r.Paused = true })
		time.Sleep(5 * time.Minute)
		w.c.task(w.program, nil, "say", "15m", "x")
		w.changeRules(func(r *plan.Rules) { r.Paused = false })
		if time.Sleep(2 * time.Second); w.running() != 2 {
			t.Error("a resumed machine waits for the end of its rest before it asks for work")
		}
	})
}

func TestCancellationReachesARestingMachine(t *testing.T) {
	story(t, func(w *world) {
		w.startResting("15m", "15m")
		time.Sleep(5 * time.Minute)
		w.c.mu.Lock()
		w.c.cancel = []task.AttemptID{1}
		w.c.mu.Unlock()
		if w.callsIn(time.Duration(protocol.MaxRest)*time.Millisecond + time.Second); w.running() != 1 {
			t.Errorf("%d tasks run, want 1", w.running())
		}
		if got := w.callsIn(time.Minute); got < 5 {
			t.Errorf("with a free core it makes only %d calls in a minute", got)
		}
	})
}

func TestOwnerAndCoordinatorLearnOfCompiling(t *testing.T) {
	story(t, func(w *world) {
		w.c.task(w.program, nil, "say", "15m", "compile")
		w.startResting("15m")
		for _, want := range []bool{true, false} {
			w.callsIn(45 * time.Second)
			frames := w.frames()
			e, err := protocol.OpenEnvelope(frames[len(frames)-1], cluster)
			var x protocol.Exchange
			if err != nil || e.Decode(&x) != nil {
				t.Fatalf("the last request is not an exchange: %v", err)
			}
			tasks := w.agent.Status().Tasks
			if tasks[0].Compiling != want || tasks[1].Compiling || (x.Compiling == tasks[0].Attempt) != want {
				t.Errorf("want compiling %t; got tasks %+v and the exchange %+v", want, tasks, x)
			}
		}
	})
}

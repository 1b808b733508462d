package client_test

import (
	"context"
	"errors"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/client"
	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/internal/sandbox/offload"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// pc has a card of 11 GiB and an owner. A real card needs a process, which a bubble cannot have.
type pc struct {
	mu      sync.Mutex
	status  offload.Status
	present bool // the owner is
}

func (p *pc) Allow(_ offload.Mode, now bool, _ uint64) { p.do(func() { p.status.Open = now }) }

func (p *pc) Status() (s offload.Status) {
	p.do(func() { s = p.status })
	return s
}

func (*pc) Borrow(context.Context, offload.Task) (offload.Loan, error) { return nil, offload.ErrLost }

func (p *pc) do(f func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	f()
}

func (p *pc) setOwner(present bool) { p.do(func() { p.present = present }) }

func (p *pc) feel(now time.Time, _ *plan.Conditions) plan.Senses {
	s := plan.Senses{Known: plan.AllSenses, CardHeat: 40}
	p.do(func() {
		if p.present {
			s.UsedAt = now
		}
	})
	return s
}

// withCard gives the machine eight cores, a card, and 1 GiB for each task.
func (w *world) withCard() *pc {
	p := &pc{status: offload.Status{Info: offload.Info{Name: "card", Memory: 11 << 30, Speed: 50_000}}}
	w.change = func(c *client.Config) {
		c.Card = p
		c.Feel = p.feel
		c.Rules.Cores = 8
		c.Rules.When.Card.Allowed = true
	}
	return p
}

// model queues a task with tensors and a small input. As in real jobs, its limit on work is far above its forecast.
func (w *world) model(tensors, work uint64, args ...string) task.AttemptID {
	weights := w.c.blob([]byte("weights"))
	return w.c.task(w.program, func(a *protocol.Attempt) {
		a.Task.Meter = task.MeterTensors
		a.Task.Inputs = []task.InputRange{{Path: "model", Blob: weights, Digest: weights, Length: 7}}
		a.Task.Limits.Tensors = tensors
		a.Task.Limits.Work = 10 * muchWork
		a.Forecast = task.Forecast{Work: work, Packed: tensors / 4}
		a.Task.Limits.Wall = 1_800_000
		sign(a)
	}, args...)
}

func (w *world) lastExchange() protocol.Exchange {
	w.c.mu.Lock()
	defer w.c.mu.Unlock()
	return w.c.last
}

func (w *world) wantPlaces(want ...sandbox.Place) {
	w.t.Helper()
	w.sandbox.mu.Lock()
	defer w.sandbox.mu.Unlock()
	if !slices.Equal(w.sandbox.places, want) {
		w.t.Errorf("tasks ran in the places %v, want %v", w.sandbox.places, want)
	}
}

// A core does the first in a moment, and needs days for the second.
const littleWork, muchWork = 1e9, 3e15

func TestACardRunsWhatExceedsTheMemoryOffer(t *testing.T) {
	story(t, func(w *world) {
		w.withCard()
		var ids []task.AttemptID
		for range 5 {
			ids = append(ids, w.model(12<<30, muchWork, "say", "3m", "answers"))
		}
		w.start()
		time.Sleep(time.Minute)
		if x := w.lastExchange(); x.CardMemory != 11<<30 || x.CardSpeed != 50_000 || len(x.Held) != 2 || x.Want == 0 {
			t.Errorf("after a minute: %+v", x)
		}
		w.untilReported(ids...)
		w.wantPlaces(slices.Repeat([]sandbox.Place{sandbox.OnCard}, 5)...)
		if w.sandbox.most != 1 || w.happened(client.EventComputed) != 5 {
			t.Errorf("%d ran at once, and %d were computed", w.sandbox.most, w.happened(client.EventComputed))
		}
	})
}

func TestATaskFollowsTheCard(t *testing.T) {
	const card, cpu = sandbox.OnCard, sandbox.OnCPU
	for name, c := range map[string]struct {
		tensors, work uint64
		away          time.Duration
		places        []sandbox.Place
	}{
		"the CPU takes over":       {1 << 20, littleWork, time.Minute, []sandbox.Place{card, cpu, card}},
		"too large for the CPU":    {12 << 30, littleWork, 9 * time.Minute, []sandbox.Place{card, card}},
		"too long for the CPU":     {1 << 20, muchWork, 9 * time.Minute, []sandbox.Place{card, card}},
		"the owner stays for long": {12 << 30, muchWork, 11 * time.Minute, []sandbox.Place{card}},
	} {
		t.Run(name, func(t *testing.T) {
			story(t, func(w *world) {
				p, id := w.withCard(), w.model(c.tensors, c.work, "say", "3m", "answers")
				w.start()
				time.Sleep(time.Minute)
				p.setOwner(true)
				time.Sleep(c.away)
				if x := w.lastExchange(); x.CardMemory != 0 || x.CardSpeed != 0 || x.CardWant != nil {
					t.Errorf("while the card rests: %+v", x)
				}
				p.setOwner(false)
				time.Sleep(5 * time.Minute)
				w.wantPlaces(c.places...)
				dropped := len(c.places) == 1
				if slices.Contains(w.c.lostAttempts(), id) != dropped || (w.c.reported(id) == nil) != dropped || w.happened(client.EventFailed) > 0 {
					t.Errorf("reported: %+v; dropped: %v", w.c.reported(id), w.c.lostAttempts())
				}
				if x := w.lastExchange(); x.CardMemory != 11<<30 {
					t.Errorf("after the card's return: %+v", x)
				}
			})
		})
	}
}

func TestAModelThatCoordinatorsMeantForTheCPUStaysThere(t *testing.T) {
	story(t, func(w *world) {
		p := w.withCard()
		p.status.Memory = 100 << 20
		p.status.Shared = true
		id := w.model(512<<20, littleWork, "say", "10s", "answers")
		w.start()
		w.untilReported(id)
		w.wantPlaces(sandbox.OnCPU)
		if x := w.lastExchange(); x.CardMemory != 100<<20 || !x.CardShared {
			t.Errorf("the offer is %+v", x)
		}
	})
}

func TestARestartedClientWaitsForItsCard(t *testing.T) {
	story(t, func(w *world) {
		p, id := w.withCard(), w.model(12<<30, muchWork, "say", "3m", "answers")
		w.start()
		time.Sleep(time.Minute)
		w.stop()
		p.setOwner(true)
		w.start()
		time.Sleep(time.Minute)
		p.setOwner(false)
		w.untilReported(id)
		w.wantPlaces(sandbox.OnCard, sandbox.OnCard)
	})
}

func TestACardThatOnlyKeepsWeightsIsFreedAtOnce(t *testing.T) {
	story(t, func(w *world) {
		p := w.withCard()
		w.start()
		for range 20 {
			time.Sleep(7_013 * time.Millisecond)
			if !p.Status().Open {
				t.Fatal("the card has not come back")
			}
			p.setOwner(true)
			time.Sleep(300 * time.Millisecond)
			if p.Status().Open {
				t.Fatal("the card is still taken")
			}
			p.setOwner(false)
		}
	})
}

func TestWhatACardCannotRunIsNotFetchedAgain(t *testing.T) {
	for name, c := range map[string]struct {
		does   string
		change func(*offload.Status)
		later  uint64 // bytes on offer after an hour
	}{
		"full":      {"too large", func(*offload.Status) {}, 11 << 30},
		"shared":    {"say", func(s *offload.Status) { s.Shared = true }, 11 << 30},
		"withdrawn": {"say", func(s *offload.Status) { s.Err = errors.New("it failed") }, 0},
	} {
		t.Run(name, func(t *testing.T) {
			story(t, func(w *world) {
				p, id := w.withCard(), w.model(12<<30, littleWork, c.does, "20s")
				w.start()
				time.Sleep(10 * time.Second)
				p.do(func() { c.change(&p.status) })
				time.Sleep(30 * time.Second)
				if x := w.lastExchange(); x.CardMemory >= 9<<30 || !slices.Contains(w.c.lostAttempts(), id) {
					t.Errorf("the card offers %d bytes; dropped: %v", x.CardMemory, w.c.lostAttempts())
				}
				w.wantPlaces(sandbox.OnCard)
				time.Sleep(time.Hour)
				if got := w.lastExchange().CardMemory; got != c.later {
					t.Errorf("after an hour, it offers %d bytes", got)
				}
			})
		})
	}
}

func TestAModelIsDownloadedBeforeItTakesTheCard(t *testing.T) {
	story(t, func(w *world) {
		w.withCard()
		var list task.PieceList
		var weights []byte
		for n := range byte(6) {
			piece := slices.Repeat([]byte{n}, task.PieceSize)
			digest := task.Sum(piece)
			list = append(list, digest[:]...)
			weights = append(weights, piece...)
		}
		blob := w.c.blob(weights)
		in := task.InputRange{Path: "model", Blob: blob, Digest: blob, Length: int64(len(weights)), Pieces: w.c.blob(list)}
		w.c.task(w.program, func(a *protocol.Attempt) {
			a.Task.Meter = task.MeterTensors
			a.Task.Inputs = []task.InputRange{in}
			a.Task.Limits.Tensors = 10 << 30
			sign(a)
		}, "say", "10s")
		w.start()
		w.until("it runs", func() bool { return w.running() == 1 })
		for n := range int64(6) {
			if !fsutil.Exists(filepath.Join(w.dir, "cache", list.At(n).String())) {
				t.Errorf("piece %d is missing", n)
			}
		}
	})
}

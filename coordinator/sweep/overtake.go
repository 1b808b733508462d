package sweep

import (
	"cmp"
	"context"

	"github.com/sheafgrid/sheaf/coordinator/dispatch"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// The last tasks of a level go out once more (state.Overtake) when others can take them over and
//   - theirs does not call any more;
//   - or they have been out for tenfold what their like took, and ten seconds: that leaves room for
//     a queue on the machine, and for one that is a few times slower;
//   - or for threefold, where their machine holds more tasks than it has ever returned;
//   - or for threefold what an idle card would take. It relieves one at a time, or else CPUs would get the others.
//
// Where such machines hold many tasks and none has a result, nobody knows what their like takes. Then a sample goes out
// once more, to find out. Of a machine that holds far more it grows with time: those who got it may be its like.
const (
	aWhile    task.Millis = 10_000
	tenfold   task.Millis = 10
	threefold task.Millis = 3
	// manyOut is from how many attempts on a sample is taken: one of sampleEvery tasks, or widestSample.
	manyOut      = 16
	sampleEvery  = 32
	widestSample = 8
	// atATime bounds the chunks that one round looks at; the next one goes on from there.
	atATime = 64
)

// waited is an attempt that may be overtaken.
type waited struct {
	id        task.AttemptID
	host      task.HostID
	out, like task.Millis // how long it has been out, and what its like took; 0: that is not known
	onCard    task.Millis // what the idle card would take; 0: it cannot have the task
	index     uint32
	unknown   bool // its like is not, many are out, and its task was not overtaken before
}

func (w *waited) inSample(greedy bool) bool {
	of := task.Millis(1)
	if greedy {
		of = min(w.out/aWhile, widestSample)
	}
	return w.unknown && task.Millis(w.index%sampleEvery) < of
}

func (w *waited) longerThan(times task.Millis) bool { return w.like > 0 && w.out > aWhile+times*w.like }

// overtake has idle machines compute what others have had for long.
func (s *Sweeper) overtake(ctx context.Context) (bool, error) {
	if s.callers == nil || s.lenient || !s.callers.Relieved(0) {
		return false, nil
	}
	c := &state.Overtake{}
	cardIsFree := true
	for _, w := range s.waitedFor() {
		if !s.callers.Relieved(w.host) || len(c.Attempts) == maxPerCommand {
			continue
		}
		_, silent := s.callers.Silent(w.host)
		switch backed, greedy := s.callers.Holding(w.host); {
		case silent, !backed && w.inSample(greedy):
		case w.longerThan(tenfold), w.longerThan(threefold) && !backed:
			s.callers.Overdue(w.host)
		case cardIsFree && w.onCard > 0 && w.out > aWhile+threefold*w.onCard:
			cardIsFree = false
		default:
			continue
		}
		c.Attempts = append(c.Attempts, w.id)
	}
	if len(c.Attempts) == 0 {
		return false, nil
	}
	return true, s.commit(ctx, c)
}

// waitedFor finds the attempts that have been out for a while, in levels that have nothing else to hand out.
func (s *Sweeper) waitedFor() (all []waited) {
	now, card := s.node.Now(), s.callers.IdleCard()
	s.node.View(func(st *state.State) {
		ending := st.Ending()
		for k, left := 0, atATime; k < len(ending) && left > 0; k++ {
			s.turn++
			stage := ending[s.turn%len(ending)]
			facts := dispatch.View{State: st}.JobFacts(st.JobOf(stage))
			onCard := card.CardTakes(facts, st.Project(facts.Project).Name)
			left -= st.Out(stage, left, func(id task.AttemptID, a *state.Attempt, like task.Millis) {
				if out := now - st.Given(a); out > aWhile && st.Work.MayOvertake(a) {
					unknown := like == 0 && st.StageOpen(a.Stage) > manyOut && !st.LossesAt(a.Stage, uint64(a.Index)).Overtaken
					like = cmp.Or(facts.Model.Takes(protocol.Hardware{}), like)
					w := waited{id, a.Host, out, like, onCard, a.Index, unknown}
					if onCard > 0 && st.Work.Taken(stage, uint64(a.Index), card.ID, card.Voter(true)) {
						w.onCard = 0
					}
					all = append(all, w)
				}
			})
		}
	})
	return all
}

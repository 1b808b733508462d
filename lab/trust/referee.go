package trust

import (
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/validation"
)

// referee is an additional machine of the publisher's, which settles disputes until it has done its share of all
// executions. The publisher gets the rest.
type referee struct {
	machine
	seen    task.Millis // its last contact
	settled uint64      // executions
	parts   uint64      // parts of executions, each of which refuted one answer
}

// refereeAsks is how often it asks for work, so that it is waited for.
const refereeAsks = state.OnlineFor / 4

func (c *cluster) enrolReferee() error {
	c.referee = &referee{machine: machine{group: honest, number: 1}}
	key := c.Key()
	_, err := c.Apply(&state.Enrol{
		Request: state.Request{Key: key, Session: 1, Opened: c.Now(), Number: 1},
		Account: c.publisher.key, HostName: "referee", Referee: "sim", Facts: c.facts(&c.referee.machine),
	})
	c.referee.host, _, _ = c.State.HostByKey(key)
	c.world.people = append(c.world.people, identity{group: honest})
	return err
}

// tellReferee is one contact of a referee.
func (c *cluster) tellReferee(r *referee, reports []state.Report, assign []state.Assignment) error {
	r.number++
	r.seen = c.Now()
	request := state.Request{Key: c.State.Host(r.host).Key, Session: 1, Opened: c.Now(), Number: r.number}
	told, err := c.Apply(&state.Exchange{Request: request, Reports: reports, Assign: assign})
	if err != nil || len(told.Answer.Attempts) == 0 {
		return err
	}
	var back []state.Report
	for _, id := range told.Answer.Attempts {
		a, _ := c.State.Attempt(id)
		one := answer{assignment: assignment{id: id, task: uint64(a.Index)}}
		if wrong := c.refutes(id); wrong != nil {
			back = append(back, state.Report{Attempt: id, Refuted: wrong})
			r.parts++
			continue
		}
		back = append(back, c.report(&one))
		r.settled++
	}
	return c.tellReferee(r, back, nil)
}

// refutes are the results that a referee shows to be wrong by one part of a task, where
// results carry the states that they went through: those with one of the wrong answers. nil:
// it runs the task as a whole.
func (c *cluster) refutes(id task.AttemptID) (wrong []task.AttemptID) {
	if c.world.scenario.Segments == 0 {
		return nil
	}
	answer := uint64(0)
	for _, other := range c.State.Trust.Disputed(id) {
		a, _ := c.State.Attempt(other)
		if value := valueOf(&a.Output); value != 0 && (answer == 0 || value == answer) {
			answer, wrong = value, append(wrong, other)
		}
	}
	return wrong
}

// refereed returns how many executions the referee's work comes to.
func (c *cluster) refereed() float64 {
	if c.referee == nil {
		return 0
	}
	return float64(c.referee.settled) + float64(c.referee.parts)/float64(max(1, c.world.scenario.Segments))
}

// settleDisputes has the referee run one disputed task, and reports whether it did.
func (c *cluster) settleDisputes() (busy bool, err error) {
	r, share, stage := c.referee, c.world.scenario.Referee, c.stage()
	if r == nil {
		return false, nil
	}
	var assign []state.Assignment
	i, disputed := c.State.Work.Waiting(stage, 0, validation.Settles)
	if disputed && c.State.Work.MayHave(stage, i, r.host) && (share == 1 || c.refereed()+1 <= share*float64(c.world.tally.executions)) {
		assign = append(assign, state.Assignment{Stage: stage, Index: i})
	} else if c.Now()-r.seen < refereeAsks {
		return false, nil
	}
	return len(assign) > 0, c.tellReferee(r, nil, assign)
}

package state

import "github.com/sheafgrid/sheaf/task"

// A time in the state is a date, or one end of a span. Dates are what people read and what was announced: they stay
// when cluster time leaps over an outage. Spans are time that somebody was given, and an outage must not use them up:
// they are measured in service time, or moved by the leap. docs/build/state.md lists both.

// ServiceTime is a cluster time since the last leap, without all that was leapt over. It never goes back either, and
// stands still while nobody leads.
func (s *State) ServiceTime(now task.Millis) task.Millis { return now - s.cluster.Leapt }

func (c *Cluster) serviceTime() task.Millis { return c.Now - c.Leapt }

// Began is the service time at which a job was submitted.
func (j *Job) Began() task.Millis { return j.Submitted - j.LeaptAtStart }

// ended is the service time at which a job that runs no more ended.
func (j *Job) ended() task.Millis { return j.Finished - j.LeaptAtEnd }

// Leap sets cluster time to what the wall clocks of a majority have reached, after nobody led (R5).
type Leap struct {
	To task.Millis `msgpack:"t"`
}

func (c *Leap) apply(s *State) (_ Answer) {
	s.leap(c.To, func() {})
	return
}

// leap moves cluster time and the spans, unless it is that late already. In any case it calls arrived, at the new time
// and before the day that has passed is announced.
func (s *State) leap(to task.Millis, arrived func()) {
	from, by := s.cluster.Now, to-s.cluster.Now
	if to <= from {
		arrived()
		return
	}
	s.cluster.Now, s.cluster.Resumed = to, to
	s.cluster.Leapt += by
	for class, since := range s.cluster.Asking {
		if since != 0 {
			s.cluster.Asking[class] += by
		}
	}
	s.Work.postpone(by)
	arrived()
	s.Shares.turnDay()
	s.Shares.endSlack()
	s.Boinc.turnDay()
	s.Registry.carryOver(from, by) // into the new day
	s.Registry.age()
}

// postpone moves the deadlines of all attempts: those that are closed still say for how long others wait. The index
// keeps its estimates, which may be early.
func (s *taskTable) postpone(by task.Millis) {
	for slot := range s.attempts.all {
		s.attempts.Edit(slot).Deadline += by
	}
}

// carryOver lets the hosts that were there when an outage began count as there at its end. Else the fleet would seem
// to have left, and results would be accepted with the few checks that a deserted cluster can make.
func (s *Registry) carryOver(from, by task.Millis) {
	for id, h := range s.hosts.From(1) {
		if h.Changed != 0 { // it is compared with deadlines
			s.hosts.Edit(id).Changed += by
		}
		if from-h.Seen < max(refereeWait, away) {
			s.setSeen(id, h.Seen+by)
		}
	}
}

package state

import (
	"math"

	"github.com/sheafgrid/sheaf/task"
)

// A machine on which a program fails is not given its tasks one after the other: others wait for each of them. There is
// one rule. Each failure doubles the time between two tasks for a core, each result that is accepted halves it, up to
// ten minutes.
//
// A failure is an attempt that was not returned in time, that ended with a fault of the engine, or whose result was
// wrong or did not verify. It counts for the one program: as its publisher may be the cause, no other's work is slowed
// down by it.

const (
	// shortestPause is the time between two tasks after one failure. It is no limit; 17 make ten minutes of it.
	shortestPause task.Millis = 9
	// mostFails is how many failures more than results make a difference: so many results in a row, and all is as it
	// was.
	mostFails = 17
	// inAdvance is how far ahead of its time a host may be, as it takes tasks in batches.
	inAdvance task.Millis = 60 * 1000
)

// fail counts a failure of a host with the program of a stage.
func (s *reputation) fail(stage task.StageID, host task.HostID) {
	l := s.lives.Edit(s.live(host, s.work.versionOf(stage)))
	l.Fails = min(l.Fails+1, mostFails)
}

// succeed counts a result that was accepted.
func (s *reputation) succeed(stage task.StageID, host task.HostID) {
	if place := s.lifeAt(stage, host); s.lives.At(place).Fails > 0 {
		s.lives.Edit(place).Fails--
	}
}

// pace counts a task that a host was given, if its failures have slowed it down.
func (s *reputation) pace(stage task.StageID, host task.HostID) {
	if life := s.lifeAt(stage, host); s.lives.At(life).Fails > 0 {
		s.lives.Edit(life).take(s.cluster.Now, s.registry.hosts.At(host).Facts.Cores)
	}
}

// pause is the time between two tasks for a machine of so many cores; 0: there is none.
func (l *Life) pause(cores uint16) task.Millis {
	if l.Fails == 0 {
		return 0
	}
	return shortestPause << (l.Fails - 1) / task.Millis(max(1, cores))
}

// take counts a task that the machine is given. However many it took at a time, it waits for the next one no longer
// than the pause.
func (l *Life) take(now task.Millis, cores uint16) {
	l.Next = min(max(l.Next, now), now+inAdvance) + l.pause(cores)
}

// room is how many tasks the machine may be given now.
func (l *Life) room(now task.Millis, cores uint16) int {
	pause := l.pause(cores)
	if pause == 0 {
		return math.MaxInt
	}
	free := now + inAdvance - max(l.Next, now)
	if free <= 0 {
		return 0
	}
	return int(1 + (free-1)/pause)
}

// Room returns how many tasks of a stage's program a host may be given at a time.
func (s *reputation) Room(stage task.StageID, host task.HostID, now task.Millis) int {
	return s.lives.At(s.lifeAt(stage, host)).room(now, s.registry.hosts.At(host).Facts.Cores)
}

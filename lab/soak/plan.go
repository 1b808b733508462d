package soak

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/lab/faults"
	"github.com/sheafgrid/sheaf/lab/processes"
)

// faultKinds lists the kinds, with the range of their lengths: for how long the disk hangs, or the process is away.
var faultKinds = []struct {
	kind        faults.Kind
	least, most time.Duration
}{
	{faults.HangingDisk, 15 * time.Second, 45 * time.Second},
	{faults.Killed, 0, 5 * time.Second},
	{faults.Terminated, 0, 5 * time.Second},
	{faults.Frozen, 3 * time.Second, 15 * time.Second},
	{faults.VolunteerKilled, 0, 3 * time.Second},
}

// fault is one planned fault.
type fault struct {
	kind   faults.Kind
	leader bool // it hits the leader, otherwise a follower
	pick   int  // chooses among several possible victims
	length time.Duration
}

// planRound returns each kind of fault twice, once for the leader and once for a follower. Each half of the round has
// every kind. The round opens with a follower's hanging disk, the fault under which a leader piles up resources.
func planRound(rnd *rand.Rand, hangingDisks bool) []fault {
	var halves [2][]fault
	for _, k := range faultKinds {
		if k.kind == faults.HangingDisk && !hangingDisks {
			continue
		}
		leader := k.kind != faults.HangingDisk && rnd.IntN(2) == 0
		for i := range halves {
			length := k.least + time.Duration(rnd.Int64N(int64(k.most-k.least)))
			halves[i] = append(halves[i], fault{kind: k.kind, leader: leader, pick: rnd.Int(), length: length.Round(100 * time.Millisecond)})
			leader = !leader
		}
	}
	for _, part := range [][]fault{halves[0][1:], halves[1]} {
		rnd.Shuffle(len(part), func(i, j int) { part[i], part[j] = part[j], part[i] })
	}
	return slices.Concat(halves[0], halves[1])
}

// injectFaults upgrades the cluster if that is asked for, and then injects one fault at a time, so that a majority is
// always healthy. The last fifth of the load has no faults: a leak shows only in a process that lived through load.
func (s *soak) injectFaults(ctx context.Context) error {
	calm := s.cfg.Duration / 5
	end := time.Now().Add(s.cfg.Duration - calm)
	if s.cfg.OldProgram != "" {
		if err := s.upgrade(ctx); err != nil {
			return fmt.Errorf("upgrade: %w", err)
		}
	}
	round := planRound(s.Rand, s.cfg.HangingDisks)
	for required := len(round) / 2; required > 0 || time.Now().Before(end); required-- {
		if len(round) == 0 {
			round = planRound(s.Rand, s.cfg.HangingDisks)
		}
		if err := s.SuperviseFor(ctx, 3*time.Second); err != nil {
			return err
		}
		if err := s.inject(ctx, round[0]); err != nil {
			return fmt.Errorf("fault %s: %w", round[0].kind, err)
		}
		round = round[1:]
	}
	s.Say("The load continues for %s without faults", quantity.DurationText(calm))
	close(s.calm)
	return s.SuperviseFor(ctx, calm)
}

// inject chooses the victim of a fault. The first coordinator is the survivor: it is frozen at times, but its process
// never ends, so whatever it leaks beside sick peers adds up over the whole test.
func (s *soak) inject(ctx context.Context, f fault) error {
	if f.kind == faults.VolunteerKilled {
		return s.Strike(ctx, f.kind, f.length, s.Clients[f.pick%len(s.Clients)])
	}
	leader, err := s.AwaitLeader(ctx)
	if err != nil {
		return err
	}
	survivor := s.Coordinators[0]
	if f.leader && leader == survivor && f.kind != faults.Frozen { // another coordinator has to take the lead first
		if err := s.Strike(ctx, faults.Frozen, 6*time.Second, survivor); err != nil {
			return err
		}
		leader, err = s.AwaitLeader(ctx)
		if err != nil {
			return err
		}
	}
	victims := slices.Clone(s.Coordinators)
	if f.kind != faults.Frozen {
		victims = victims[1:]
	}
	f.leader = f.leader && slices.Contains(victims, leader)
	victims = slices.DeleteFunc(victims, func(p *processes.Process) bool { return (p == leader) != f.leader })
	victim := victims[f.pick%len(victims)]
	if err := s.Inject(ctx, f.kind, victim); err != nil {
		return err
	}
	if f.kind == faults.HangingDisk {
		s.startBurst()
	}
	return cmp.Or(s.SuperviseFor(ctx, f.length), s.Recover(ctx, victim))
}

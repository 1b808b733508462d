package soak

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/lab/processes"
)

// faultKind names a fault, as the report does.
type faultKind string

const (
	hangingDisk     faultKind = "hanging_disk"
	killed          faultKind = "sigkill"
	terminated      faultKind = "sigterm"
	frozen          faultKind = "sigstop"
	volunteerKilled faultKind = "volunteer_killed"
)

// faultKinds lists the kinds, with the range of their lengths: for how long the disk hangs, or the process is away.
var faultKinds = []struct {
	kind        faultKind
	least, most time.Duration
}{
	{hangingDisk, 15 * time.Second, 45 * time.Second},
	{killed, 0, 5 * time.Second},
	{terminated, 0, 5 * time.Second},
	{frozen, 3 * time.Second, 15 * time.Second},
	{volunteerKilled, 0, 3 * time.Second},
}

// fault is one planned fault.
type fault struct {
	kind   faultKind
	leader bool // it hits the leader, otherwise a follower
	pick   int  // chooses among several possible victims
	length time.Duration
}

// planRound returns each kind of fault twice, once for the leader and once for a follower. Each half of the round has
// every kind. The round opens with a follower's hanging disk, the fault under which a leader piles up resources.
func planRound(rnd *rand.Rand, hangingDisks bool) []fault {
	var halves [2][]fault
	for _, k := range faultKinds {
		if k.kind == hangingDisk && !hangingDisks {
			continue
		}
		leader := k.kind != hangingDisk && rnd.IntN(2) == 0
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
	rnd := rand.New(rand.NewPCG(s.cfg.Seed, 0))
	round := planRound(rnd, s.cfg.HangingDisks)
	for required := len(round) / 2; required > 0 || time.Now().Before(end); required-- {
		if len(round) == 0 {
			round = planRound(rnd, s.cfg.HangingDisks)
		}
		if err := s.superviseFor(ctx, 3*time.Second); err != nil {
			return err
		}
		if err := s.inject(ctx, round[0]); err != nil {
			return fmt.Errorf("fault %s: %w", round[0].kind, err)
		}
		round = round[1:]
	}
	s.say("The load continues for %s without faults", quantity.DurationText(calm))
	close(s.calm)
	return s.superviseFor(ctx, calm)
}

// inject chooses the victim of a fault. The first coordinator is the survivor: it is frozen at times, but its process
// never ends, so whatever it leaks beside sick peers adds up over the whole test.
func (s *soak) inject(ctx context.Context, f fault) error {
	if f.kind == volunteerKilled {
		return s.killVolunteer(ctx, s.volunteers[f.pick%len(s.volunteers)], f.length)
	}
	leader, err := s.awaitLeader(ctx)
	if err != nil {
		return err
	}
	survivor := s.nodes[0]
	if f.leader && leader == survivor && f.kind != frozen { // another coordinator has to take the lead first
		if err := s.hit(ctx, survivor, fault{kind: frozen, leader: true, length: 6 * time.Second}); err != nil {
			return err
		}
		if leader, err = s.awaitLeader(ctx); err != nil {
			return err
		}
	}
	victims := slices.Clone(s.nodes)
	if f.kind != frozen {
		victims = victims[1:]
	}
	f.leader = f.leader && slices.Contains(victims, leader)
	victims = slices.DeleteFunc(victims, func(n *node) bool { return (n == leader) != f.leader })
	return s.hit(ctx, victims[f.pick%len(victims)], f)
}

func (s *soak) awaitLeader(ctx context.Context) (leader *node, err error) {
	err = retry(ctx, patience, func() error {
		s.supervise()
		i := slices.Index(s.Coordinators, s.Leader())
		if i < 0 {
			return errors.New("the cluster has no leader")
		}
		leader = s.nodes[i]
		return nil
	})
	return leader, err
}

// hit applies a fault to a coordinator, and waits until the coordinator has recovered.
func (s *soak) hit(ctx context.Context, n *node, f fault) (err error) {
	role, length := "follower", quantity.DurationText(f.length)
	if f.leader {
		role = "leader"
	}
	n.excused.Store(true)
	defer n.excused.Store(false)
	switch f.kind {
	case hangingDisk:
		s.say("The disk of %s (%s) hangs for %s", n.Name, role, length)
		err = s.hangDisk(ctx, n, f.length)
	case frozen:
		s.say("%s (%s) is frozen for %s", n.Name, role, length)
		err = errors.Join(processes.Suspend(n.Cmd.Process), sleep(ctx, f.length), processes.Resume(n.Cmd.Process))
	case killed:
		s.say("%s (%s) is killed", n.Name, role)
		n.Kill()
		err = sleep(ctx, f.length)
	case terminated:
		s.say("%s (%s) gets SIGTERM", n.Name, role)
		s.stopInTime(ctx, n)
		err = sleep(ctx, f.length)
	}
	if err != nil {
		return err
	}
	began, process := time.Now(), n.Cmd
	if err := s.awaitRecovery(ctx, n); err != nil {
		return err
	}
	if f.kind == frozen && n.Cmd != process {
		s.problem("%s exited after it was frozen for %s: %s", n.Name, length, processes.LastWords(n.Log))
	}
	s.count(func(r *Report) {
		r.Faults[f.kind]++
		r.SlowestRecovery = max(r.SlowestRecovery, seconds(time.Since(began)))
		if f.leader {
			r.LeaderFaults[f.kind]++
		}
	})
	return nil
}

func (s *soak) hangDisk(ctx context.Context, n *node, length time.Duration) error {
	if err := n.disk.Freeze(); err != nil {
		return err
	}
	s.startBurst()
	return errors.Join(s.superviseFor(ctx, length), n.disk.Thaw())
}

func (s *soak) killVolunteer(ctx context.Context, v *member, length time.Duration) error {
	s.say("%s is killed", v.Name)
	v.excused.Store(true)
	defer v.excused.Store(false)
	v.Kill()
	s.count(func(r *Report) { r.Faults[volunteerKilled]++ })
	if err := sleep(ctx, length); err != nil {
		return err
	}
	s.supervise()
	return nil
}

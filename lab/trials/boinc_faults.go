package trials

import (
	"context"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/lab/boinchost"
	"github.com/sheafgrid/sheaf/lab/processes"
	"github.com/sheafgrid/sheaf/lab/system"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

func (s *boincStory) delivered() (names []string) {
	for _, b := range s.clients {
		names = append(names, b.Delivered()...)
	}
	return names
}

// disasters kills the leader while clients work, and later replaces the cluster by a backup. It returns the jobs that
// the backup may not know: their tasks are computed again.
func (s *boincStory) disasters(ctx context.Context, id task.JobID) (later []string, err error) {
	if err := s.joined(ctx); err != nil {
		return nil, err
	}
	leader, err := s.killLeader(ctx)
	if err != nil {
		return nil, err
	}
	s.Say("Killed the leader, %s", leader.Name)
	if err := s.nextResult(ctx, id, "without the old leader"); err != nil {
		return nil, err
	}
	safe, first := s.delivered(), filepath.Join(s.Dir, s.Coordinators[0].Name)
	if _, err := s.Command(ctx, "operator", "backup", "cluster.backup", "--account", filepath.Join(first, "operator.key"), "--server", s.servers()); err != nil {
		return nil, err
	}
	s.Say("Made a backup; BOINC's clients have delivered %d jobs", len(safe))
	if err := s.nextResult(ctx, id, "after the backup"); err != nil {
		return nil, err
	}
	for _, p := range s.Coordinators {
		p.Kill()
	}
	if _, err := s.Command(ctx, "operator", "restore", "cluster.backup", "--data", "restored"); err != nil {
		return nil, err
	}
	later, old := append(s.held(ctx), s.delivered()...), s.Coordinators[0]
	later = slices.DeleteFunc(later, func(name string) bool { return slices.Contains(safe, name) })
	s.Say("Killed all coordinators after %d jobs, and restored the backup at %s", len(s.delivered()), old.URL)
	s.Coordinators = []*processes.Process{{Name: "restored", URL: old.URL, Args: append([]string{
		"coordinator", "--data", "restored", "--listen", strings.TrimPrefix(old.URL, "http://"), "--raft", old.Raft,
	}, s.flags()...)}}
	return later, s.Start(s.Coordinators[0])
}

// nextResult waits until a BOINC client delivers once more, unless the job has needed no more.
func (s *boincStory) nextResult(ctx context.Context, id task.JobID, when string) error {
	before := len(s.delivered())
	return s.until(ctx, "a result "+when, func() bool {
		return s.Leader() != nil && (len(s.delivered()) > before || s.hasEnded(id, &protocol.JobView{}))
	})
}

func (s *boincStory) killLeader(ctx context.Context) (leader *processes.Process, err error) {
	if err = s.until(ctx, "a leader", func() bool { leader = s.Leader(); return leader != nil }); err == nil {
		leader.Kill()
	}
	return leader, err
}

// Of the jobs that are computed while processes are killed.
const (
	killTasks   = 12
	killNumbers = 100_000_000 // about a second
)

// kills has two clients of two accounts compute jobs, one after the other, while processes are killed at random.
func (s *boincStory) kills(ctx context.Context, n int, rnd *rand.Rand) error {
	s.result.Kills = map[string]int{}
	var jobs []protocol.JobView
	for killed := 0; killed < n; {
		id, err := s.submit(ctx, killTasks, killNumbers, 2, "100G")
		if err == nil && len(jobs) == 0 {
			err = errors.Join(s.volunteerAs(ctx, "ada"), s.volunteerAs(ctx, "grace"))
		}
		if err == nil {
			err = s.joined(ctx)
		}
		var job protocol.JobView
		for err == nil && killed < n && !s.hasEnded(id, &job) {
			var victim string
			if victim, err = s.killOne(ctx, rnd); victim != "" {
				killed++
				s.result.Kills[victim]++
				s.Say("Kill %d of %d: %s; %d jobs delivered", killed, n, victim, len(s.delivered()))
			}
		}
		if err != nil {
			return err
		}
		if job, err = s.ended(ctx, id); err != nil {
			return err
		}
		if jobs = append(jobs, job); job.State != "done" || job.Levels[0].Failed > 0 {
			s.problem("job %s ended in state %s with %d failed tasks", id, job.State, job.Levels[0].Failed)
		}
	}
	return s.audit(ctx, nil, jobs...)
}

func (s *boincStory) volunteerAs(ctx context.Context, name string) error {
	key, err := boinchost.Account(s.Context, s.Cluster, name)
	if err == nil {
		_, err = s.attach(ctx, name, key, impatient...)
	}
	return err
}

// killOne waits a moment, and kills a client, an application or the leader with SIGKILL. It starts again what does not
// start by itself. An application may not be there: then nobody is killed.
func (s *boincStory) killOne(ctx context.Context, rnd *rand.Rand) (victim string, err error) {
	select {
	case <-ctx.Done():
		return "", context.Cause(ctx)
	case <-time.After(time.Duration(rnd.Int64N(int64(6 * time.Second)))):
	}
	b := s.clients[rnd.IntN(len(s.clients))]
	switch rnd.IntN(4) {
	case 0:
		b.Kill()
		return "client", b.Start(ctx)
	case 1:
		leader, err := s.killLeader(ctx)
		if err != nil {
			return "", err
		}
		if err := s.Start(leader); err != nil {
			return "", err
		}
		return "leader", s.UntilCaughtUp(ctx, leader, boincPatience)
	}
	children, err := system.Children(b.Cmd.Process.Pid)
	if err != nil || len(children) == 0 {
		return "", err
	}
	if p, err := os.FindProcess(children[rnd.IntN(len(children))]); err != nil || p.Kill() != nil {
		return "", nil // it has just ended
	}
	return "application", nil
}

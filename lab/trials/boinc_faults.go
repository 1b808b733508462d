package trials

import (
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/lab/processes"
	"github.com/sheafgrid/sheaf/lab/system"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// disasters kills the leader while clients work, and later replaces the cluster by a backup. It returns the jobs that
// the backup may not know: their tasks are computed again.
func (s *boincStory) disasters(id task.JobID) []string {
	s.joined()
	s.Say("Killed the leader, %s", s.killLeader().Name)
	s.nextResult(id, "without the old leader")

	safe := s.delivered()
	s.asOperator("operator", "backup", "cluster.backup")
	s.Say("Made a backup; BOINC's clients have delivered %d jobs", len(safe))
	s.nextResult(id, "after the backup")
	for _, p := range s.Coordinators {
		p.Kill()
	}
	s.sheaf("operator", "restore", "cluster.backup", "--data", "restored")
	later, old := append(s.held(), s.delivered()...), s.Coordinators[0]
	s.Say("Killed all coordinators after %d jobs, and restored the backup at %s", len(s.delivered()), old.URL)
	s.Coordinators = []*processes.Process{{Name: "restored", URL: old.URL, Args: append([]string{
		"coordinator", "--data", "restored", "--listen", strings.TrimPrefix(old.URL, "http://"), "--raft", old.Raft,
	}, s.flags()...)}}
	must(s.Start(s.Coordinators[0]))
	return slices.DeleteFunc(later, func(name string) bool { return slices.Contains(safe, name) })
}

// nextResult waits until a BOINC client delivers once more, unless the job has needed no more.
func (s *boincStory) nextResult(id task.JobID, when string) {
	before := len(s.delivered())
	s.until("a result "+when, func() bool {
		return s.Leader() != nil && (len(s.delivered()) > before || s.hasEnded(id, &protocol.JobView{}))
	})
}

func (s *boincStory) killLeader() (leader *processes.Process) {
	s.until("a leader", func() bool {
		leader = s.Leader()
		return leader != nil
	})
	leader.Kill()
	return leader
}

// startAgain starts a coordinator that was killed, and waits until it has caught up.
func (s *boincStory) startAgain(p *processes.Process) {
	must(s.Start(p))
	must(s.UntilCaughtUp(s.Context, p, boincPatience))
}

// Of the jobs that are computed while processes are killed.
const (
	killTasks   = 12
	killNumbers = 100_000_000 // about a second
)

// kills has two clients of two accounts compute jobs, one after the other, while processes are killed at random.
func (s *boincStory) kills(n int, seed uint64) {
	s.record("seed", seed, "")
	rnd := rand.New(rand.NewPCG(seed, 1))
	for killed := 0; killed < n; {
		id := s.submitPrimes(killTasks, killNumbers, 2, "100G")
		if s.client == nil {
			s.attach("ada", s.address(), s.account("ada"), impatient...)
			s.attach("grace", s.address(), s.account("grace"), impatient...)
		}
		s.joined()
		for killed < n && !s.hasEnded(id, &protocol.JobView{}) {
			if victim := s.killOne(rnd); victim != "" {
				killed++
				s.Say("Kill %d of %d: %s; %d jobs delivered", killed, n, victim, len(s.delivered()))
			}
		}
		s.succeed(id)
	}
	s.audit()
}

// killOne waits a moment, and kills a client, an application or the leader with SIGKILL. It starts again what does not
// start by itself. An application may not be there: then nobody is killed.
func (s *boincStory) killOne(rnd *rand.Rand) (victim string) {
	s.sleep(time.Duration(rnd.Int64N(int64(6 * time.Second))))
	b := s.clients[rnd.IntN(len(s.clients))]
	switch rnd.IntN(4) {
	case 0:
		b.Kill()
		must(b.Start(s.Context))
		return "client"
	case 1:
		s.startAgain(s.killLeader())
		return "leader"
	}
	children := get(system.Children(b.Cmd.Process.Pid))
	if len(children) == 0 {
		return ""
	}
	if p, err := os.FindProcess(children[rnd.IntN(len(children))]); err != nil || p.Kill() != nil {
		return "" // it has just ended
	}
	return "application"
}

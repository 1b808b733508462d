package members

import (
	"context"
	"maps"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/health"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// Monitor polls the members, and keeps this node's verdict on the cluster's health.
type Monitor struct {
	members     *Members
	verdict     atomic.Pointer[verdict]
	refused     sync.Map     // from task.JobNumber to refusedResult
	bucketError atomic.Value // string
}

// verdict is a cached assessment.
type verdict struct {
	protocol.Health
	facts health.Facts
	room  int64 // see health.Facts.Room
	at    time.Time
}

// Health returns the cluster's problems as of the latest poll. It needs no leader, and never waits for a peer or a disk.
func (m *Monitor) Health() protocol.Health { return m.current().Health }

// Facts returns what Health is based on. They must not be modified.
func (m *Monitor) Facts() health.Facts { return m.current().facts }

func (m *Monitor) current() *verdict {
	if v := m.verdict.Load(); v != nil && v.facts.Leader == m.members.node.Leader() && time.Since(v.at) < time.Second {
		return v
	}
	return m.assess()
}

// assess gathers the facts from memory, and caches the verdict.
func (m *Monitor) assess() *verdict {
	f := health.Facts{Self: m.members.id.Node, Leader: m.members.node.Leader(), TimeBehind: m.members.node.Behind(), Refused: health.Refusals{}}
	var boinc bool
	m.members.node.View(func(s *state.State) {
		f.Unconfirmed = s.Cluster().Unconfirmed
		boinc = s.Cluster().BoincApplication != nil && !s.Cluster().Policy.BoincOff
	})
	seen := m.members.Seen()
	var all []asked
	for _, s := range seen {
		all = append(all, asked{standing: s.last.standing})
	}
	for i, s := range seen {
		digest, _ := digestOf(all, i)
		n := health.Node{
			Name: s.Node, Votes: s.Votes, Silent: s.last.silent, Missed: s.last.missed, OutOfDate: s.last.outOfDate, Unknown: !s.Answers || s.last.starting,
			OlderCopy: s.last.standing.Waits != "", Kept: s.last.standing.Kept, Diverged: digest == protocol.DigestDiffers,
			NoBOINC: boinc && strings.Contains(s.URL, "#"), Behind: s.Behind, DiskFree: s.DiskFree, Clock: s.Clock,
		}
		if s.Answers && s.Vitals != nil {
			n.Report = s.Vitals.Report
			maps.Copy(f.Refused, n.Refused)
		}
		f.Nodes = append(f.Nodes, n)
	}
	v := &verdict{health.Assess(f), f, f.Room(), time.Now()}
	m.verdict.Store(v)
	return v
}

// CheckRoom returns a temporary refusal if a majority is known to be unable to store size bytes. While there is room,
// it costs one atomic load.
func (m *Monitor) CheckRoom(size int64) error {
	if v := m.verdict.Load(); v == nil || size < v.room {
		return nil
	}
	v := m.current()
	if size < v.room {
		return nil
	}
	e := protocol.Refuse(protocol.CodeNoSpace, "the coordinators have disk space for only %s; ask their operator to free up space", quantity.BytesText(v.room))
	if v.facts.Leader == "" && v.room == 0 {
		e.Code = protocol.CodeNoLeader
	}
	e.RetryMillis = 2000
	return m.Explain(e)
}

// refusedResult is a result for which there was no room.
type refusedResult struct {
	size int64
	at   time.Time
}

const retriedWithin = 16 * time.Minute // by a client that still holds a refused result

// NoteRefusal records that CheckRoom has refused a result of a job. All nodes learn of it with their next poll.
func (m *Monitor) NoteRefusal(job task.JobNumber, size int64) {
	m.refused.Store(job, refusedResult{size, time.Now()})
}

// refusals returns this node's recent refusals, and forgets the others.
func (m *Monitor) refusals() health.Refusals {
	recent := health.Refusals{}
	for job, noted := range m.refused.Range {
		if r := noted.(refusedResult); time.Since(r.at) < retriedWithin {
			recent[job.(task.JobNumber)] = r.size
		} else {
			m.refused.CompareAndDelete(job, r)
		}
	}
	return recent
}

// Explain replaces the text of a refusal for lack of a leader or of space with the cause, if that is known.
func (m *Monitor) Explain(e *protocol.Error) *protocol.Error {
	if e.Code != protocol.CodeNoSpace && e.Code != protocol.CodeNoLeader {
		return e
	}
	p := m.Health().Blocking(protocol.AbilityResults)
	if p == nil || m.members.node.Status().Last == 0 { // a node without a log is not part of a cluster yet
		return e
	}
	return &protocol.Error{Code: e.Code, RetryMillis: e.RetryMillis, Text: p.Cause + ". For the operator: " + p.Remedy}
}

// askRegularly keeps the answers and the verdict fresh. It asks more often while work is blocked, to notice the recovery.
func (m *Monitor) askRegularly(ctx context.Context) error {
	for {
		for _, q := range m.members.askAll(ctx, m.members.everybody()) {
			m.members.reportTooOld(q)
		}
		pause := askEvery
		if m.assess().Blocking(protocol.AbilityResults) != nil {
			pause = time.Second
		}
		if !pace.Sleep(ctx, pause) {
			return nil
		}
	}
}

// oldestPeer is the first cluster version whose programs can run beside this one.
const oldestPeer = 4

// reportTooOld logs an error if a running member's program is from before oldestPeer. Its answer shows only that it is
// from before version 5. The state has the exact version, once this node has applied its log.
func (m *Members) reportTooOld(q asked) {
	own := m.node.Status()
	if q.err != nil || q.standing.Version != 0 || own.Commit == 0 || own.Applied < own.Commit {
		return
	}
	if p := m.present(q.member.Node); p != nil && p.Knows() < oldestPeer {
		m.log.Error("a coordinator's program is from before cluster version 4, and must not run beside this one; "+
			"stop all nodes, upgrade sheaf on each, and then start them (docs/run/upgrading.md)", "coordinator", p.Node)
	}
}

// bucketTries is how many probes must fail in a row, since a bucket that counts as failed stops all uploads.
const bucketTries = 3

// watchBucket probes the bucket in its own loop, so that a slow S3 server does not make this node look silent.
func (m *Monitor) watchBucket(ctx context.Context) error {
	probe := func() error {
		ctx, cancel := context.WithTimeout(ctx, askEvery)
		defer cancel()
		return m.members.cfg.CheckBucket(ctx)
	}
	return pace.Every(ctx, 2*askEvery, func() error {
		err := probe()
		for tries := 1; err != nil && tries < bucketTries && pace.Sleep(ctx, time.Second); tries++ {
			err = probe()
		}
		m.bucketError.Store(errorText(err))
		return nil
	})
}

func errorText(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}

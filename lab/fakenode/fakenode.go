// Package fakenode provides a state machine without Raft, for unit tests of the packages that serve a coordinator's API.
package fakenode

import (
	"context"
	"encoding/binary"
	"sync"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// Leader is a node that always leads. It records the longest view of its state.
type Leader struct {
	mu      sync.Mutex
	State   *state.State
	numbers map[task.Key]uint64
	Longest time.Duration
}

// New returns a leader with the project "science", its jobs, and hosts that each have their own account.
func New(t testing.TB, hosts, jobs int) *Leader {
	l := &Leader{State: state.New(), numbers: map[task.Key]uint64{}}
	owner := Key(1 << 40)
	l.Apply(t, &state.InitCluster{ID: task.ClusterID{1}, Secret: []byte("secret"), Operator: owner, Anyone: true, Version: state.Newest})
	l.Apply(t, &state.CreateProject{Request: l.Request(owner), Name: "science"})
	l.Apply(t, &state.Publish{Request: l.Request(owner), Project: "science", App: "app", Program: task.Sum(nil), Meter: 1})
	for range jobs {
		l.Apply(t, &state.SubmitJob{Request: l.Request(owner), Project: "science", Spec: protocol.EncodeSpec(&task.JobSpec{
			Program: task.Sum(nil), Meter: 1, Args: []string{"{from}"},
			Split:  task.Split{Kind: task.SplitRange, Range: task.Range{To: 1000, Step: 1}},
			Check:  task.Check{Replicate: 2, MaxAttempts: 8},
			Limits: task.Limits{Work: 1e9, Memory: 1 << 30, Output: 1 << 10, Wall: 60_000, Deadline: 3_600_000},
		})})
	}
	for i := range hosts {
		l.Enrol(t, i, protocol.HostFacts{OS: "linux", Memory: 2 << 30})
	}
	return l
}

// View calls fn with the state.
func (l *Leader) View(fn func(*state.State)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	began := time.Now()
	fn(l.State)
	l.Longest = max(l.Longest, time.Since(began))
}

// Now returns the time of the last command.
func (l *Leader) Now() task.Millis { return l.State.Cluster().Now }

// Serving returns true.
func (l *Leader) Serving() bool { return true }

// Verify returns nil.
func (l *Leader) Verify(context.Context) error { return nil }

// Leader returns the node's name.
func (l *Leader) Leader() task.NodeID { return "n1" }

// Key returns a distinct key for each number.
func Key(n uint64) (k task.Key) {
	binary.BigEndian.PutUint64(k[:], n)
	k[31] = 'k'
	return k
}

// Enrol adds the host Key(2*i) with the account Key(2*i+1).
func (l *Leader) Enrol(t testing.TB, i int, f protocol.HostFacts) {
	l.Apply(t, &state.Enrol{Request: l.Request(Key(uint64(2 * i))), Account: Key(uint64(2*i + 1)), HostName: "host", Facts: f})
}

// Request returns the next numbered request of a key.
func (l *Leader) Request(k task.Key) state.Request {
	l.numbers[k]++
	return state.Request{Key: k, Session: 1, Opened: 1, Number: l.numbers[k]}
}

// Apply applies a command, and fails the test if it is rejected.
func (l *Leader) Apply(t testing.TB, c state.Command) {
	t.Helper()
	if r := l.State.Apply(1, []state.Command{c}); r[0].Answer.Error != nil {
		t.Fatalf("%T: %v", c, r[0].Answer.Error)
	}
}

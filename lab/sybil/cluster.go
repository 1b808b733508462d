package sybil

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/lab/virtual"
	"github.com/sheafgrid/sheaf/lab/wasmtest"
	"github.com/sheafgrid/sheaf/task"
)

var clusterID = task.ClusterID{0x5b}

// node is a coordinator without a log, which always leads.
type node struct {
	sessions atomic.Uint64

	mu      sync.Mutex
	cluster *virtual.Cluster
	now     task.Millis
}

func newNode() (n *node, err error) {
	n = &node{now: 1_800_000_000_000}
	if n.cluster, err = virtual.New(n.Now); err != nil {
		return nil, err
	}
	return n, n.apply(&state.InitCluster{ID: clusterID, Secret: []byte("sybil"), Operator: n.cluster.Key(), Anyone: true, Version: state.Newest})
}

// apply carries out commands that nothing speaks against.
func (n *node) apply(commands ...state.Command) (err error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, c := range commands {
		_, refused := n.cluster.Apply(c)
		err = errors.Join(err, refused)
	}
	return err
}

// request is the only one of a session of its own.
func (n *node) request(key task.Key) state.Request {
	return state.Request{Key: key, Session: task.SessionID(n.sessions.Add(1)), Opened: n.now, Number: 1}
}

// found gives a new account a project, with the program.
func (n *node) found(owner task.Key, project string) error {
	return n.apply(
		&state.CreateProject{Request: n.request(owner), Name: project},
		&state.Publish{Request: n.request(owner), Project: project, App: "app", Program: task.Sum(program()), Meter: wasm.BaseMeter},
	)
}

// program is a module that coordinators accept. Nobody runs it.
func program() []byte {
	var m wasmtest.Module
	m.Memory(1)
	m.Function("_start", "", "")
	return m.Bytes()
}

// jobOf is a job of so many tasks, checked as a job file has it by default.
func jobOf(tasks int64) *task.JobSpec {
	return &task.JobSpec{
		Name: "job", Program: task.Sum(program()), Meter: wasm.BaseMeter,
		Split:  task.Split{Kind: task.SplitRange, Range: task.Range{To: tasks, Step: 1}},
		Check:  task.Check{Replicate: 2, MaxAttempts: 16},
		Limits: task.Limits{Work: 1e12, Memory: 1 << 20, Output: 1 << 10, Wall: 10 * 60_000, Deadline: 30 * 60_000},
	}
}

// View lets fn read the state.
func (n *node) View(fn func(*state.State)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	fn(n.cluster.State)
}

// Propose applies a command at once.
func (n *node) Propose(_ context.Context, c state.Command) (state.Result, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.cluster.Apply(c)
}

// Now is cluster time.
func (n *node) Now() task.Millis { return n.now }

// Changed returns nil: only followers wait for changes, and this node leads.
func (n *node) Changed() <-chan struct{} { return nil }

// Leader is this node.
func (n *node) Leader() task.NodeID { return "n1" }

// Serving reports that it leads.
func (n *node) Serving() bool { return true }

// Verify confirms that.
func (n *node) Verify(context.Context) error { return nil }

package dispatch

import (
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/task"
)

// noteCompiling records for which of its own attempts a host says that it is compiling. id may be 0.
func (f *callers) noteCompiling(s *state.State, host task.HostID, id task.AttemptID) {
	delete(f.compiling, host)
	a, ok := s.Attempt(id)
	if !ok || a.Host != host || a.State != state.AttemptOpen {
		return
	}
	if f.compiling == nil {
		f.compiling = map[task.HostID]task.StageID{}
	}
	f.compiling[host] = a.Stage
}

// Compiling returns the stages whose program some host was compiling when it called a moment ago.
func (d *Dispatcher) Compiling() map[task.StageID]bool {
	now, stages := d.node.Now(), map[task.StageID]bool{}
	d.mu.Lock()
	defer d.mu.Unlock()
	for host, stage := range d.callers.compiling {
		if now-d.callers.callerOf(host).due < lately {
			stages[stage] = true
		} else {
			delete(d.callers.compiling, host)
		}
	}
	return stages
}

package soak

import (
	"context"
	"fmt"
	"os"
	"sync/atomic"
	"time"

	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/lab/processes"
)

const (
	// stopLimit is how long a coordinator may take to exit after SIGTERM.
	stopLimit = 30 * time.Second
	// hangLimit is how long a coordinator may leave requests unanswered without a fault.
	hangLimit = 30 * time.Second
	// descriptorAlarm is the number of open descriptors that counts as running out. It is below the limit because
	// descriptors are sampled, and because a coordinator turns clients away before it reaches the limit.
	descriptorAlarm = descriptorLimit * 3 / 4
)

// member is a supervised process: a coordinator or a volunteer.
type member struct {
	*processes.Process
	excused atomic.Bool  // a fault, or the old program, explains an exit or a hang
	pid     atomic.Int64 // for goroutines that may not touch the Process
	started time.Time
}

func (m *member) noteStart() {
	m.pid.Store(int64(m.Cmd.Process.Pid))
	m.started = time.Now()
}

// node is a coordinator.
type node struct {
	member
	disk   *processes.Disk // nil without hanging disks
	silent atomic.Bool     // the last probe got no answer
	report NodeReport
}

// supervise restarts the processes that have exited, as systemd would.
func (s *soak) supervise() {
	for _, n := range s.nodes {
		s.restartIfExited(&n.member)
	}
	for _, v := range s.volunteers {
		s.restartIfExited(v)
	}
}

func (s *soak) restartIfExited(m *member) {
	if m.Running() || time.Since(m.started) < time.Second {
		return
	}
	if !m.excused.Load() {
		s.problem("%s exited without a fault (%s): %s", m.Name, m.Cmd.ProcessState, processes.LastWords(m.Log))
	}
	if err := s.Start(m.Process); err != nil {
		s.problem("%v", err)
		return
	}
	m.noteStart()
	s.count(func(r *Report) { r.Restarts++ })
}

// superviseFor supervises the processes for some time.
func (s *soak) superviseFor(ctx context.Context, d time.Duration) error {
	for end := time.Now().Add(d); time.Now().Before(end); s.supervise() {
		if err := sleep(ctx, 100*time.Millisecond); err != nil {
			return err
		}
	}
	return nil
}

// awaitRecovery supervises the processes until a coordinator has applied what the leader had a moment before.
func (s *soak) awaitRecovery(ctx context.Context, n *node) error {
	return retry(ctx, patience, func() error {
		s.supervise()
		return s.caughtUp(ctx, n)
	})
}

func (s *soak) caughtUp(ctx context.Context, n *node) error {
	if err := s.UntilCaughtUp(ctx, n.Process, 2*time.Second); err != nil {
		return err
	}
	if !n.Running() {
		return fmt.Errorf("%s keeps exiting: %s", n.Name, processes.LastWords(n.Log))
	}
	_, err := s.Get(n.URL + "/healthz")
	return err
}

// terminate sends SIGTERM, and SIGKILL if the process is still there after stopLimit. It reports whether SIGTERM was
// enough.
func terminate(ctx context.Context, m *member) bool {
	processes.Interrupt(m.Cmd.Process)
	select {
	case <-m.Done:
	case <-ctx.Done():
	case <-time.After(stopLimit):
		m.Kill()
		return false
	}
	return true
}

// stopInTime terminates a coordinator, and checks how long that takes.
func (s *soak) stopInTime(ctx context.Context, n *node) {
	began := time.Now()
	if !terminate(ctx, &n.member) {
		s.problem("%s was still running %s after SIGTERM", n.Name, quantity.DurationText(stopLimit))
	}
	s.count(func(r *Report) { r.SlowestStop = max(r.SlowestStop, seconds(time.Since(began))) })
}

// watch probes a coordinator until ctx ends. It reports hangs, and records the peak of open descriptors.
func (s *soak) watch(ctx context.Context, n *node) {
	alarmed := false
	for answered := time.Now(); sleep(ctx, 500*time.Millisecond) == nil; {
		open := n.descriptors()
		n.report.PeakDescriptors = max(n.report.PeakDescriptors, open)
		if open >= descriptorAlarm && !alarmed && !n.excused.Load() {
			alarmed = true
			s.problem("%s has %d of its %d descriptors open", n.Name, open, descriptorLimit)
			s.saveProfiles(n, "descriptors")
		}
		_, err := s.Get(n.URL + "/metrics") // unlike /healthz, this needs the lock on the state in every release
		n.silent.Store(err != nil)
		switch {
		case err == nil || n.excused.Load():
			answered = time.Now()
		case time.Since(answered) > hangLimit:
			s.problem("%s has not answered for %s, without a fault: %v", n.Name, quantity.DurationText(hangLimit), err)
			s.saveProfiles(n, "hang")
			answered = time.Now()
		}
	}
}

// descriptors returns the number of open descriptors, or 0 if the process has exited.
func (n *node) descriptors() int {
	open, _ := os.ReadDir(fmt.Sprintf("/proc/%d/fd", n.pid.Load()))
	return len(open)
}

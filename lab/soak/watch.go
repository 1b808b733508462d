package soak

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/lab/processes"
)

const (
	// hangLimit is how long a coordinator may leave requests unanswered without a fault.
	hangLimit = 30 * time.Second
	// descriptorAlarm is the number of open descriptors that counts as running out. It is below the limit because
	// descriptors are sampled, and because a coordinator turns clients away before it reaches the limit.
	descriptorAlarm = descriptorLimit * 3 / 4
)

// node is a coordinator.
type node struct {
	*processes.Process
	report NodeReport
}

// watch probes a coordinator until ctx ends. It reports hangs, and records the peak of open descriptors.
func (s *soak) watch(ctx context.Context, n *node) {
	alarmed := false
	for answered := time.Now(); sleep(ctx, 500*time.Millisecond) == nil; {
		open := s.descriptors(n)
		n.report.PeakDescriptors = max(n.report.PeakDescriptors, open)
		if open >= descriptorAlarm && !alarmed && s.Fault(n.Process) == "" {
			alarmed = true
			s.Problem("%s has %d of its %d descriptors open", n.Name, open, descriptorLimit)
			s.saveProfiles(n, "descriptors")
		}
		_, err := s.Get(n.URL + "/metrics") // unlike /healthz, this needs the lock on the state in every release
		switch {
		case err == nil || s.Fault(n.Process) != "":
			answered = time.Now()
		case time.Since(answered) > hangLimit:
			s.Problem("%s has not answered for %s, without a fault: %v", n.Name, quantity.DurationText(hangLimit), err)
			s.saveProfiles(n, "hang")
			answered = time.Now()
		}
	}
}

// descriptors returns the number of open descriptors, or 0 if the process has exited.
func (s *soak) descriptors(n *node) int {
	open, _ := os.ReadDir(fmt.Sprintf("/proc/%d/fd", s.Pid(n.Process)))
	return len(open)
}

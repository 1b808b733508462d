package coordinator

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/sheafgrid/sheaf/internal/platform/halt"
)

// How long a node may take to stop in order. A node that has failed gets less time, since whatever failed is likely
// to block the shutdown too.
const (
	stopTimeout       = 20 * time.Second
	failedStopTimeout = 5 * time.Second
)

// Run keeps the node going until ctx ends or it fails, and closes everything. It returns even if part of the node is
// blocked, as on a disk that hangs. The error then wraps halt.ErrStuck, the data directory stays locked, and the
// process must exit.
func (c *Coordinator) Run(ctx context.Context) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	ended := make(chan error, 1)
	go func() { ended <- c.run(ctx, stop) }()
	select {
	case <-ctx.Done():
	case <-c.disk.Watch.Failed():
	case <-c.Node.Failed():
	}
	stop()
	timeout := stopTimeout
	if c.failure() != nil {
		timeout = failedStopTimeout
	}
	select {
	case err := <-ended:
		if failure := c.failure(); err == nil && failure != nil {
			return fmt.Errorf("node %s: %w", c.parts.Identity.Node, failure)
		}
		return err
	case <-time.After(timeout):
	}
	if failure := c.failure(); failure != nil {
		return fmt.Errorf("node %s: %w (%w)", c.parts.Identity.Node, failure, halt.ErrStuck)
	}
	halt.LogGoroutines(c.cfg.Logger, "the node did not stop in time")
	return fmt.Errorf("node %s: %w within %s; the goroutine stacks in its log show what it waited for", c.parts.Identity.Node, halt.ErrStuck, timeout)
}

// failure returns the error of the disk or of consensus that the node cannot survive, or nil.
func (c *Coordinator) failure() error {
	return cmp.Or(c.disk.Watch.Err(), c.Node.Err())
}

// serveLiveness answers /healthz. It must not take the state's lock, which a stalled node never releases.
func (a *Assembly) serveLiveness(w http.ResponseWriter, r *http.Request) {
	if a.Node.Stalled() {
		http.Error(w, "unhealthy: the state machine has stalled; the node exits unless it recovers", http.StatusServiceUnavailable)
		return
	}
	a.api.ServeHTTP(w, r)
}

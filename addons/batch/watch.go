package batch

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/internal/remote"
)

const (
	watchEvery = 500 * time.Millisecond
	// enrolWithin is how long a new client waits for a first answer.
	enrolWithin = time.Minute
)

// watcher decides when a run ends.
type watcher struct {
	stop     time.Time     // zero for no limit
	idleExit time.Duration // 0 for no limit
	status   func() control.Status
	enrolled func() bool // at any cluster
	say      func(text string)
}

// wait returns when the run should end, with an error if something kept the client from working.
func (w *watcher) wait(ctx context.Context) (Reason, error) {
	var timeUp <-chan time.Time
	if !w.stop.IsZero() {
		timeUp = time.After(time.Until(w.stop))
	}
	var idle time.Duration // counted in ticks, so that a suspension does not add to it
	var computed uint64
	for tick := time.Tick(watchEvery); ; {
		select {
		case <-ctx.Done():
			return Signalled, nil
		case <-timeUp:
			return w.explain(TimeUp)
		case <-tick:
		}
		st := w.status()
		idle += watchEvery
		if st.Computed != computed || isWorking(&st) {
			idle, computed = 0, st.Computed
		}
		if w.idleExit > 0 && idle >= w.idleExit || idle >= enrolWithin && !w.enrolled() {
			return w.explain(Idle)
		}
	}
}

// explain tells an ordinary end from one that needs attention.
func (w *watcher) explain(reason Reason) (Reason, error) {
	st := w.status()
	switch {
	case !w.enrolled():
		return Unreachable, fmt.Errorf("%w; check --join, and that this node may connect to that address. Last status: %s", remote.ErrUnreachable, st.Text)
	case st.Code == plan.CodeTrouble:
		return Failed, fmt.Errorf("tasks cannot run on this node; try sheaf client doctor there. Last status: %s", st.Text)
	case reason == Idle:
		w.say("Last status: " + st.Text)
	}
	for _, project := range st.Rules.Projects {
		if !hasCluster(&st, project) {
			w.say(project + " was allowed, but no partner is listed at that address; check the cluster's Partners page.")
		}
	}
	return reason, nil
}

// hasCluster reports whether a project belongs to one of the client's clusters or their partners.
func hasCluster(st *control.Status, project string) bool {
	_, address, found := strings.Cut(project, "@")
	return !found || slices.ContainsFunc(st.Clusters, func(k control.Cluster) bool { return !k.First && k.Name == address }) ||
		slices.ContainsFunc(st.Partners, func(p control.Partner) bool { return p.Name == address })
}

// isWorking reports whether a task is running, or its files are on their way to or from a cluster that answers.
func isWorking(st *control.Status) bool {
	return slices.ContainsFunc(st.Tasks, func(t control.Task) bool {
		return t.Runs || !isOffline(st, t.Project) && (t.Code == plan.CodePreparing || t.Code == plan.CodeUploading)
	})
}

// isOffline reports whether a project's cluster may be out of reach.
func isOffline(st *control.Status, project string) bool {
	for _, p := range st.Partners {
		if p.Offline && strings.HasSuffix(project, "@"+p.Name) {
			return true
		}
	}
	return st.Offline
}

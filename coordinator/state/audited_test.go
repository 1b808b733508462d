package state_test

import (
	"github.com/sheafgrid/sheaf/addons/commons/audit"
)

// audited: whatever a cluster goes through, its public log says nothing that cannot be.
func (w *world) audited() {
	if w.t.Failed() || w.s.Log.Bundles(0, 0, nil) > 0 {
		return // the beginning is not there any more
	}
	a := audit.New(0, func(c audit.Contradiction) { w.t.Errorf("the public log: %v", c) })
	size, _ := w.s.Log.Tree()
	w.s.Log.Entries(0, size, a.Read)
	a.End(w.s.Cluster().ID.String())
	if a.Unknown > 0 {
		w.t.Errorf("%d entries are of kinds that nobody audits", a.Unknown)
	}
}

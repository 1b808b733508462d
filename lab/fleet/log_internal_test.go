package fleet

import (
	"testing"

	"github.com/sheafgrid/sheaf/addons/commons/audit"
	"github.com/sheafgrid/sheaf/protocol"
)

// What a fleet's public log says can be, and that floors were delivered is seen from it
// alone: also where a class comes back for what was lent to long tasks.
func TestTheFleetsPublicLogSaysNothingWrong(t *testing.T) {
	s, err := Parse([]byte(`
days: 3
hosts: [{count: 60}]
projects:
  - {name: open, count: 2, load: 1, minutes: 50}
  - {name: school, class: education, load: 1}
  - {name: weather, class: civic, load: 0.04, from: 7, every: 12, check: bound}
`))
	if err != nil {
		t.Fatal(err)
	}
	w, err := New(s)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := w.Run(t.Context(), func(uint64, uint64) {}); err != nil {
		t.Fatal(err)
	}
	state := w.cluster.State
	a := audit.New(0, func(c audit.Contradiction) { t.Error(c) })
	read, days := uint64(0), 0
	size, _ := state.Log.Tree()
	state.Log.Entries(0, size, func(text []byte) {
		a.Read(text)
		read++
		if e, _ := protocol.DecodeLogEntry(text); e.Kind == "day" {
			days++
		}
	})
	a.End(state.Cluster().ID.String())
	if read != size || days < 2 {
		t.Errorf("%d of %d entries were read, with the accounts of %d days; want all of them, and at least 2", read, size, days)
	}
}

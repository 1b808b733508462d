package publisher

import (
	"fmt"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// checkStatement refuses a stored statement that no sample can have produced. s may be nil.
func checkStatement(s *protocol.Statement) error {
	if s == nil || s.Valid() {
		return nil
	}
	return fmt.Errorf("%w: the statement's figures do not support the state %q", ErrManifest, clip(s.State))
}

// printableStatement returns a copy of a stored statement that is safe to show on a terminal.
func printableStatement(s protocol.Statement) protocol.Statement {
	s.Why, s.Unit = cleanText(s.Why), cleanText(s.Unit)
	return s
}

// nextStatement returns the statement that a fetch stores over an earlier one. Only a check can lift a refutation,
// because the cluster may not have recorded it.
func nextStatement(earlier, now *protocol.Statement) *protocol.Statement {
	if earlier.Is(protocol.SampleRefuted) && !now.Checked() && !now.Is(protocol.SampleRefuted) {
		return earlier
	}
	return now
}

// derivedStatement describes the results in a directory that has no usable statement.
func derivedStatement(cluster task.ClusterID, tasks uint64, refuted bool) protocol.Statement {
	s := protocol.Statement{State: protocol.SampleUncertified, Tasks: tasks, WrongAtMost: tasks, Why: "the directory does not record a sample"}
	switch {
	case refuted:
		s.State, s.Why = protocol.SampleRefuted, "wrong results had been found before they were fetched. Fetch them again to get any corrections"
	case cluster.IsZero():
		s = protocol.Statement{State: protocol.SampleLocal, Tasks: tasks}
	}
	return s
}

// Known returns what the directory says about the correctness of its results. That is only its author's claim.
func (m *Manifest) Known() protocol.Statement {
	if m.Statement.Is(protocol.SampleRefuted) || m.Statement != nil && !m.Refuted {
		return printableStatement(*m.Statement)
	}
	uncorrected := m.Errata != nil && m.predatesFormat3() // tasks/ still has the wrong outputs
	s := derivedStatement(m.Cluster, m.tasks(), m.Refuted || uncorrected)
	s.Errata = m.Errata != nil
	return s
}

// tasks returns the size of level 0, which an unfinished manifest does not have.
func (m *Manifest) tasks() uint64 {
	if len(m.Levels) == 0 {
		return 0
	}
	return m.Levels[0].Tasks
}

// Known is like Manifest.Known, for the whole chain. Unless a sample has matched, errata count as wrong results, because
// they do not reach the jobs that have already read the originals.
func (f *ChainFolder) Known() protocol.Statement {
	stored := f.Manifest.Statement
	if stored.Checked() || stored.Is(protocol.SampleRefuted) {
		return printableStatement(*stored)
	}
	tasks, refuted := uint64(0), false
	for _, m := range f.manifests() {
		tasks += m.tasks()
		refuted = refuted || m.Refuted || m.Errata != nil
	}
	if stored != nil && !refuted {
		return printableStatement(*stored)
	}
	return derivedStatement(f.Manifest.Cluster, tasks, refuted)
}

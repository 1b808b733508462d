package referee

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher/lineage"
	"github.com/sheafgrid/sheaf/task"
)

const ledgerLine = `{"format":1,"job":"aeaaaaaaaaaaaaaa","statement":{"state":"certified","tasks":4,"sample":4,"wrong_at_most":0}}` + "\n"

func TestAStreamContinuesItsStatementAfterACrash(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, ledgerName), []byte(ledgerLine+ledgerLine[:40]), 0o600); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		s, err := New(nil, Config{}).OpenStream(t.Context(), dir)
		if err != nil {
			t.Fatal(err)
		}
		if err := s.Add(task.JobID{2}, protocol.Statement{State: protocol.SampleSpotChecked, Tasks: 6, Sample: 3, Rate: 0.5}); err != nil {
			t.Fatal(err)
		}
		if got := s.Statement(); got.Jobs != 2 || got.Tasks != 10 || got.Sample != 7 || got.Rate != 0.5 {
			t.Errorf("got %+v, want each job once", got)
		}
		s.Close()
	}
}

func TestASampleCountsAsFailedUntilItsJobIsHandedOn(t *testing.T) {
	f, dir := newFixture(t, 8), t.TempDir()
	s, err := f.OpenStream(t.Context(), dir)
	f.check(err)
	f.check(s.Add(task.JobID{2}, protocol.Statement{State: protocol.SampleCertified, Tasks: 10_000, Sample: 300, Rate: 0.03}))
	before := s.Statement().WrongAtMost
	f.returned[0] = lie
	f.sampleInFull()
	f.check(s.Close())

	s, err = f.OpenStream(t.Context(), dir)
	f.check(err)
	defer s.Close()
	if got, want := s.Statement().WrongAtMost, lineage.WrongAmong(0.03, 1); got != want {
		t.Errorf("while the job heals, the bound is %d, want %d", got, want)
	}
	f.check(s.Add(f.id, protocol.Statement{State: protocol.SampleCertified, Tasks: 8, Sample: 8}))
	if got := s.Statement().WrongAtMost; got != before {
		t.Errorf("with the job's own statement, the bound is %d, want %d", got, before)
	}
}

func TestALedgerOfALaterFormatIsRefused(t *testing.T) {
	if _, err := decodeLedger([]byte(strings.Replace(ledgerLine, `"format":1`, `"format":2`, 1))); err == nil || !strings.Contains(err.Error(), "update sheaf") {
		t.Errorf("got %v", err)
	}
}

func TestAStreamsRateFallsToItsFloorWhenTasksAreLong(t *testing.T) {
	for work, want := range map[uint64]float64{1e6: 0.2, 300e9: 0.03} {
		var s Stream
		rate := s.rate(1, work)
		if rate != 0 {
			t.Errorf("the first job has the rate %v, instead of a sample of its own", rate)
		}
		for range 99 {
			rate = s.rate(1, work)
		}
		if rate != want {
			t.Errorf("the 100th task of %d instructions has the rate %v, want %v", work, rate, want)
		}
	}
}

func FuzzDecodeLedger(f *testing.F) {
	f.Add([]byte(ledgerLine + ledgerLine))
	f.Fuzz(func(t *testing.T, b []byte) {
		if s, err := decodeLedger(b); err == nil && s.Statement().String() == "" {
			t.Error("the statement is empty")
		}
	})
}

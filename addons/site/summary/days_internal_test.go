package summary

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/sheafgrid/sheaf/protocol"
)

// written is a public log in memory.
type written struct {
	entries []string
	read    int // bundles
	broken  error
}

func (w *written) Bundle(_ context.Context, n uint64) (bundle [][]byte, err error) {
	w.read++
	for _, e := range w.entries[min(len(w.entries), int(n)*protocol.BundleEntries):min(len(w.entries), int(n+1)*protocol.BundleEntries)] {
		bundle = append(bundle, []byte(e))
	}
	return bundle, w.broken
}

func (w *written) day(n int) {
	w.entries = append(w.entries, fmt.Sprintf(`{"kind":"day","time":1,"day":%d,"used":5}`, n))
	for range 100 {
		w.entries = append(w.entries, `{"kind":"release","time":1,"day":"no number"}`)
	}
}

// Each entry of the log is looked at once, and the last days are kept.
func TestPastDays(t *testing.T) {
	log, d := &written{}, &days{}
	read := func() []protocol.AnnouncedDay {
		t.Helper()
		got, err := d.read(t.Context(), log, uint64(len(log.entries)))
		if err != nil {
			t.Fatal(err)
		}
		return got
	}
	if got := read(); got == nil || len(got) != 0 {
		t.Errorf("an empty log has the days %v, want an empty list", got)
	}
	for n := 1; n <= 50; n++ {
		log.day(n)
		if got := read(); len(got) != min(n, keptDays) || int(got[len(got)-1].Day) != n || got[0].Used != 5 {
			t.Fatalf("after day %d there are %d, the last %v", n, len(got), got[len(got)-1])
		}
	}
	if most := 50 + len(log.entries)/protocol.BundleEntries; log.read > most {
		t.Errorf("read %d bundles, want at most %d", log.read, most)
	}
	log.broken = errors.New("the disk is gone")
	log.day(51)
	if _, err := d.read(t.Context(), log, uint64(len(log.entries))); !errors.Is(err, log.broken) {
		t.Errorf("a bundle that cannot be read: %v", err)
	}
	log.broken = nil
	if got := read(); int(got[keptDays-1].Day) != 51 {
		t.Errorf("after that it ends with %v", got[keptDays-1])
	}
}

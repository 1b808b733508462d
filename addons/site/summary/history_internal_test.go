package summary

import (
	"testing"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

func TestHoursCountEachResultOnce(t *testing.T) {
	const now = 100*hour + 5
	log, h := &written{}, &hours{}
	release := func(at task.Millis, r protocol.AnnouncedRelease) {
		log.entries = append(log.entries, string(protocol.EncodeAnnouncement(at, &r)))
	}
	release(77*hour-1, protocol.AnnouncedRelease{Tasks: 1000}) // too long ago
	release(77*hour, protocol.AnnouncedRelease{Job: task.JobID{1}, Tasks: 10, Failed: 1})
	release(98*hour, protocol.AnnouncedRelease{Job: task.JobID{2}, Tasks: 4090, Late: 6})
	release(99*hour, protocol.AnnouncedRelease{Job: task.JobID{3}, Tasks: 50, Of: task.JobID{2}})
	release(now, protocol.AnnouncedRelease{Job: task.JobID{2}, Tasks: 4096, Failed: 2})
	want := map[task.Millis]uint64{77 * hour: 9, 98 * hour: 4090, 100 * hour: 4}
	for range 2 {
		last, err := h.read(t.Context(), log, uint64(len(log.entries)), now)
		if err != nil || len(last) != hoursShown {
			t.Fatalf("%d hours (%v)", len(last), err)
		}
		for _, got := range last {
			if got.Final != want[got.Begins] {
				t.Errorf("hour %d: %d results, want %d", got.Begins/hour, got.Final, want[got.Begins])
			}
		}
	}
}

// Hours of which a part lies further back in the log than pages look are left out, and not shown as quiet ones.
func TestHoursLeaveOutWhatWasNotRead(t *testing.T) {
	log, other := &written{}, string(protocol.EncodeAnnouncement(0, &protocol.AnnouncedVouch{}))
	for range searchedBundles * protocol.BundleEntries {
		log.entries = append(log.entries, other)
	}
	log.entries = append(log.entries, string(protocol.EncodeAnnouncement(97*hour+1, &protocol.AnnouncedRelease{Tasks: 1})))
	last, err := new(hours).read(t.Context(), log, uint64(len(log.entries)), 100*hour)
	if err != nil || len(last) != 3 || last[0].Begins != 98*hour {
		t.Errorf("%+v (%v), want the hours 98 to 100", last, err)
	}
}

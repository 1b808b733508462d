package steer

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/addons/desktop/diary"
	"github.com/sheafgrid/sheaf/client"
	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// TestNoticesAreRare: what passes is not told, what lasts is told once, and a restart tells nothing again.
func TestNoticesAreRare(t *testing.T) {
	const day = 24 * time.Hour
	path, now := filepath.Join(t.TempDir(), diary.FileName), time.Date(2026, 12, 20, 12, 0, 0, 0, time.UTC)
	disk, project := need{"trouble", "disk", "", quietFor}, waitsForYes("primes")
	var n notifier
	for _, c := range []struct {
		name    string
		off     time.Duration // for which no client ran before
		lasts   time.Duration
		needs   []need
		nobody  bool // is logged in
		notices []string
	}{
		{name: "it passes", lasts: 30 * time.Second, needs: []need{disk}},
		{name: "no desktop", lasts: time.Hour, needs: []need{disk}, nobody: true},
		{name: "two at once", lasts: 50 * time.Minute, needs: []need{disk, project}, notices: []string{"disk"}},
		{name: "an hour after the first", lasts: 20 * time.Minute, needs: []need{disk, project}, notices: []string{project.title}},
		{name: "they stay", lasts: 8 * day, needs: []need{disk, project}},
		{name: "back after some days", off: 6 * day, lasts: time.Hour, needs: []need{disk, project}},
		{name: "back after a month", off: 30 * day, lasts: 3 * time.Hour, needs: []need{disk, project}, notices: []string{"disk"}},
	} {
		var shown []string
		d, err := diary.Open(path)
		if err != nil {
			t.Fatal(err)
		}
		n = notifier{client: &Client{Diary: d}, show: func(_ context.Context, title, _ string) error {
			if c.nobody {
				return errors.New("no desktop")
			}
			shown = append(shown, title)
			return nil
		}}
		now = now.Add(c.off)
		for end := now.Add(c.lasts); now.Before(end); now = now.Add(lookEvery) {
			n.look(t.Context(), now, c.needs)
		}
		if err := d.Save(); err != nil || !slices.Equal(shown, c.notices) {
			t.Errorf("%s: %q, want %q; %v", c.name, shown, c.notices, err)
		}
	}
}

func TestNoticesCanBeTurnedOff(t *testing.T) {
	c := &Client{}
	c.Config.Dir = t.TempDir()
	for _, on := range []bool{true, false, false, true} {
		var err error
		if c.Diary, err = diary.Open(filepath.Join(c.Config.Dir, diary.FileName)); err != nil {
			t.Fatal(err)
		}
		if err := SetNotices(c.Config.Dir, on); err != nil {
			t.Fatal(err)
		}
		shown := false
		n := notifier{client: c, show: func(context.Context, string, string) error { shown = true; return nil }}
		n.tellEnd(t.Context(), errors.New("too old"))
		if shown != on {
			t.Errorf("on: %t, shown: %t", on, shown)
		}
	}
}

// TestOnlyWhatNeedsTheOwner: what passes by itself, or is the cluster's to mend, is no need.
func TestOnlyWhatNeedsTheOwner(t *testing.T) {
	for _, c := range []struct {
		status client.Status
		want   string
	}{
		{client.Status{Failure: remote.ErrUnreachable, PassedBy: task.ReasonNoJobs}, ""},
		{client.Status{Failure: protocol.Refuse(protocol.CodeSession, "too old"), PassedBy: task.ReasonNative}, ""},
		{client.Status{Failure: fmt.Errorf("n1 %w", remote.ErrNotTrusted)}, "untrusted@b"},
		{client.Status{Failure: protocol.Refuse(protocol.CodeNotAllowed, "banned")}, "refused@b"},
		{client.Status{Trouble: "The disk is full."}, "trouble"}, // once for all clusters
		{client.Status{Doubted: true}, "wrong@b"},
		{client.Status{PassedBy: task.ReasonOutdated}, "outdated@b"},
	} {
		got := ""
		for _, one := range needsOfCluster("b", &c.status) {
			got += one.key
		}
		if got != c.want {
			t.Errorf("%q, want %q", got, c.want)
		}
	}
}

package batch

import (
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/addons/desktop/machine"
	"github.com/sheafgrid/sheaf/addons/desktop/steer"
	"github.com/sheafgrid/sheaf/client"
	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/task"
)

var noon = time.Date(2030, 1, 31, 12, 0, 0, 0, time.FixedZone("CET", 3600))

func TestParseUntil(t *testing.T) {
	for text, minutes := range map[string]time.Duration{
		"90m": 90, "1d": 1440, "13:30": 90, "6:00": 1080, "12:01:00": 1, "2030-01-31 14:00": 120, "2030-01-31T14:00:00Z": 180,
		"2030-01-31T14:00:00+0200": 60, "@1896091200": 60, "1896091200": 60,
		"": 0, "0": 0, "90": 0, "-5m": 0, "25:00": 0, "2030-01-31T11:00": 0, "tomorrow": 0, // rejected
	} {
		got, err := parseUntil(text, noon)
		if (err != nil) != (minutes == 0) || err == nil && got.Sub(noon) != minutes*time.Minute {
			t.Errorf("%q: got %v, %v; want %d minutes", text, got, err, minutes)
		}
	}
}

func FuzzParseUntil(f *testing.F) {
	f.Add("1h30m")
	f.Add("2030-01-31T14:00:00Z")
	f.Fuzz(func(t *testing.T, text string) {
		end, err := parseUntil(text, noon)
		if stop := stopTime(end, noon); err == nil && (!stop.After(noon) || stop.After(end)) {
			t.Errorf("the client would stop at %v to end at %v", stop, end)
		}
	})
}

func TestBudget(t *testing.T) {
	for _, c := range []struct {
		mib      uint64
		files    medium
		rules    plan.Rules
		all, one uint64 // MiB for tasks
		cores    int
	}{
		{1024, onDisk, plan.Rules{}, 960, 912, 4},
		{1024, inMemory, plan.Rules{Cores: 9}, 704, 656, 4},
		{1024, onDisk, plan.Rules{Clusters: make([]plan.Cluster, 2)}, 320, 272, 4},
		{16384, onDisk, plan.Rules{}, 16320, 4096, 4},
		{16384, onDisk, plan.Rules{Cores: 2, Memory: 1 << 30}, 16320, 1024, 2},
	} {
		m, err := budget(machine.Limits{Cores: 4, Memory: c.mib << 20}, c.files, &c.rules)
		if err != nil || m.Memory>>20 != c.all || c.rules.Memory>>20 != c.one || c.rules.Cores != c.cores {
			t.Errorf("%+v: got %d MiB for all tasks, %v", c, m.Memory>>20, err)
		}
	}
	if _, err := budget(machine.Limits{Cores: 1, Memory: 100 << 20}, onDisk, &plan.Rules{}); err == nil {
		t.Error("100 MiB were accepted")
	}
}

func TestOnlyDeadRunsAreCleanedUp(t *testing.T) {
	parent := t.TempDir()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	file, otherNode, starting := filepath.Join(parent, "file"), filepath.Join(parent, "sheaf-batch-000000000000-1", "data"), filepath.Join(parent, ownPrefix()+"1")
	must(errors.Join(os.WriteFile(file, nil, 0o600), os.MkdirAll(otherNode, 0o700), os.Mkdir(starting, 0o700)))
	start := func() workDir {
		w, err := newWorkDir([]string{file, parent})
		must(err)
		must(os.Mkdir(w.data(), 0o700))
		return w
	}
	live, killed := start(), start()
	must(killed.unlock())
	ended := start()
	must(ended.remove())
	for path, want := range map[string]bool{live.data(): true, otherNode: true, starting: true, killed.root: false, ended.root: false} {
		if fsutil.Exists(path) != want {
			t.Errorf("%s: exists is %t", path, !want)
		}
	}
	must(live.remove())
}

func TestWhenARunEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const idle, limit = 2 * time.Minute, 5 * time.Minute
		lent, gone := []control.Task{{Code: plan.CodeUploading, Project: "primes@away"}}, []control.Partner{{Name: "away", Offline: true}}
		download := []control.Task{{Code: plan.CodePreparing}}
		for name, c := range map[string]struct {
			status          control.Status
			idleExit, after time.Duration
			want            Reason
		}{
			"no work":        {control.Status{Enrolled: true}, idle, idle, Idle},
			"no idle limit":  {control.Status{Enrolled: true}, 0, limit, TimeUp},
			"long task":      {control.Status{Enrolled: true, Tasks: []control.Task{{Runs: true}}}, idle, limit, TimeUp},
			"long download":  {control.Status{Enrolled: true, Tasks: download}, idle, limit, TimeUp},
			"stuck download": {control.Status{Enrolled: true, Tasks: download, Offline: true}, idle, idle, Idle},
			"partner gone":   {control.Status{Enrolled: true, Tasks: lent, Partners: gone}, idle, idle, Idle},
			"broken node":    {control.Status{Enrolled: true, Code: plan.CodeTrouble}, idle, idle, Failed},
			"no answer":      {control.Status{}, 0, time.Minute, Unreachable},
		} {
			began := time.Now()
			w := watcher{began.Add(limit), c.idleExit, func() control.Status { return c.status }, func() bool { return c.status.Enrolled }, func(string) {}}
			got, err := w.wait(t.Context())
			if got != c.want || time.Since(began) != c.after || (err == nil) != (got == Idle || got == TimeUp) {
				t.Errorf("%s: got %s after %v (%v), want %s after %v", name, got, time.Since(began), err, c.want, c.after)
			}
		}
	})
}

func TestListedClustersKeepTheirReferrer(t *testing.T) {
	id, cfg := task.ClusterID{1}, Config{RulesDir: t.TempDir(), Say: func(string) {}}
	stored := `{"` + id.String() + `": {"url": "https://listed.test", "referrer": 1, "found_in": 1, "moving": true, "name": "Ada"}}`
	if err := os.WriteFile(filepath.Join(cfg.RulesDir, steer.MembershipFile), []byte(stored), 0o600); err != nil {
		t.Fatal(err)
	}
	owner, err := cfg.newClient(t.Context(), filepath.Join(t.TempDir(), "data"))
	if err != nil {
		t.Fatal(err)
	}
	got, err := steer.LoadMemberships(owner.Config.Dir)
	want := steer.Memberships{id: {URL: "https://listed.test", Referrer: remote.Internet, FoundIn: remote.Internet}}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v; want %+v", got, err, want)
	}
}

func TestSummaryCountsEachClusterOnce(t *testing.T) {
	var s Summary
	s.add(client.Outcome{Cluster: task.ClusterID{1}, Address: "https://home.test:7710", Enrolled: true})
	for _, confirmed := range []bool{false, true, true} {
		s.add(client.Outcome{Cluster: task.ClusterID{2}, Address: "https://away.test:7710", Enrolled: true, SignedOff: confirmed})
	}
	want := "Signed off from 1 of 2 clusters. No confirmation came from home.test:7710, which will retire this host automatically."
	if got := s.Lines()[3]; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

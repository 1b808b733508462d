package backupfile_test

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/addons/backup/backupfile"
	"github.com/sheafgrid/sheaf/task"
)

var cluster = task.ClusterID{0xc1}

// folder has empty files, and a name that would be a pattern.
func folder(t *testing.T, names ...string) string {
	dir := filepath.Join(t.TempDir(), "[backups]")
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		if err := os.WriteFile(filepath.Join(dir, name), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func day(n string) string { return "sheaf-c1000000-202603" + n + "-041500.backup" }

func TestPathIn(t *testing.T) {
	now := time.Date(2026, 3, 9, 4, 15, 0, 0, time.UTC)
	for want, there := range map[string][]string{
		day("09"): {day("01"), "sheaf-d2000000-20260302-041500.backup.partial"},
		day("02"): {day("01"), day("02") + ".partial"},
	} {
		if got, err := backupfile.PathIn(folder(t, there...), cluster, now); err != nil || filepath.Base(got) != want {
			t.Errorf("beside %v: %s (%v), want %s", there, got, err, want)
		}
	}
}

func TestPrune(t *testing.T) {
	foreign := []string{"notes.txt", "sheaf-d2000000-20200101-000000.backup", "sheaf-c1000000-before-upgrade.backup", day("01") + ".partial"}
	for _, k := range []struct {
		name, newest string
		keep         uint
		want         []string // deleted
	}{
		{"all stay", "04", 0, nil},
		{"there are too few", "04", 9, nil},
		{"there are just enough", "04", 3, nil},
		{"the oldest goes", "04", 2, []string{day("02")}},
		{"one stays", "04", 1, []string{day("02"), day("03")}},
		{"the clock was put back", "02", 1, []string{day("03"), day("04")}},
	} {
		all := append([]string{day("02"), day("03"), day("04")}, foreign...)
		dir := folder(t, all...)
		deleted, err := backupfile.Prune(filepath.Join(dir, day(k.newest)), cluster, k.keep)
		if err != nil || len(deleted) != len(k.want) {
			t.Errorf("%s: deleted %v (%v), want %v", k.name, deleted, err, k.want)
		}
		for _, name := range all {
			if _, err := os.Stat(filepath.Join(dir, name)); (err != nil) != slices.Contains(k.want, name) {
				t.Errorf("%s: %s: %v; only %v were to go", k.name, name, err, k.want)
			}
		}
	}
}

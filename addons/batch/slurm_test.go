package batch

import (
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/addons/desktop/machine"
)

// slurm returns an environment from words such as JOB_ID=7.
func slurm(text string) environment {
	return func(name string) string {
		for word := range strings.FieldsSeq(text) {
			if value, found := strings.CutPrefix("SLURM_"+word, name+"="); found {
				return value
			}
		}
		return ""
	}
}

func TestSlurmShare(t *testing.T) {
	limits := func(cores int, gib uint64) machine.Limits { return machine.Limits{Cores: cores, Memory: gib << 30} }
	node := limits(64, 256)
	for _, c := range []struct {
		env          string
		system, want machine.Limits
	}{
		{"", limits(2, 3), limits(2, 3)},
		{"CPUS_ON_NODE=8 MEM_PER_NODE=4096", node, limits(8, 4)},
		{"CPUS_ON_NODE=8 MEM_PER_NODE=4096", limits(4, 2), limits(4, 2)},
		{"CPUS_ON_NODE=8 MEM_PER_NODE=0", node, limits(8, 256)},
		{"CPUS_ON_NODE=8", node, limits(8, 32)},
		{"CPUS_PER_TASK=3 MEM_PER_CPU=1024", node, limits(3, 3)},
		{"CPUS_ON_NODE=8 TASKS_PER_NODE=4 CPUS_PER_TASK=2 MEM_PER_CPU=1024", node, limits(8, 8)},
		{"CPUS_ON_NODE=8 TASKS_PER_NODE=4 CPUS_PER_TASK=2 MEM_PER_CPU=1024 STEP_ID=0", node, limits(2, 2)},
		{"CPUS_ON_NODE=8 STEP_TASKS_PER_NODE=4", limits(2, 16), limits(2, 4)},
		{"JOB_CPUS_PER_NODE=8(x2),5 STEP_TASKS_PER_NODE=4(x2),2 NODEID=2 LOCALID=0 MEM_PER_NODE=6144", node, limits(3, 3)},
		{"JOB_CPUS_PER_NODE=8(x2),5 STEP_TASKS_PER_NODE=4(x2),2 NODEID=2 LOCALID=1 MEM_PER_NODE=6144", node, limits(2, 3)},
		{"CPUS_ON_NODE=1 STEP_TASKS_PER_NODE=2 LOCALID=1 MEM_PER_CPU=2048", node, limits(1, 1)},
		{"CPUS_ON_NODE=-1 STEP_TASKS_PER_NODE=(x MEM_PER_NODE=lots", node, node},
	} {
		if got := slurmShare(slurm(c.env), c.system); got != c.want {
			t.Errorf("%q on %v: got %v, want %v", c.env, c.system, got, c.want)
		}
	}
}

func TestParseSqueue(t *testing.T) {
	now := time.Unix(2e9, 0)
	for out, want := range map[string]time.Time{
		"7 4:05\n":                now.Add(245 * time.Second),
		"77 0:01\n7 2-03:00:00\n": now.Add(51 * time.Hour),
		"7 INVALID\n":             now,
		"7 UNLIMITED\n":           {},
	} {
		if got, err := parseSqueue(out, "7", now); err != nil || !got.Equal(want) {
			t.Errorf("%q: got %v, %v; want %v", out, got, err, want)
		}
	}
	for _, out := range []string{"", "8 4:05", "7 soon", "7 5", "7 1:1:1:1:1"} {
		if _, err := parseSqueue(out, "7", now); err == nil {
			t.Errorf("%q was accepted", out)
		}
	}
}

func TestSlurmEnd(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("PATH", dir)
	if end, err := slurmEnd(t.Context(), slurm("")); err != nil || !end.IsZero() {
		t.Errorf("outside Slurm: got %v, %v", end, err)
	}
	if end, err := slurmEnd(t.Context(), slurm("JOB_ID=7 JOB_END_TIME=2000000000")); err != nil || end.Unix() != 2e9 {
		t.Errorf("from the variable: got %v, %v", end, err)
	}
	if _, err := slurmEnd(t.Context(), slurm("JOB_ID=7")); err == nil {
		t.Error("a missing squeue is not reported")
	}
	if runtime.GOOS == "windows" {
		t.Skip("Windows lacks shell scripts")
	}
	if err := os.WriteFile(filepath.Join(dir, "squeue"), []byte("#!/bin/sh\necho \"${2#--jobs=} 1:00:00\"\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	if end, err := slurmEnd(t.Context(), slurm("JOB_ID=7")); err != nil || time.Until(end).Round(time.Minute) != time.Hour {
		t.Errorf("from squeue: got %v, %v", end, err)
	}
}

func FuzzSlurm(f *testing.F) {
	f.Add("JOB_CPUS_PER_NODE=8(x2),5 STEP_TASKS_PER_NODE=4(x2),2 NODEID=2 MEM_PER_CPU=100 CPUS_PER_TASK=2", "7 2-03:00:00")
	f.Fuzz(func(t *testing.T, env, out string) {
		got := slurmShare(slurm(env), machine.Limits{Cores: 16, Memory: 1 << 34})
		if got.Cores < 1 || got.Cores > 16 || got.Memory == 0 || got.Memory > 1<<34 {
			t.Errorf("got %v", got)
		}
		now := time.Unix(2e9, 0)
		if end, _ := parseSqueue(out, "7", now); !end.IsZero() && end.Before(now) {
			t.Errorf("the job ends in the past, at %v", end)
		}
	})
}

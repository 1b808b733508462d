package soak

import (
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/lab/faults"
	"github.com/sheafgrid/sheaf/task"
)

// The shortest test runs the first half of a round, and a whole round must hit both roles.
func TestRoundHasEveryFaultInEachHalfAndRole(t *testing.T) {
	for seed := range uint64(100) {
		round := planRound(rand.New(rand.NewPCG(seed, 0)), true)
		if first := round[0]; first.kind != faults.HangingDisk || first.leader {
			t.Errorf("seed %d: the round opens with %+v", seed, first)
		}
		for _, k := range faultKinds {
			ofKind := func(f fault) bool { return f.kind == k.kind }
			first, second := round[:len(round)/2], round[len(round)/2:]
			i, j := slices.IndexFunc(first, ofKind), slices.IndexFunc(second, ofKind)
			if i < 0 || j < 0 || first[i].leader == second[j].leader {
				t.Errorf("seed %d: %s is not in both halves with both roles: %+v", seed, k.kind, round)
			}
		}
		if slices.ContainsFunc(planRound(rand.New(rand.NewPCG(seed, 0)), false), func(f fault) bool { return f.kind == faults.HangingDisk }) {
			t.Errorf("seed %d: a disk hangs although that fault is left out", seed)
		}
	}
}

func TestAnHourFitsTheDiskAndHasEnoughUploads(t *testing.T) {
	s := &soak{cfg: Config{Duration: time.Hour}}
	var stored, uploads float64
	for _, w := range s.workloads() {
		bytes := w.share * s.byteRate() * time.Hour.Seconds()
		stored += bytes
		if w.project == burstProject {
			uploads = bytes / burstSize * burstReplicas
		}
	}
	if coordinators*stored > 20e9 || uploads < 200_000 {
		t.Errorf("an hour stores %.0f bytes on each coordinator, and has %.0f uploads in bursts", stored, uploads)
	}
	if err := s.checkSpace(25e9); err != nil {
		t.Error(err)
	}
	if err := s.checkSpace(int64(coordinators * stored)); err == nil {
		t.Error("the test would start on a disk with no room for a backup")
	}
}

func TestMeanOfMixedSizes(t *testing.T) {
	const samples = 1 << 16
	sum := 0
	for i := range samples {
		sum += mixedSize(task.Digest{byte(i >> 8), byte(i)})
	}
	if mean := float64(sum) / samples; math.Abs(mean/meanMixedSize-1) > 0.01 {
		t.Errorf("the mean is %.0f bytes, but the load is paced for %d", mean, meanMixedSize)
	}
}

func TestCompareFindsWrongAndMissingOutputs(t *testing.T) {
	sim, dir := &simulation{size: mixedSize, sums: []task.Digest{{200}}}, t.TempDir()
	if err := sim.compare(dir); !os.IsNotExist(err) {
		t.Errorf("missing output: %v", err)
	}
	path := filepath.Join(dir, "tasks", "0000000000", "stdout")
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		t.Fatal(err)
	}
	output := sim.output(sim.sums[0])
	for _, intact := range []bool{true, false} {
		if err := os.WriteFile(path, output, 0o644); err != nil {
			t.Fatal(err)
		}
		if err := sim.compare(dir); (err == nil) != intact {
			t.Errorf("intact %v: %v", intact, err)
		}
		output[len(output)-1] ^= 1
	}
}

func TestAnActivityThatNeverHappenedIsNamed(t *testing.T) {
	r := newReport(&faults.Report{})
	r.BurstUploads, r.BOINCRequests, r.BOINCUploads, r.Pages, r.LiesRejected, r.Forgotten, r.Backups = 1, 1, 1, 1, 1, 1, 1
	r.Faults = map[faults.Kind]int{faults.Killed: 1, faults.Terminated: 1, faults.VolunteerKilled: 1}
	got := strings.Join(r.missing([]workload{{project: chainProject}}, false), "; ")
	if want := "ban; fault sigstop; result in the project chain"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

package referee

import (
	"encoding/json"
	"reflect"
	"testing"

	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/validation"
)

// formatOne is a record as format 1 stores it.
const formatOne = `{"format":1,"strict":true,"seed":"0100000000000000000000000000000000000000000000000000000000000000",` +
	`"levels":{"0":{"round":1,"sample":20,"wanted":30,"why":"no time","suspects":[7]}}}`

func TestRecordsOfFormatOneAreRead(t *testing.T) {
	want := &record{Format: 1, Strict: true, Seed: task.Digest{1}, Levels: map[uint8]*levelRecord{
		0: {Round: 1, Sample: 20, Wanted: 30, Why: "no time", Suspects: []uint64{7}},
	}}
	if got := decodeRecord([]byte(formatOne)); !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v", got)
	}
}

func FuzzDecodeRecord(f *testing.F) {
	f.Add([]byte(formatOne))
	f.Add([]byte(`{"format":1,"levels":{"0":null}}`))
	f.Fuzz(func(t *testing.T, b []byte) {
		rec := decodeRecord(b)
		rec.level(0).Own[0] = own{}
		if _, err := json.Marshal(rec); err != nil {
			t.Error(err)
		}
	})
}

// ofTasks returns a sampler for a job that it cannot run.
func ofTasks(n int64, c Config) *sampler {
	spec := &task.JobSpec{Split: task.Split{Kind: task.SplitRange, Range: task.Range{To: n, Step: 1}}}
	s := &sampler{job: New(nil, c).newJob(task.JobID{}, spec, nil)}
	s.units.add(0, uint64(n), 1)
	return s
}

func TestADrawFollowsFromTheStoredSeed(t *testing.T) {
	draw := func(seed byte, round validation.Round) []place {
		s := ofTasks(10_000, Config{})
		s.record.Seed = task.Digest{seed}
		floor, _ := s.draw(round)
		return floor
	}
	first := draw(1, 0)
	if len(first) != 300 || !reflect.DeepEqual(first, draw(1, 0)) {
		t.Errorf("the same seed gave another draw, or one of %d tasks", len(first))
	}
	if next := draw(1, 1); reflect.DeepEqual(first, draw(2, 0)) || len(next) <= len(first) || reflect.DeepEqual(first, next[:len(first)]) {
		t.Error("another seed or round does not give a new draw")
	}
}

func TestSampleOptionsKeepAnExplicitBound(t *testing.T) {
	s := ofTasks(10_000, Config{Sample: 5})
	s.strict, s.spec.Check.Bound = true, task.BoundScale/1000
	want := validation.Round(0).SampleFor(10_000, s.spec.Check.Bound)
	if floor, _ := s.size(0); floor != want {
		t.Errorf("the sample has %d tasks, want %d", floor, want)
	}
}

func TestUnitsAreNumberedAcrossTasksOfDifferentSizes(t *testing.T) {
	u := units{name: unitRequest}
	for i, each := range []uint64{3, 3, 0, 1} {
		u.add(uint64(i), 1, each)
	}
	u.add(7, 1, 2) // the tasks between have no result
	var got []place
	for i := range u.count {
		got = append(got, u.at(i))
	}
	want := []place{{0, 0}, {0, 1}, {0, 2}, {1, 0}, {1, 1}, {1, 2}, {3, 0}, {7, 0}, {7, 1}}
	if !reflect.DeepEqual(got, want) || u.size(place{1, whole}) != 3 || u.size(place{2, whole}) != 0 || u.size(place{5, whole}) != 0 {
		t.Errorf("got %v", got)
	}
}

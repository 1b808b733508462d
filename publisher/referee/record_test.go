package referee

import (
	"encoding/json"
	"reflect"
	"testing"

	"github.com/sheafgrid/sheaf/protocol"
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

func TestADrawFollowsFromTheStoredSeed(t *testing.T) {
	spec := &task.JobSpec{Split: task.Split{Kind: task.SplitRange, Range: task.Range{To: 10_000, Step: 1}}}
	draw := func(seed byte, round validation.Round) []uint64 {
		j := New(nil, Config{}).newJob(task.JobID{}, spec, nil)
		j.record.Seed = task.Digest{seed}
		return (&sampler{job: j}).draw(round)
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
	spec := &task.JobSpec{Split: task.Split{Kind: task.SplitRange, Range: task.Range{To: 10_000, Step: 1}}, Check: task.Check{Bound: task.BoundScale / 1000}}
	r := New(nil, Config{Sample: 5})
	j := r.newJob(task.JobID{}, spec, nil)
	j.strict = true
	if got, want := r.size(j, 0, 0), validation.Round(0).SampleFor(10_000, spec.Check.Bound); got != want {
		t.Errorf("the sample has %d tasks, want %d", got, want)
	}
}

func TestABusyJobStillReportsWrongResults(t *testing.T) {
	spec := &task.JobSpec{Split: task.Split{Kind: task.SplitRange, Range: task.Range{To: 10, Step: 1}}}
	j := New(nil, Config{}).newJob(task.JobID{}, spec, nil)
	wrong, replaced := task.Digest{1}, task.Digest{2}
	*j.record.level(0) = levelRecord{Root: wrong, Wrong: []Mismatch{{Index: 7}}}
	for name, c := range map[string]struct {
		root    task.Digest
		told    *protocol.Statement
		refuted bool
	}{
		"only the record knows":  {wrong, nil, true},
		"only the cluster knows": {replaced, &protocol.Statement{State: protocol.SampleRefuted}, true},
		"they were replaced":     {replaced, &protocol.Statement{State: protocol.SampleCertified}, false},
	} {
		got := Report{j.foundSoFar(protocol.JobView{Sample: c.told, Levels: []protocol.LevelView{{Root: c.root}}})}
		if got.Certified() || (got.Err() != nil) != c.refuted {
			t.Errorf("%s: got %+v", name, got[0])
		}
	}
}

package referee

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/local"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/validation"
)

func TestMain(m *testing.M) {
	local.Init()
	m.Run()
}

// lie is a result that no task has.
var lie = printing("no number\n")

// fixture is a finished job whose tasks run in the real sandbox. Task i prints i+1 in the column sum.
type fixture struct {
	*sampler
	t        *testing.T
	returned []result // by the volunteers; right until a test changes them
	order    []uint64 // the first round's draw
}

func newFixture(t *testing.T, tasks int) *fixture {
	t.Helper()
	program, err := filepath.Abs("../../cmd/sheaf/testdata/add.wasm")
	if err != nil {
		t.Fatal(err)
	}
	return newFixtureOf(t, fmt.Sprintf(`{project: sums, program: %q, args: ["{x}"], split: {grid: {x: 1..%d}}}`, program, tasks))
}

func newFixtureOf(t *testing.T, jobFile string) *fixture {
	t.Helper()
	dir := t.TempDir()
	for _, name := range []string{"XDG_CACHE_HOME", "XDG_DATA_HOME", "HOME"} {
		t.Setenv(name, dir)
	}
	f := &fixture{t: t}
	f.check(os.WriteFile(filepath.Join(dir, "job.yaml"), []byte(jobFile), 0o600))
	file, err := publisher.Load(dir)
	f.check(err)
	plan, err := file.Plan(t.Context())
	f.check(err)

	r := New(nil, Config{Cores: 1})
	r.Offer(plan.Blobs)
	f.sampler = &sampler{job: r.newJob(task.JobID{1}, &plan.Spec, f.listResults)}
	f.record.Seed = task.Digest{1}
	f.check(f.takeRecord(t.Context()))
	t.Cleanup(f.close)
	f.check(f.prepare(t.Context()))
	for i := range plan.Spec.Count(0) {
		o, err := f.runTask(t.Context(), 0, i, nil, 0)
		f.check(err)
		f.returned = append(f.returned, resultWith(o.Outputs, o.Contents...))
	}
	f.order = f.drawn(0)
	return f
}

// printing returns the result of a task that has printed some text.
func printing(text string) result {
	return resultWith(task.OutputList{{Name: task.OutputStdout, Size: int64(len(text)), Digest: task.Sum([]byte(text))}}, []byte(text))
}

func resultWith(files task.OutputList, contents ...[]byte) result {
	open := func(ctx context.Context, k int) (io.ReadCloser, error) { return fromMemory(contents[k])(ctx) }
	return result{Outcome: protocol.Outcome{Output: files.Digest()}, Files: files, open: open}
}

func (f *fixture) drawn(round validation.Round) (tasks []uint64) {
	floor, rest := f.draw(round)
	for _, p := range append(floor, rest...) {
		tasks = append(tasks, p.task)
	}
	return tasks
}

// undrawn returns the tasks outside the first draw, other than the first and the last.
func (f *fixture) undrawn() (tasks []uint64) {
	for i := uint64(1); i+1 < f.units.count; i++ {
		if !slices.Contains(f.order, i) {
			tasks = append(tasks, i)
		}
	}
	return tasks
}

func (f *fixture) check(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

func (f *fixture) listResults(_ context.Context, _ uint8, _ bool, fn func(uint64, result)) error {
	for i, r := range f.returned {
		fn(uint64(i), r)
	}
	return nil
}

// sampleInFull draws a sample with a day to spare.
func (f *fixture) sampleInFull() levelRecord {
	f.t.Helper()
	x, err := f.sample(f.t.Context(), &budget{}, 25*86_400_000)
	f.check(err)
	return x
}

// sampleOutOfTime draws a sample whose time is up when only the tasks at some places of the draw have finished.
func (f *fixture) sampleOutOfTime(finished ...int) levelRecord {
	f.t.Helper()
	for _, place := range finished {
		_, err := f.own(f.t.Context(), f.order[place])
		f.check(err)
	}
	spent := &budget{}
	spent.spend(time.Hour)
	x, err := f.sample(f.t.Context(), spent, 0)
	f.check(err)
	return x
}

func TestTheClockNeverCutsTheFloor(t *testing.T) {
	f := newFixture(t, 70)
	if x := f.sampleOutOfTime(); x.Sample != 3 || !x.matched() {
		t.Errorf("%d tasks count (%q), want 3 %% of 70, rounded up", x.Sample, x.Why)
	}
}

// Otherwise liars could hide in long tasks.
func TestOnlyTasksBeforeTheFirstUnfinishedOneCount(t *testing.T) {
	f := newFixture(t, 40)
	if x := f.sampleOutOfTime(2, 3, 5, 6); x.Sample != 4 || x.Wanted != 20 {
		t.Errorf("%d of %d tasks count, want 4 of 20", x.Sample, x.Wanted)
	}
	if x := f.sampleInFull(); x.Sample != 4 {
		t.Errorf("the next command counts %d tasks, instead of reusing the stored sample", x.Sample)
	}
	f.Sample = 9
	if x := f.sampleOutOfTime(); x.Sample != 9 || x.Round != 0 || x.Why != "" {
		t.Errorf("an explicit size gave %d tasks in round %d (%q), want 9 of the same draw", x.Sample, x.Round, x.Why)
	}
}

func TestAMismatchAfterAnUnfinishedTaskStands(t *testing.T) {
	f := newFixture(t, 8)
	i := f.order[5]
	right := f.returned[i]
	f.returned[i] = lie
	x := f.sampleOutOfTime(0, 5)
	if x.Sample != 0 || len(x.Wrong) != 1 || x.Wrong[0].Index != i || x.Wrong[0].Ruling.Outcome != right.Outcome {
		t.Errorf("%d tasks count, and the mismatches are %+v; want only a ruling for task %d", x.Sample, x.Wrong, i)
	}
}

func TestTargetedChecksFindWhatTheDrawMisses(t *testing.T) {
	voted := lie
	voted.voted = true
	for name, wrong := range map[string]result{"the largest": printing("sum=1e9\n"), "the smallest": printing("sum=-1\n"), "a vote": voted, "a result that was read": lie} {
		f := newFixture(t, 40)
		i := f.undrawn()[0]
		f.returned[i] = wrong
		if name == "a result that was read" {
			f.focus.read = []uint64{i}
		}
		if x := f.sampleOutOfTime(); len(x.Wrong) != 1 || x.Wrong[0].Index != i {
			t.Errorf("%s: found %+v, want task %d", name, x.Wrong, i)
		}
	}
}

func TestVotesComeFirstAndDoNotCountTowardsTheBound(t *testing.T) {
	f := newFixture(t, 40)
	for _, i := range f.undrawn()[:12] {
		f.returned[i].voted = true
	}
	if x := f.sampleInFull(); x.Sample != 20 || x.Targeted != 10 || x.Disputed != 2 {
		t.Errorf("%d drawn, %d targeted, %d votes left; want 20, 10 and 2", x.Sample, x.Targeted, x.Disputed)
	}
}

func TestAFailedTaskThatSucceedsHereIsAMismatch(t *testing.T) {
	f := newFixture(t, 8)
	f.returned[3] = result{Outcome: protocol.Outcome{Exit: task.ExitFailed}}
	if x := f.sampleInFull(); x.Sample != 0 || len(x.Wrong) != 1 || x.Wrong[0].Index != 3 || !x.Wrong[0].Failed {
		t.Errorf("%d tasks count, and the mismatches are %+v", x.Sample, x.Wrong)
	}
	f.superseded = true
	if x := f.sampleInFull(); !x.matched() {
		t.Errorf("after a retry, the mismatches are %+v", x.Wrong)
	}
}

// One task that this machine cannot reproduce casts doubt on the other mismatches too.
func TestAnUnstableProgramConvictsNobody(t *testing.T) {
	f := newFixture(t, 8)
	f.record.level(0).Own[f.order[0]] = own{Outcome: lie.Outcome} // as if an earlier run had given another result
	f.returned[f.order[1]] = lie
	if x := f.sampleInFull(); x.Sample != 0 || len(x.Wrong) != 0 || x.Why != errUnstable.Error() {
		t.Errorf("%d tasks count (%q), and the mismatches are %+v", x.Sample, x.Why, x.Wrong)
	}
}

func TestARestartGivesLiarsNoSecondChance(t *testing.T) {
	f := newFixture(t, 8)
	f.Sample = 2
	restart := func() (round validation.Round, drawn []uint64) {
		f.record = loadRecord(f.id)
		f.record.Seed = cmp.Or(f.record.Seed, task.Digest{1})
		_, err := f.fix(t.Context(), nil)
		f.check(err)
		return f.state(0).Round, f.drawn(f.state(0).Round)
	}
	restart()
	if _, drawn := restart(); loadRecord(f.id).Seed.IsZero() || !slices.Equal(drawn, f.order[:2]) {
		t.Errorf("the same results meet the tasks %v, want %v again", drawn, f.order[:2])
	}

	// The first draw has met results, so it may no longer be secret.
	f.returned[f.order[7]] = lie
	if round, drawn := restart(); round != 1 || len(drawn) <= 2 {
		t.Errorf("other results meet %d tasks in round %d, want a larger sample in round 1", len(drawn), round)
	}
}

func TestAWrongTaskIsCheckedAgainWhetherOrNotItIsDrawn(t *testing.T) {
	f := newFixture(t, 8)
	f.Sample = 1
	i := f.order[0]
	if slices.Contains(f.drawn(1), i) {
		t.Fatal("the second round draws the same task; choose another seed")
	}
	right := f.returned[i]
	for round := range 2 {
		f.returned[i] = printing(fmt.Sprint("lie in round ", round))
		if x := f.sampleInFull(); len(x.Wrong) != 1 || x.Wrong[0].Index != i {
			t.Fatalf("round %d found %+v, want task %d", round, x.Wrong, i)
		}
	}
	f.returned[i] = right
	if x, want := f.sampleInFull(), len(f.drawn(2)); len(x.Wrong) != 0 || x.Sample != uint64(want) {
		t.Errorf("%d tasks count, and the mismatches are %+v; want only the %d drawn tasks", x.Sample, x.Wrong, want)
	}
}

func TestMissingResultsMeetNoDraw(t *testing.T) {
	f := newFixture(t, 8)
	f.returned = f.returned[:7]
	if x, err := f.sample(t.Context(), &budget{}, 0); !errors.Is(err, errIncomplete) || !x.Root.IsZero() {
		t.Errorf("got the root %s and %v, want errIncomplete", x.Root, err)
	}
}

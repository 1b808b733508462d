package referee

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/local"
	"github.com/sheafgrid/sheaf/task"
)

func TestMain(m *testing.M) {
	local.Init()
	m.Run()
}

// lie is a result that no task has.
var lie = own{Outcome: protocol.Outcome{Output: task.Digest{1}}}

// fixture is a finished job of eight tasks, which run in the real sandbox. The default sample draws all of them.
type fixture struct {
	*sampler
	t        *testing.T
	returned []own    // by the volunteers; right until a test changes them
	order    []uint64 // the first round's draw
}

func newFixture(t *testing.T) *fixture {
	t.Helper()
	dir := t.TempDir()
	for _, name := range []string{"XDG_CACHE_HOME", "XDG_DATA_HOME", "HOME"} {
		t.Setenv(name, dir)
	}
	f := &fixture{t: t}
	program, err := filepath.Abs("../../cmd/sheaf/testdata/add.wasm")
	f.check(err)
	text := fmt.Appendf(nil, `{project: sums, program: %q, args: ["{x}"], split: {grid: {x: 1..8}}}`, program)
	f.check(os.WriteFile(filepath.Join(dir, "job.yaml"), text, 0o600))
	file, err := publisher.Load(dir)
	f.check(err)
	plan, err := file.Plan(t.Context())
	f.check(err)

	r := New(nil, Config{Cores: 1})
	r.Offer(plan.Blobs)
	f.sampler = &sampler{job: r.newJob(task.JobID{1}, &plan.Spec, f.listResults)}
	f.record.Seed = task.Digest{1}
	f.unlock, err = r.lockRecord(t.Context(), f.id)
	f.check(err)
	t.Cleanup(f.close)
	for i := range plan.Spec.Count(0) {
		right, err := f.compute(t.Context(), 0, i, nil)
		f.check(err)
		f.returned = append(f.returned, right)
	}
	f.order = f.draw(0)
	return f
}

func (f *fixture) check(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

func (f *fixture) listResults(_ context.Context, _ uint8, _ bool, fn func(uint64, result)) error {
	for i, r := range f.returned {
		fn(uint64(i), r.result())
	}
	return nil
}

// sampleInFull draws a sample without a time limit.
func (f *fixture) sampleInFull() levelRecord {
	f.t.Helper()
	x, err := f.sample(f.t.Context(), f.t.Context())
	f.check(err)
	return x
}

// sampleOutOfTime draws a sample whose time runs out when only the tasks at some places of the draw have finished.
func (f *fixture) sampleOutOfTime(finished ...int) levelRecord {
	f.t.Helper()
	for _, place := range finished {
		_, err := f.own(f.t.Context(), f.order[place])
		f.check(err)
	}
	x, err := f.timedSample(f.t.Context(), &budget{spent: leastBudget}, 0)
	f.check(err)
	return x
}

// Otherwise liars could hide in long tasks.
func TestOnlyTasksBeforeTheFirstUnfinishedOneCount(t *testing.T) {
	f := newFixture(t)
	if x := f.sampleOutOfTime(0, 1, 3, 4); x.Sample != 2 || x.Wanted != 8 || x.Why != errOutOfTime.Error() {
		t.Errorf("%d of %d tasks count (%q), want 2 of 8", x.Sample, x.Wanted, x.Why)
	}
	if x := f.sampleInFull(); x.Sample != 2 {
		t.Errorf("the next command counts %d tasks, instead of reusing the stored sample", x.Sample)
	}
	f.Sample = 6
	if x := f.sampleOutOfTime(); x.Sample != 6 || x.Round != 0 || x.Why != "" {
		t.Errorf("an explicit size gave %d tasks in round %d (%q), want 6 of the same draw", x.Sample, x.Round, x.Why)
	}
}

func TestAMismatchAfterAnUnfinishedTaskStands(t *testing.T) {
	f := newFixture(t)
	i := f.order[5]
	right := f.returned[i]
	f.returned[i] = lie
	x := f.sampleOutOfTime(0, 5)
	want := protocol.Ruling{Index: i, Outcome: right.Outcome, Work: right.Work}
	if x.Sample != 0 || len(x.Wrong) != 1 || x.Wrong[0].Ruling != want {
		t.Errorf("%d tasks count, and the mismatches are %+v; want only the ruling %+v", x.Sample, x.Wrong, want)
	}
}

func TestAFailedTaskThatSucceedsHereIsAMismatch(t *testing.T) {
	f := newFixture(t)
	f.returned[3] = own{Outcome: protocol.Outcome{Exit: task.ExitFailed}}
	if x := f.sampleInFull(); x.Sample != 0 || len(x.Wrong) != 1 || x.Wrong[0].Index != 3 || !x.Wrong[0].Failed {
		t.Errorf("%d tasks count, and the mismatches are %+v", x.Sample, x.Wrong)
	}
}

// One task that this machine cannot reproduce casts doubt on the other mismatches too.
func TestAnUnstableProgramConvictsNobody(t *testing.T) {
	f := newFixture(t)
	f.record.level(0).Own[f.order[0]] = lie // as if an earlier run had given another result
	f.returned[f.order[1]] = lie
	if x := f.sampleInFull(); x.Sample != 0 || len(x.Wrong) != 0 || x.Why != errUnstable.Error() {
		t.Errorf("%d tasks count (%q), and the mismatches are %+v", x.Sample, x.Why, x.Wrong)
	}
}

func TestARestartGivesLiarsNoSecondChance(t *testing.T) {
	f := newFixture(t)
	f.Sample = 2
	ctx, kill := context.WithCancel(t.Context())
	defer kill()
	f.Progress = func(uint64, uint64) { kill() }
	if _, err := f.sample(ctx, ctx); !errors.Is(err, context.Canceled) {
		t.Fatalf("the sample was not interrupted: %v", err)
	}

	f.record = loadRecord(f.id)
	_, drawn, err := f.fix(t.Context())
	f.check(err)
	if !slices.Equal(drawn, f.order[:2]) {
		t.Errorf("the same results meet the tasks %v, want %v again", drawn, f.order[:2])
	}

	// The first draw has met results, so it may no longer be secret.
	f.record, f.returned[f.order[7]] = loadRecord(f.id), lie
	_, drawn, err = f.fix(t.Context())
	f.check(err)
	if round := f.state(0).Round; round != 1 || len(drawn) <= 2 {
		t.Errorf("other results meet %d tasks in round %d, want a larger sample in round 1", len(drawn), round)
	}
}

func TestAWrongTaskIsCheckedAgainWhetherOrNotItIsDrawn(t *testing.T) {
	f := newFixture(t)
	f.Sample = 1
	i := f.order[0]
	if slices.Contains(f.draw(1), i) {
		t.Fatal("the second round draws the same task; choose another seed")
	}
	right := f.returned[i]
	for round := range 2 {
		f.returned[i].Output = task.Digest{1, byte(round)}
		if x := f.sampleInFull(); len(x.Wrong) != 1 || x.Wrong[0].Index != i {
			t.Fatalf("round %d found %+v, want task %d", round, x.Wrong, i)
		}
	}
	f.returned[i] = right
	if x, want := f.sampleInFull(), len(f.draw(2)); len(x.Wrong) != 0 || x.Sample != uint64(want) {
		t.Errorf("%d tasks count, and the mismatches are %+v; want only the %d drawn tasks", x.Sample, x.Wrong, want)
	}
}

func TestMissingResultsMeetNoDraw(t *testing.T) {
	f := newFixture(t)
	f.returned = f.returned[:7]
	if x, err := f.sample(t.Context(), t.Context()); !errors.Is(err, errIncomplete) || !x.Root.IsZero() {
		t.Errorf("got the root %s and %v, want errIncomplete", x.Root, err)
	}
}

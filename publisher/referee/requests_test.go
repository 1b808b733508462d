package referee

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/local"
	"github.com/sheafgrid/sheaf/publisher/table"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/validation"
)

// These tests run no model. deploy/llama/testdata/test_liar.py does, on a cluster.

const (
	goodAnswer = `{"custom_id":"a","error":null}` + "\n"
	refusal    = `{"custom_id":"b","error":{"message":"no"}}` + "\n"
)

// requestSampler returns the sampler of a job on tensors, for a machine with four cores.
func requestSampler(tasks, perTask uint64) *sampler {
	spec := &task.JobSpec{Limits: task.Limits{Tensors: 1 << 20}}
	spec.Split.Lines.PerTask = uint32(perTask)
	s := &sampler{job: New(nil, Config{Cores: 4}).newJob(task.JobID{}, spec, nil), claimed: map[uint64]result{}}
	s.record.Seed = task.Digest{1}
	s.units.name = unitRequest
	s.units.add(0, tasks, perTask)
	return s
}

// answering returns a result with some answers and counts.
func answering(text string, answered, refused int) result {
	counts := fmt.Sprintf(`{"answered": %d, "refused": %d}`+"\n", answered, refused)
	files := slices.Concat(printing(text).Files, printing(counts).Files)
	files[0].Name = protocol.AnswersOutput
	return resultWith(files, []byte(text), []byte(counts))
}

func TestAMalformedResultHasNoAnswers(t *testing.T) {
	s, right := requestSampler(1, 2), answering(goodAnswer+refusal, 1, 1)
	if lines, err := s.answerLines(t.Context(), right, 2); len(lines) != 2 || err != nil {
		t.Fatalf("the right result has the answers %q, and the error %v", lines, err)
	}
	silent := right
	silent.Files = right.Files[:1]
	for name, r := range map[string]result{
		"no file":          printing("{}"),
		"no counts":        silent,
		"a hidden refusal": answering(goodAnswer+refusal, 2, 0),
		"too few":          answering(goodAnswer, 1, 1),
		"too many":         answering(goodAnswer+refusal+refusal, 1, 1),
		"text at the end":  answering(goodAnswer+refusal+"x", 1, 1),
	} {
		if lines, err := s.answerLines(t.Context(), r, 2); lines != nil || err != nil {
			t.Errorf("%s: got the answers %q, and the error %v", name, lines, err)
		}
	}
}

func TestEachRequestGetsOneBoundedDraft(t *testing.T) {
	c := &comparison{sampler: requestSampler(3, 2)}
	c.claimed[0] = answering(goodAnswer+refusal, 1, 1)
	c.claimed[1] = answering(strings.Repeat(" ", maxDraft)+goodAnswer+goodAnswer, 2, 0)
	c.claimed[2] = answering(goodAnswer, 1, 0)
	piece := []place{{0, 1}, {1, 0}, {1, 1}, {2, 0}}
	for _, p := range piece {
		c.drafts.Store(p, noDraft)
	}
	if got, want := string(c.draftsFor(t.Context(), piece)), refusal+noDraft+goodAnswer+noDraft; got != want {
		t.Errorf("got the drafts %.200q, want %q", got, want)
	}
	for p := range c.drafts.Range {
		t.Errorf("the draft for %v is still in memory", p)
	}
}

func TestPiecesSuitTheTasksAndTheCores(t *testing.T) {
	for _, c := range []struct {
		tasks, perTask uint64
		size           int
	}{{100, 1400, 21}, {2, 50_000, 750}, {1000, 30, 16}, {1000, 4, 4}, {1, 100, 5}} {
		s := requestSampler(c.tasks, c.perTask)
		floor, _ := s.draw(0)
		if pieces := s.pieces(floor); len(pieces[0]) != c.size || s.count(pieces...) != uint64(len(floor)) {
			t.Errorf("%+v: %d requests became %d pieces, the first with %d", c, len(floor), len(pieces), len(pieces[0]))
		}
	}
}

func TestOnlyAsManyModelsRunAsFitIntoMemory(t *testing.T) {
	room := local.Memory()
	for tensors, want := range map[uint64]int{room / 8: 4, room / 2: 2, 2 * room: 1} {
		s := requestSampler(1, 1)
		s.spec.Limits.Tensors = tensors
		if got := s.parallel(); got != want && room > 0 {
			t.Errorf("%d models of %d bytes run in %d, want %d", got, tensors, room, want)
		}
	}
}

func TestTheFloorOfAModelsSampleCertifies(t *testing.T) {
	for _, requests := range []uint64{1, 20, 21, 100, 633, 700, 1_000_000} {
		for round := range validation.LastRound + 1 {
			floor, _ := requestSampler(1, requests).size(round)
			if wrong := round.WrongAtMost(requests, floor); 100*wrong > protocol.CertifiedPercent*requests {
				t.Errorf("round %d: after %d of %d requests, %d can be wrong", round, floor, requests, wrong)
			}
		}
	}
}

func TestTargetsAreSingleRequestsThatHaveAnswers(t *testing.T) {
	s := requestSampler(3, 1000)
	s.claimed[1] = result{Outcome: protocol.Outcome{Exit: 1}}
	voted := wholeTasks([]uint64{0, 1, 2})
	s.narrow(t.Context(), voted)
	if got := s.choose(voted, nil, 10); s.count(got) != 2 || got[0].task != 0 || got[1].task != 2 {
		t.Errorf("the targets are %v, want a request of task 0 and one of task 2", got)
	}
}

// answeredSampler returns the sampler of 100 tasks of 100 requests, the first of which have some results. The others are
// right, and this machine knows every answer already.
func answeredSampler(first ...result) *sampler {
	const tasks, perTask = 100, 100
	s := requestSampler(tasks, perTask)
	s.spec.Split.Kind, s.spec.Split.Lines.Tasks = task.SplitLines, tasks
	returned := append(first, slices.Repeat([]result{answering(strings.Repeat(goodAnswer, perTask), perTask, 0)}, tasks-len(first))...)
	s.results = func(_ context.Context, _ uint8, _ bool, fn func(uint64, result)) error {
		for i, r := range returned {
			fn(uint64(i), r)
		}
		return nil
	}
	for unit := range s.units.count {
		s.record.level(0).Parts[s.units.at(unit).String()] = task.Sum([]byte(goodAnswer))
	}
	return s
}

func TestTheBoundCoversRequestsWhoseTasksMayHaveFailedFalsely(t *testing.T) {
	for _, c := range []struct {
		exit       task.Exit
		tasks      int
		superseded bool
		least      uint64
		state      string
	}{
		{0, 0, false, 105, protocol.SampleCertified},
		{1, 2, false, 305, protocol.SampleCertified},
		{1, 50, false, 5105, protocol.SampleSpotChecked},
		{1, 50, true, 5105, protocol.SampleSpotChecked},
		{task.ExitFailed, 50, false, 5105, protocol.SampleSpotChecked},
		{task.ExitFailed, 50, true, 105, protocol.SampleCertified},
		{task.ExitFailed, 100, false, 10_000, protocol.SampleSpotChecked},
	} {
		failed := printing("")
		failed.Exit = c.exit
		s := answeredSampler(slices.Repeat([]result{failed}, c.tasks)...)
		s.superseded = c.superseded
		x, err := s.sample(t.Context(), &budget{}, 0)
		var f Finding
		f.add(0, x)
		if err != nil || f.State != c.state || f.WrongAtMost < c.least || c.tasks == 0 && f.Sample != 300 {
			t.Errorf("%+v: the job is %s; %v", c, f.Statement, err)
		}
	}
}

func TestASuspectMeetsEveryAnswerThatIsKnown(t *testing.T) {
	s := requestSampler(3, 1000)
	want := []place{{1, 7}, {1, 900}}
	for _, p := range append(want, place{2, 5}) {
		s.record.level(0).Parts[p.String()] = task.Digest{1}
	}
	if got := s.knownRequests([]uint64{0, 1}); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestTheForecastSaysWhatASampleCanMiss(t *testing.T) {
	p := &publisher.Plan{Requests: 1000, Spec: *requestSampler(10, 100).spec}
	p.Spec.Split = task.Split{Kind: task.SplitLines, Lines: task.Lines{Path: table.RequestsPath, Tasks: 10}}
	p.Spec.Inputs = []task.Input{{Path: "model.gguf"}}
	p.Spec.Part, p.Spec.Forecast.Work = 100, 1
	var said string
	New(nil, Config{Say: func(format string, args ...any) { said = fmt.Sprintf(format, args...) }}).Forecast(t.Context(), p)
	if !strings.Contains(said, "30 requests") || !strings.Contains(said, "can miss 100 wrong requests") {
		t.Errorf("got %q", said)
	}
}

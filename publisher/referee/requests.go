package referee

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"
	"sort"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher/account"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/validation"
)

// A task that takes a graphics card minutes can take this machine days. On tensors, no answer depends on its neighbours,
// so one wrong answer rejects a result, and volunteers compute the task again.

// The runtime checks a claimed answer, or draft, in one pass. A wrong draft changes only the time that this takes.
const (
	draftsPath = "sheaf-claimed-answers.txt"
	maxDraft   = 256 << 10
	noDraft    = "{}\n"
)

// byRequest reports whether single requests decide.
func (s *sampler) byRequest() bool { return s.units.name == unitRequest && s.spec.Limits.Tensors > 0 }

// unanswered reports whether a request's task has failed. Only the whole task could disprove that.
func (s *sampler) unanswered(p place) bool { return s.byRequest() && s.claimed[p.task].Exit != 0 }

// discounted returns the size of a sample whose bound also covers the unanswered requests, since a liar may have made
// their tasks fail. The cluster derives its statement from that size alone.
func (s *sampler) discounted(round validation.Round, sample int) uint64 {
	n := s.units.count
	wrong := min(n, round.WrongAtMost(n, uint64(sample))+s.inFailedTasks)
	return uint64(sort.Search(sample, func(k int) bool { return round.WrongAtMost(n, uint64(k+1)) < wrong }))
}

// answerLines returns a result's answers. It returns none unless there are so many, and, where they decide, unless the
// task has counted them as llama.wasm does.
func (s *sampler) answerLines(ctx context.Context, r result, requests int) ([][]byte, error) {
	k := r.Files.Index(protocol.AnswersOutput)
	if k < 0 || r.Exit != 0 {
		return nil, nil
	}
	text, err := r.read(ctx, k)
	if err != nil || bytes.Count(text, []byte("\n")) != requests || !bytes.HasSuffix(text, []byte("\n")) {
		return nil, err
	}
	answered := bytes.Count(text, []byte(`"error":null}`+"\n"))
	counts := fmt.Appendf(nil, `{"answered": %d, "refused": %d}`+"\n", answered, requests-answered)
	if k := r.Files.Index(task.OutputStdout); s.byRequest() && (k < 0 || r.Files[k].Digest != task.Sum(counts)) {
		return nil, nil
	}
	return slices.Collect(bytes.Lines(text)), nil
}

// repeatRequest returns the digest of a request's answer. It computes that alone and behind another request, because
// a user's own runtime may break the rule about neighbours.
func (s *sampler) repeatRequest(ctx context.Context, p place) (answer task.Digest, _ error) {
	behind := []place{{p.task, 0}, p}
	if s.units.size(place{p.task, whole}) == 1 { // the job's limits may not cover two
		behind = behind[1:]
	}
	for k, parts := range [][]place{{p}, behind} {
		got, err := s.computeParts(ctx, parts, nil)
		if got == nil {
			return answer, cmp.Or(err, errTooSlow)
		}
		if k > 0 && got[len(got)-1] != answer {
			return answer, errUnstable
		}
		answer = got[len(got)-1]
	}
	return answer, nil
}

// confirmRequest returns nil if the cluster's answer to a request is wrong or missing.
func (s *sampler) confirmRequest(ctx context.Context, p place) error {
	claimed, err := s.answers(ctx, s.claimed[p.task], s.partsOf(p.task), nil)
	if err != nil {
		return err
	}
	answer, err := s.repeatRequest(ctx, p)
	if err == nil && claimed != nil && claimed[p.part] == answer {
		return errUnstable
	}
	return err
}

// rivals returns a task's results if they answer one of its requests differently, and the first such request.
func (s *sampler) rivals(ctx context.Context, i uint64) ([]protocol.Rival, place) {
	if s.account != nil {
		r, err := account.Get[protocol.Rivals](ctx, s.account, protocol.RivalsPath(s.id, i)+"?accepted=1")
		if err == nil && uint64(r.Request) < s.units.size(place{i, whole}) {
			return r.Results, place{i, int(r.Request)}
		}
	}
	return nil, place{}
}

// rejections rules on the first request on which a task's results differ. If there is none, votes must decide.
func (s *sampler) rejections(ctx context.Context, i uint64) (rulings []protocol.Ruling, _ error) {
	rivals, p := s.rivals(ctx, i)
	if rivals == nil {
		return nil, nil
	}
	answer, err := s.repeatRequest(ctx, p)
	for _, r := range rivals {
		if err == nil && r.Answer != answer {
			rulings = append(rulings, protocol.Ruling{Index: i, Outcome: r.Outcome, Rejects: true})
		}
	}
	return rulings, err
}

// narrow replaces whole tasks by the request on which their results differ, or else by a secret one.
func (s *sampler) narrow(ctx context.Context, tasks []place) {
	secret := s.random(s.state(s.level).Round, "requests")
	for k, p := range tasks {
		if !s.byRequest() || s.units.size(p) == 0 {
			continue
		}
		tasks[k].part = secret.IntN(int(s.units.size(p)))
		if k < protocol.MaxRulings {
			if rivals, differing := s.rivals(ctx, p.task); rivals != nil {
				tasks[k] = differing
			}
		}
	}
}

// knownRequests returns the requests of some tasks whose answers this machine has.
func (s *sampler) knownRequests(tasks []uint64) (places []place) {
	for _, i := range tasks {
		for _, p := range s.partsOf(i) {
			if s.byRequest() && s.known(p) {
				places = append(places, p)
			}
		}
	}
	return places
}

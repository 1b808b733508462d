package table

import (
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/task"
)

// RequestsPath is where a task finds its requests for a language model, so that the results do not depend on the file's name.
const RequestsPath = "requests.jsonl"

// CheckedByRequest reports whether a job's sample is drawn from its requests. Programs that read results need whole tasks.
func CheckedByRequest(s *task.JobSpec) bool {
	return AnswersRequests(s) && s.Reduce == nil && s.Prove == nil && s.Compare == nil
}

// AnswersRequests reports whether a job's tasks answer a file of requests with a model.
func AnswersRequests(s *task.JobSpec) bool {
	isModel := func(in task.Input) bool { return strings.HasSuffix(in.Path, ".gguf") }
	return s.Split.Kind == task.SplitLines && s.Split.Lines.Path == RequestsPath && len(s.Args) == 0 && slices.ContainsFunc(s.Inputs, isModel)
}

// AnswersRequests reports whether the table is that of such a job.
func (t Table) AnswersRequests() bool {
	return len(t.Rows) > 0 && t.Rows[0].Spec != nil && AnswersRequests(t.Rows[0].Spec)
}

// Labels reports whether the job's requests come from the rows of a file, which stays with the publisher. The job's
// Columns are then the fields of the answers, and its Seed is the file's fingerprint.
func (t Table) Labels() bool {
	return t.AnswersRequests() && len(t.Rows[0].Spec.Columns) > 0 && t.Rows[0].Spec.Seed != 0
}

package serve

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"io"
	"maps"
	"net/http"
	"slices"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/task"
)

// answer is a line of a job's output.
type answer struct {
	CustomID string `json:"custom_id"`
	Response struct {
		Status int             `json:"status_code"`
		Body   json.RawMessage `json:"body"`
	} `json:"response"`
}

// eachAnswer calls fn once for each request, and makes up an error for those that no task has answered.
func (j *job) eachAnswer(ctx context.Context, fn func(a answer, line []byte)) error {
	left := maps.Clone(j.lines)
	for _, t := range j.results.Result().Outputs {
		for _, f := range t.Outputs {
			if f.Name != protocol.AnswersOutput {
				continue
			}
			text, err := readAll(ctx, j.results.Blob(task.Input{Path: f.Name, Blob: f.Digest, Size: f.Size}))
			if err != nil {
				return err
			}
			takeAnswers(text, t.Index, uint64(j.results.Spec.Split.Lines.PerTask), left, fn)
		}
	}
	why := &problem{Code: "task_failed", Message: cmp.Or(j.results.Failure, "the task gave no answer")}
	if j.cancelled {
		why = &problem{Code: "batch_cancelled", Message: "the batch was cancelled first"}
	}
	for _, id := range slices.Sorted(maps.Keys(left)) {
		line, _ := json.Marshal(fields{"id": "batch_req_" + id, "custom_id": id, "response": nil, "error": why}) // it has only text
		fn(answer{CustomID: id}, append(line, '\n'))
	}
	return nil
}

func readAll(ctx context.Context, b publisher.Blob) ([]byte, error) {
	from, err := b.Open(ctx)
	if err != nil {
		return nil, err
	}
	defer from.Close()
	return io.ReadAll(from)
}

// takeAnswers reads the output of task i, which may answer only its own requests, and removes those from left.
func takeAnswers(text []byte, i, perTask uint64, left map[string]uint64, fn func(answer, []byte)) {
	for line := range bytes.Lines(text) {
		var a answer
		if json.Unmarshal(line, &a) != nil || !bytes.HasSuffix(line, []byte("\n")) {
			continue
		}
		isOwn := left[a.CustomID] > 0 && (left[a.CustomID]-1)/perTask == i
		if isOwn && (a.Response.Status == http.StatusOK || a.Response.Status == http.StatusBadRequest) {
			delete(left, a.CustomID)
			fn(a, line)
		}
	}
}

package serve

import (
	"encoding/json"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"
)

const (
	maxBatches   = 1000 // that have not ended
	statementKey = "sheaf_statement"
)

// The statuses of a batch that has not ended.
const (
	validating = "validating"
	inProgress = "in_progress"
	cancelling = "cancelling"
)

// order is what the creator of a batch chooses.
type order struct {
	InputFileID      string            `json:"input_file_id"`
	Endpoint         string            `json:"endpoint"`
	CompletionWindow string            `json:"completion_window"`
	Metadata         map[string]string `json:"metadata"`
}

type batch struct {
	header
	order
	outcome
	Status       string `json:"status"`
	InProgressAt int64  `json:"in_progress_at,omitempty"`
	CancellingAt int64  `json:"cancelling_at,omitempty"`
	CancelledAt  int64  `json:"cancelled_at,omitempty"`
	CompletedAt  int64  `json:"completed_at,omitempty"`
	FailedAt     int64  `json:"failed_at,omitempty"`
}

// outcome is what running a batch finds out.
type outcome struct {
	Model        string `json:"model,omitempty"`
	OutputFileID string `json:"output_file_id,omitempty"`
	ErrorFileID  string `json:"error_file_id,omitempty"`
	Errors       fields `json:"errors,omitempty"`
	Counts       struct {
		Total     int `json:"total"`
		Completed int `json:"completed"`
		Failed    int `json:"failed"`
	} `json:"request_counts"`
}

func (b batch) active() bool {
	return b.Status == validating || b.Status == inProgress || b.Status == cancelling
}

func (s *server) createBatch(_ http.ResponseWriter, r *http.Request) (any, error) {
	text, err := io.ReadAll(r.Body)
	if err != nil {
		return nil, err
	}
	b := batch{header: newHeader("batch", "batch_"), Status: validating}
	if err := json.Unmarshal(text, &b.order); err != nil {
		return nil, invalid("the body is not a valid batch: %v", err)
	}
	delete(b.Metadata, statementKey) // a retry may copy an earlier batch's metadata
	s.inputs.Lock()
	defer s.inputs.Unlock()
	_, err = s.files.get(b.InputFileID)
	switch {
	case err != nil:
		return nil, err
	case !slices.Contains(endpoints, b.Endpoint):
		return nil, invalid("endpoint must be %s", strings.Join(endpoints, " or "))
	case len(s.batches.matching(batch.active)) >= maxBatches:
		return nil, refuse(http.StatusTooManyRequests, "rate_limit_exceeded", "%d batches have not ended; wait, or cancel some", maxBatches)
	}
	return s.batches.put(b.ID, func(stored *batch) { *stored = b })
}

func (s *server) listBatches(_ http.ResponseWriter, r *http.Request) (any, error) {
	return s.batches.page(r, 20, 100, func(batch) bool { return true })
}

func (s *server) cancelBatch(_ http.ResponseWriter, r *http.Request) (any, error) {
	b, err := s.batches.get(r.PathValue("id"))
	if err != nil {
		return nil, err
	}
	b, err = s.batches.put(b.ID, func(b *batch) {
		if b.active() && b.Status != cancelling {
			b.Status = cancelling
			b.CancellingAt = time.Now().Unix()
		}
	})
	if b.CancellingAt == 0 {
		return nil, invalid("the batch has the status %s, so it cannot be cancelled", b.Status)
	}
	return b, err
}

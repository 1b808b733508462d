package serve

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/publisher"
)

const (
	maxRequests = 1_000_000
	maxLine     = 16 << 20 // bytes

	tick       = 200 * time.Millisecond // between looks at the batches
	retryAfter = 10 * time.Second
)

// runBatches runs the batches that have not ended, oldest first. A batch starts again if its run could not end it.
func (s *server) runBatches(ctx context.Context) {
	var runs sync.WaitGroup
	defer runs.Wait()
	cancels, ended := map[string]context.CancelFunc{}, make(chan string, maxBatches)
	for pace.Sleep(ctx, tick) {
		for len(ended) > 0 {
			id := <-ended
			cancels[id]()
			delete(cancels, id)
		}
		for _, b := range s.batches.matching(batch.active) {
			if cancels[b.ID] == nil && (len(cancels) < s.width || b.Status == cancelling) {
				wanted, cancel := context.WithCancel(ctx)
				cancels[b.ID] = cancel
				runs.Go(func() {
					if err := s.runBatch(ctx, wanted, b); err != nil && ctx.Err() == nil {
						s.a.Warn("%s will be tried again: %v", b.ID, err)
						pace.Sleep(ctx, retryAfter)
					}
					ended <- b.ID
				})
			}
			if b.Status == cancelling {
				cancels[b.ID]()
			}
		}
	}
}

// runBatch returns nil once the batch's end is stored.
func (s *server) runBatch(ctx, wanted context.Context, b batch) error {
	j := &job{name: b.ID, model: b.Model, requests: s.content(b.InputFileID), dir: filepath.Join(s.work, b.ID), session: s.forBatches}
	defer os.RemoveAll(j.dir)
	o, err := s.answerBatch(ctx, wanted, b, j)
	if ctx.Err() != nil || publisher.CodeOf(err) == publisher.CodeUnavailable {
		return cmp.Or(ctx.Err(), err)
	}
	if err != nil && !errors.Is(err, context.Canceled) {
		o.Errors = fields{"object": "list", "data": []*problem{problemOf(err)}}
	}
	_, unsaved := s.batches.put(b.ID, func(b *batch) {
		b.outcome = o
		if j.statement != "" {
			metadata := map[string]string{} // readers share the old map
			maps.Copy(metadata, b.Metadata)
			metadata[statementKey] = j.statement
			b.Metadata = metadata
		}
		switch now := time.Now().Unix(); {
		case b.Status == cancelling || j.cancelled:
			b.Status, b.CancelledAt = "cancelled", now
		case err != nil:
			b.Status, b.FailedAt = "failed", now
		default:
			b.Status, b.CompletedAt = "completed", now
		}
	})
	return unsaved
}

func (s *server) answerBatch(ctx, wanted context.Context, b batch, j *job) (o outcome, _ error) {
	input, err := os.Open(j.requests)
	if err != nil {
		return o, err
	}
	defer input.Close()
	if err := s.validate(input, b.Endpoint, j); err != nil {
		return o, err
	}
	o.Model, o.Counts.Total = j.model, len(j.lines)
	_, err = s.batches.put(b.ID, func(b *batch) {
		b.outcome = o
		if b.Status == validating {
			b.Status = inProgress
			b.InProgressAt = time.Now().Unix()
		}
	})
	if err == nil {
		err = s.run(ctx, wanted, j)
	}
	if err == nil {
		o.OutputFileID, o.Counts.Completed, err = s.saveAnswers(ctx, j, "_output.jsonl", true)
	}
	if err == nil {
		o.ErrorFileID, o.Counts.Failed, err = s.saveAnswers(ctx, j, "_error.jsonl", false)
	}
	return o, err
}

// validate reads a batch's requests, and sets the job's model and lines. Mistakes in a body only fail that request.
func (s *server) validate(input io.Reader, endpoint string, j *job) error {
	j.lines = map[string]uint64{}
	lines := bufio.NewScanner(input)
	lines.Buffer(nil, maxLine)
	n := 1
	for ; lines.Scan(); n++ {
		line := bytes.Trim(lines.Bytes(), " \t\r\ufeff")
		if len(line) == 0 {
			continue
		}
		if err := s.validateLine(line, n, endpoint, j); err != nil {
			p := problemOf(err)
			p.Line = n
			return p
		}
	}
	if errors.Is(lines.Err(), bufio.ErrTooLong) {
		return invalid("line %d has over %d MiB; shorten it", n, maxLine>>20)
	}
	if lines.Err() == nil && len(j.lines) == 0 {
		return invalid("the file has no requests")
	}
	return lines.Err()
}

func (s *server) validateLine(line []byte, n int, endpoint string, j *job) error {
	var r struct {
		CustomID string `json:"custom_id"`
		URL      string
		Body     struct{ Model string }
	}
	if json.Unmarshal(line, &r) != nil || r.CustomID == "" {
		return invalid("each request must be a JSON object on one line, with a custom_id and a body")
	}
	if j.model == "" { // a batch that has begun keeps its model, even if that is no longer offered
		model, err := s.model(r.Body.Model)
		if err != nil {
			return err
		}
		j.model = model
	}
	switch {
	case r.Body.Model != "" && r.Body.Model != j.model:
		return invalid("a batch can have only one model; divide the file")
	case r.URL != endpoint && r.URL != strings.TrimPrefix(endpoint, "/v1"):
		return invalid("url must be the batch's endpoint, %s", endpoint)
	case j.lines[r.CustomID] > 0:
		return invalid("line %d has the same custom_id; give each request its own", j.lines[r.CustomID])
	case len(j.lines) == maxRequests:
		return invalid("a batch can have %d requests; divide the file", maxRequests)
	}
	j.lines[r.CustomID] = uint64(n)
	return nil
}

// saveAnswers stores the successful answers or the others as a file, if there are any.
func (s *server) saveAnswers(ctx context.Context, j *job, suffix string, successful bool) (id string, n int, _ error) {
	f, err := s.addFile(j.name+suffix, "batch_output", func(to io.Writer) error {
		lines := bufio.NewWriter(to)
		err := j.eachAnswer(ctx, func(a answer, line []byte) {
			if (a.Response.Status == http.StatusOK) == successful {
				n++
				_, _ = lines.Write(line) // Flush returns the error
			}
		})
		if err == nil && n == 0 {
			err = errNoLines
		}
		return cmp.Or(err, lines.Flush())
	})
	if err == errNoLines {
		return "", 0, nil
	}
	return f.ID, n, err
}

var errNoLines = errors.New("no lines")

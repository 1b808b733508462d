package serve

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/sheafgrid/sheaf/publisher"
)

const (
	waitingBytes = 256 << 20 // of all calls together
	leastBytes   = 64 << 10  // that a call counts for
	longestCall  = 24 * time.Hour

	gatherFor = 200 * time.Millisecond
	mostCalls = 1024 // in one job
)

// call is a request whose caller is waiting.
type call struct {
	id    string // also seeds the request, unless it has a seed
	line  []byte
	gone  <-chan struct{}
	reply chan reply // has room for one
}

type reply struct {
	answer
	statement string
	err       error
}

func (s *server) call(w http.ResponseWriter, r *http.Request) (any, error) {
	size := min(max(r.ContentLength, leastBytes), maxLine)
	if r.ContentLength < 0 {
		size = maxLine
	}
	if !s.room.TryAcquire(size) {
		return nil, refuse(http.StatusTooManyRequests, "rate_limit_exceeded", "too many calls are waiting; try again, or use a batch")
	}
	defer s.room.Release(size)
	ctx, cancel := context.WithTimeout(r.Context(), longestCall)
	defer cancel()
	c := call{id: rand.Text(), gone: ctx.Done(), reply: make(chan reply, 1)}
	model, err := s.readCall(r, &c)
	if err != nil {
		return nil, err
	}
	select {
	case s.queues[model] <- c:
	case <-c.gone:
	}
	select {
	case <-c.gone:
		return nil, ctx.Err()
	case got := <-c.reply:
		if got.err != nil {
			return nil, got.err
		}
		w.Header().Set("Sheaf-Statement", got.statement)
		w.WriteHeader(got.Response.Status)
		return got.Response.Body, nil
	}
}

// readCall sets the call's line.
func (s *server) readCall(r *http.Request, c *call) (model string, _ error) {
	text, err := io.ReadAll(r.Body)
	if err != nil {
		return "", err
	}
	var body struct {
		Model  string
		Stream bool
	}
	if err := json.Unmarshal(text, &body); err != nil {
		return "", invalid("the body is not a valid request: %v", err)
	}
	if body.Stream {
		return "", invalid("stream is not supported, because answers are checked before they are sent; set it to false")
	}
	text = bytes.ReplaceAll(text, []byte("\n"), []byte(" ")) // in valid JSON, no string has one
	c.line = fmt.Appendf(nil, `{"custom_id": %q, "url": %q, "body": %s}`+"\n", c.id, r.URL.Path, text)
	return s.model(body.Model)
}

// gather turns a model's calls into jobs. While all jobs are busy, more calls collect for the next one.
func (s *server) gather(ctx context.Context, model string) {
	turns := make(chan struct{}, s.width)
	var jobs sync.WaitGroup
	defer jobs.Wait()
	for ctx.Err() == nil {
		turns <- struct{}{} // the others end with ctx
		calls := collect(ctx, s.queues[model])
		jobs.Go(func() {
			s.answerCalls(ctx, model, calls)
			<-turns
		})
	}
}

func collect(ctx context.Context, queue <-chan call) (calls []call) {
	var enough <-chan time.Time
	for len(calls) < mostCalls {
		select {
		case c := <-queue:
			calls = append(calls, c)
			if enough == nil {
				enough = time.After(gatherFor)
			}
		case <-enough:
			return calls
		case <-ctx.Done():
			return nil
		}
	}
	return calls
}

// answerCalls runs a job for as long as any caller is waiting, and replies to all of them.
func (s *server) answerCalls(ctx context.Context, model string, calls []call) {
	if len(calls) == 0 {
		return
	}
	wanted, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		for _, c := range calls {
			<-c.gone
		}
		cancel()
	}()
	replies, err := s.runCalls(ctx, wanted, model, calls)
	// The planner refuses a file without a good request, and explains only the first.
	if _, why, found := strings.Cut(fmt.Sprint(err), noGoodRequest); found {
		calls[0].reply <- reply{err: invalid("%s", why)}
		s.answerCalls(ctx, model, calls[1:])
		return
	}
	if err != nil && wanted.Err() == nil {
		s.a.Warn("calls to %s have failed: %v", model, err)
	}
	for i, c := range calls {
		if err != nil {
			c.reply <- reply{err: err}
		} else {
			c.reply <- replies[i]
		}
	}
}

func (s *server) runCalls(ctx, wanted context.Context, model string, calls []call) ([]reply, error) {
	j := &job{name: "calls_" + calls[0].id, model: model, lines: map[string]uint64{}, session: s.forCalls}
	j.dir = filepath.Join(s.work, j.name)
	j.requests = j.dir + ".jsonl"
	defer os.RemoveAll(j.dir)
	defer os.Remove(j.requests)
	var text []byte
	for i, c := range calls {
		text = append(text, c.line...)
		j.lines[c.id] = uint64(i + 1)
	}
	if err := os.WriteFile(j.requests, text, 0o600); err != nil {
		return nil, err
	}
	err := s.run(ctx, wanted, j)
	if s.stream != nil && publisher.Verdict(s.stream.Statement(), false) != nil {
		err = errors.New("the sample has found wrong answers among earlier calls; restart sheaf serve, and repeat them")
	}
	if err != nil {
		return nil, err
	}
	replies := make([]reply, len(calls))
	return replies, j.eachAnswer(ctx, func(a answer, line []byte) {
		r := reply{answer: a, statement: j.statement}
		if a.Response.Body == nil {
			r.err = fmt.Errorf("job %s has not answered: %s", j.name, line)
		}
		replies[j.lines[a.CustomID]-1] = r
	})
}

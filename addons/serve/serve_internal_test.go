package serve

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"mime/multipart"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sheafgrid/sheaf/internal/terminal"
)

// These tests run no model. The script serve in cmd/sheaf does.

func openIn(dir string) (*server, error) {
	return open(&Command{Model: []string{"lab/a", "b"}, Data: dir}, &terminal.Terminal{Stderr: io.Discard})
}

func mustOpen(t testing.TB, dir string) *server {
	t.Helper()
	s, err := openIn(dir)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func (s *server) request(method, path string, body io.Reader) *http.Request {
	r := httptest.NewRequest(method, "http://127.0.0.1:7750/v1/"+path, body)
	r.Header.Set("Authorization", "Bearer "+s.key)
	return r
}

// expect returns the body of a response, which must have a status and contain a text.
func (s *server) expect(t *testing.T, r *http.Request, status int, text string) (body fields) {
	t.Helper()
	w := httptest.NewRecorder()
	s.handler().ServeHTTP(w, r)
	if w.Code != status || !strings.Contains(w.Body.String(), text) {
		t.Fatalf("%s %s: got %d %s, want %d with %q", r.Method, r.URL, w.Code, w.Body, status, text)
	}
	_ = json.Unmarshal(w.Body.Bytes(), &body) // a file's contents need not be JSON
	return body
}

func (s *server) get(path string) *http.Request { return s.request("GET", path, nil) }

func (s *server) post(path, body string) *http.Request {
	return s.request("POST", path, strings.NewReader(body))
}

func (s *server) form(purpose, content string) *http.Request {
	var body bytes.Buffer
	form := multipart.NewWriter(&body)
	_ = form.WriteField("purpose", purpose) // a buffer never fails
	part, _ := form.CreateFormFile("file", "a.jsonl")
	_, _ = io.WriteString(part, content)
	_ = form.Close()
	r := s.request("POST", "files", &body)
	r.Header.Set("Content-Type", form.FormDataContentType())
	return r
}

func (s *server) newBatch(t *testing.T, content string) (file, batch string) {
	t.Helper()
	file = s.expect(t, s.form("batch", content), 200, "a.jsonl")["id"].(string)
	order := fmt.Sprintf(`{"input_file_id": %q, "endpoint": "/v1/completions", "status": "completed"}`, file)
	return file, s.expect(t, s.post("batches", order), 200, validating)["id"].(string)
}

func TestOnlyProgramsWithTheKeyAreAdmitted(t *testing.T) {
	s := mustOpen(t, t.TempDir())
	for host, status := range map[string]int{"localhost:1": 200, "[::1]:1": 200, "127.0.0.1": 200, "": 403, "127.0.0.1.example:1": 403, "192.0.2.1:1": 403} {
		r := s.get("models/lab/a")
		r.Host = host
		s.expect(t, r, status, "")
	}
	for _, key := range []string{"", "Bearer ", s.key, "Bearer " + s.key + "x"} {
		r := s.get("files")
		r.Header.Set("Authorization", key)
		s.expect(t, r, 401, "invalid_api_key")
	}
	r := s.get("files")
	r.Header.Set("Origin", "http://127.0.0.1:7750")
	s.expect(t, r, 403, "web pages")
}

func TestBadRequestsAreRefusedByName(t *testing.T) {
	s := mustOpen(t, t.TempDir())
	file, _ := s.newBatch(t, "x")
	s.expect(t, s.post("chat/completions", `{"model": "b", "stream": true}`), 400, "stream is not supported")
	s.expect(t, s.post("completions", `{"model": "c"}`), 404, "use lab/a or b")
	s.expect(t, s.post("embeddings", `[`), 400, "not a valid request")
	s.expect(t, s.post("embeddings", strings.Repeat(" ", maxLine+1)), 413, "16")
	s.expect(t, s.post("responses", `{}`), 404, "/v1/responses is not supported")
	s.expect(t, s.post("files", `{}`), 400, "multipart")
	s.expect(t, s.form("vision", "x"), 400, "purpose")
	s.expect(t, s.post("batches", `{"input_file_id": "../key"}`), 404, "not_found")
	s.expect(t, s.post("batches", `{"input_file_id": "`+file+`"}`), 400, "endpoint must be")
	s.expect(t, s.get("batches?limit=101"), 400, "from 1 to 100")
	s.expect(t, s.request("DELETE", "files/"+file, nil), 400, "a batch is using")
	s.room.TryAcquire(waitingBytes)
	s.expect(t, s.post("completions", `{"model": "b"}`), 429, "too many calls")
}

func TestABatchCannotBringItsOwnStatement(t *testing.T) {
	s := mustOpen(t, t.TempDir())
	file, _ := s.newBatch(t, "x")
	order := fmt.Sprintf(`{"input_file_id": %q, "endpoint": "/v1/completions", "metadata": {"a": "b", "sheaf_statement": "checked"}}`, file)
	s.expect(t, s.post("batches", order), 200, `"metadata":{"a":"b"}`)
}

func TestPagesFollowADeletedFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := mustOpen(t, t.TempDir())
		var ids []string
		for range 3 {
			ids = append(ids, s.expect(t, s.form("batch", "x"), 200, `"bytes":1,`)["id"].(string))
			time.Sleep(time.Millisecond)
		}
		s.expect(t, s.get("files?limit=2"), 200, `"first_id":"`+ids[2]+`","has_more":true,"last_id":"`+ids[1])
		s.expect(t, s.request("DELETE", "files/"+ids[1], nil), 200, `"deleted":true`)
		s.expect(t, s.get("files/"+ids[1]+"/content"), 404, "")
		s.expect(t, s.get("files?after="+ids[1]), 200, `"first_id":"`+ids[0]+`","has_more":false`)
		s.expect(t, s.get("files?order=asc&after="+ids[1]), 200, `"first_id":"`+ids[2]+`","has_more":false`)
		s.expect(t, s.get("files?purpose=batch_output"), 200, `"data":[]`)
	})
}

func TestWhatWasAcknowledgedSurvivesARestart(t *testing.T) {
	dir := t.TempDir()
	before := mustOpen(t, dir)
	file, batch := before.newBatch(t, "contents")
	before.expect(t, before.post("batches/"+batch+"/cancel", ""), 200, cancelling)
	after := mustOpen(t, dir)
	after.expect(t, before.get("files/"+file+"/content"), 200, "contents")
	after.expect(t, before.get("batches/"+batch), 200, cancelling)

	for text, want := range map[string]string{`{"format": 2, "value": 1}`: "uses format 2", `{"format": 1`: "cannot be read"} {
		if err := os.WriteFile(after.batches.path(batch), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := openIn(dir); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %q", text, err, want)
		}
	}
}

const goodLine = `{"custom_id": "1", "url": "/v1/completions", "body": {"model": "b"}}` + "\n"

func TestABadFileFailsItsBatch(t *testing.T) {
	s := mustOpen(t, t.TempDir())
	for content, want := range map[string]string{
		"\n":                       "no requests",
		"[\n" + goodLine + "]":     "on one line",
		goodLine + "\n" + goodLine: `line 1 has the same custom_id; give each request its own","type":"invalid_request_error","code":"invalid_request","line":3`,
		goodLine + strings.Replace(goodLine, `"b"`, `"lab/a"`, 1): "only one model",
		strings.Replace(goodLine, `"b"`, `"c"`, 1):                "model_not_found",
		strings.Replace(goodLine, "completions", "embeddings", 1): "url must be",
		strings.Repeat("x", maxLine+1):                            "line 1 has over 16 MiB",
	} {
		_, id := s.newBatch(t, content)
		b, _ := s.batches.get(id)
		if err := s.runBatch(t.Context(), t.Context(), b); err != nil {
			t.Fatal(err)
		}
		s.expect(t, s.get("batches/"+id), 200, want)
		s.expect(t, s.post("batches/"+id+"/cancel", ""), 400, "the status failed")
	}
}

func TestConcurrentCallsShareAJob(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		queue := make(chan call)
		for range mostCalls + 3 {
			go func() { queue <- call{} }()
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		for _, want := range []int{mostCalls, 3, 0} {
			if got := len(collect(ctx, queue)); got != want {
				t.Errorf("got a job of %d calls, want %d", got, want)
			}
		}
	})
}

func answerLine(id string, status int) string {
	return fmt.Sprintf(`{"custom_id": %q, "response": {"status_code": %d, "body": {}}}`+"\n", id, status)
}

func takenFrom(text string) (ids []string) {
	left := map[string]uint64{"a": 1, "b": 2, "c": 3, "d": 4}
	takeAnswers([]byte(text), 1, 2, left, func(a answer, _ []byte) { ids = append(ids, a.CustomID) })
	return ids
}

func TestATaskAnswersOnlyItsOwnRequestsOnce(t *testing.T) {
	text := answerLine("b", 200) + answerLine("c", 400) + answerLine("c", 200) + answerLine("d", 302) + answerLine("e", 200) + "x\n"
	if got := takenFrom(text); !slices.Equal(got, []string{"c"}) {
		t.Errorf("got answers to %q, want only c", got)
	}
}

func FuzzAnswers(f *testing.F) {
	f.Add(answerLine("c", 200) + answerLine("a", 200))
	f.Fuzz(func(t *testing.T, text string) {
		if got := strings.Join(takenFrom(text), ""); !slices.Contains([]string{"", "c", "d", "cd", "dc"}, got) {
			t.Errorf("got answers to %q", got)
		}
	})
}

func FuzzRequests(f *testing.F) {
	s := mustOpen(f, f.TempDir())
	f.Add(goodLine)
	f.Add("{\n\"model\": \"b\"\n}")
	f.Fuzz(func(t *testing.T, text string) {
		var j job
		if s.validate(strings.NewReader(text), "/v1/completions", &j) == nil && (len(j.lines) == 0 || s.queues[j.model] == nil) {
			t.Errorf("accepted %d requests for %q", len(j.lines), j.model)
		}
		var c call
		if _, err := s.readCall(s.post("completions", text), &c); err == nil && (!json.Valid(c.line) || bytes.Count(c.line, []byte("\n")) != 1) {
			t.Errorf("the call became %q", c.line)
		}
	})
}

func FuzzRecord(f *testing.F) {
	f.Add([]byte(`{"format": 1, "value": {"id": "a"}}`))
	f.Fuzz(func(t *testing.T, text []byte) {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, "a.json"), text, 0o600); err != nil {
			t.Fatal(err)
		}
		var batches table[batch]
		if batches.open(dir) == nil && batches.items["a"].ID != "a" {
			t.Errorf("read %v", batches.items)
		}
	})
}

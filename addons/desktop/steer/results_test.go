package steer

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/addons/desktop/diary"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// TestResultsInWords: whatever became of a result, its owner hears it in a sentence that accuses
// nobody.
func TestResultsInWords(t *testing.T) {
	at := time.Date(2026, 12, 20, 12, 0, 0, 0, time.UTC)
	done := diary.Result{Began: at, Ended: at, Returned: at, Ack: protocol.AckAccepted}
	with := func(change func(r *diary.Result)) diary.Result { r := done; change(&r); return r }
	fate := func(state string, agreed int) diary.Result {
		return with(func(r *diary.Result) { r.Fate = &diary.Fate{State: state, Agreed: agreed} })
	}
	for _, c := range []struct {
		r           diary.Result
		state, text string
	}{
		{diary.Result{Began: at}, "begun", "started"},
		{diary.Result{Began: at, Ended: at, Failed: "its job was cancelled"}, "none", "its job was cancelled"},
		{diary.Result{Began: at, Ended: at}, "computed", "waiting to be returned"},
		{done, "returned", "when its group of tasks is complete"},
		{with(func(r *diary.Result) { r.Ack = protocol.AckGone }), "late", "too late: its job had ended or been cancelled"},
		{with(func(r *diary.Result) { r.Ack = protocol.AckUnneeded }), "not_needed", "decided without it"},
		{with(func(r *diary.Result) { r.Ack = protocol.AckRefused }), "refused", "not a valid result for that task"},
		{fate("valid", 0), "valid", "Nobody else computed"},
		{fate("valid", 1), "valid", "1 other volunteer got the same result"},
		{fate("valid", 3), "valid", "3 other volunteers got the same result"},
		{fate("wrong", 0), "differs", "Other volunteers got a different result"},
		{fate(jobCancelled, 0), "not_needed", "job was cancelled"},
		{fate("void", 0), "not_needed", "as a precaution"},
		{fate("reported", 0), "not_needed", "others had finished"},
	} {
		if state, text := told(&c.r); state != c.state || !strings.Contains(text, c.text) {
			t.Errorf("%+v: %s, %q; want %s, %q", c.r, state, text, c.state, c.text)
		}
	}
}

// A result of a cancelled job may be valid, so it keeps waiting until the cluster says that it has no verdict.
func TestCancelledJobsResultWaitsForAnAnswer(t *testing.T) {
	for name, c := range map[string]struct {
		code protocol.Code
		cut  bool
		want string
	}{
		"unreachable": {cut: true, want: "returned"},
		"fault":       {code: protocol.CodeInternal, want: "returned"},
		"no verdict":  {code: protocol.CodeOK, want: "not_needed"},
		"private job": {code: protocol.CodeNotAllowed, want: "not_needed"},
		"deleted job": {code: protocol.CodeNotFound, want: "not_needed"},
	} {
		inCommons(t, func(w *commons, home, _ *hub) {
			r := diary.Result{Attempt: 1, Project: "primes", Job: task.JobID{1}}
			home.cut = c.cut
			home.stubs = map[string]http.HandlerFunc{protocol.PathJobs + "/" + r.Job.String() + "/levels/0/attempts": func(out http.ResponseWriter, _ *http.Request) {
				out.WriteHeader(c.code.HTTPStatus())
				_ = json.NewEncoder(out).Encode(protocol.Refuse(c.code, "no attempts"))
			}}
			v := w.volunteer(home, 1)
			v.Diary.Note(r, func(r *diary.Result) {
				r.Ended = time.Now()
				r.Returned = r.Ended
				r.Ack = protocol.AckAccepted
			})
			v.Diary.NoteJob(r.Job, r.Project, func(j *diary.Job) { j.State = jobCancelled })
			if got := v.Credit(w.Context()).Results[0].State; got != c.want {
				w.Errorf("%s: got %s, want %s", name, got, c.want)
			}
		})
	}
}

func TestCreditHidesTheDiarysOwnFields(t *testing.T) {
	d := &diary.Diary{}
	d.Note(diary.Result{Attempt: 1, Failed: "no memory", Ack: protocol.AckGone, Fate: &diary.Fate{}}, func(*diary.Result) {})
	b, err := json.Marshal(History(d).Results)
	for _, key := range []string{`"attempt"`, `"ack"`, `"failed"`, `"fate"`} {
		if err != nil || strings.Contains(string(b), key) {
			t.Errorf("%s is in %s, %v", key, b, err)
		}
	}
}

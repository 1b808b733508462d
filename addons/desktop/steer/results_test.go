package steer

import (
	"strings"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/addons/desktop/diary"
	"github.com/sheafgrid/sheaf/protocol"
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
		{fate("valid", 1), "valid", "another volunteer got the same result"},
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

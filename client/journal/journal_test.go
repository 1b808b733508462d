package journal_test

import (
	"bytes"
	"errors"
	"path/filepath"
	"reflect"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/client/journal"
	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

var owner = journal.Owner{Cluster: task.ClusterID{1}, Host: task.Key{2}, Account: task.Key{3}}

func held(id task.AttemptID) journal.Held {
	return journal.Held{
		Attempt: protocol.Attempt{
			ID: id, Task: task.Task{Job: task.JobID{9}, Index: uint64(id), Args: []string{"x"}, Inputs: []task.InputRange{{Path: "in", Length: 3}}},
			Sum: task.Digest{7}, DeadlineMillis: 5000, Version: protocol.Signed{Project: "p", Signature: []byte("signature")},
		},
		Deadline: time.UnixMilli(1_700_000_000_000 + int64(id)),
	}
}

func result(id task.AttemptID, text string) journal.Result {
	return journal.Result{Report: protocol.Report{Attempt: id, Exit: 0, Work: 12, Outputs: []byte("list"), Inline: [][]byte{[]byte(text), {}}}}
}

func request(number uint64, reports ...task.AttemptID) journal.Request {
	return journal.Request{Number: number, Purpose: protocol.PurposeExchange, Frame: bytes.Repeat([]byte{byte(number)}, 100), Reports: reports, Want: 3}
}

// reopener opens a journal again after every step, as a restart would.
type reopener struct {
	t    *testing.T
	path string
	j    *journal.Journal
}

func newJournal(t *testing.T) *reopener {
	t.Helper()
	r := &reopener{t: t, path: filepath.Join(t.TempDir(), "journal.db")}
	r.open()
	t.Cleanup(func() { r.j.Close() })
	return r
}

func (r *reopener) open() {
	r.t.Helper()
	j, err := journal.Open(r.path)
	if err != nil {
		r.t.Fatal(err)
	}
	r.j = j
}

// do makes a step that must succeed, and opens the journal again.
func (r *reopener) do(err error) journal.State {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
	if err := r.j.Close(); err != nil {
		r.t.Fatal(err)
	}
	r.open()
	s, err := r.j.State()
	if err != nil {
		r.t.Fatal(err)
	}
	return s
}

// story fills a journal: two attempts accepted by request 1, one of them
// finished and reported by request 2, which is on its way.
func (r *reopener) story() journal.State {
	r.t.Helper()
	r.do(r.j.SetOwner(owner))
	r.do(r.j.OpenSession(5, 1000))
	r.do(r.j.Sent(request(1)))
	r.do(r.j.Answered(1, journal.Answer{Accepted: []journal.Held{held(10), held(11)}}))
	r.do(r.j.Finish(result(10, "out")))
	return r.do(r.j.Sent(request(2, 10)))
}

func TestEverythingSurvivesARestart(t *testing.T) {
	r := newJournal(t)
	if s := r.do(nil); !reflect.DeepEqual(s, journal.State{}) {
		t.Errorf("a new journal holds %+v", s)
	}
	if s := r.do(r.j.SetOwner(owner)); s.Owner == nil || *s.Owner != owner {
		t.Errorf("owner %+v, want %+v", s.Owner, owner)
	}
	if s := r.do(r.j.SetEnrolled(true)); !s.Enrolled {
		t.Error("the enrolment is forgotten")
	}
	if s := r.do(r.j.SetEnrolled(false)); s.Enrolled {
		t.Error("the enrolment cannot be taken back")
	}
	members := []protocol.Member{{Node: "a", URL: "http://127.0.0.1:1"}, {Node: "b", URL: "http://127.0.0.1:2"}}
	if s := r.do(r.j.SetMembers(members)); !reflect.DeepEqual(s.Members, members) {
		t.Errorf("members %+v, want %+v", s.Members, members)
	}
	r.do(r.j.OpenSession(5, 1000))
	want := request(1)
	if s := r.do(r.j.Sent(want)); !reflect.DeepEqual(s.Request, &want) || *s.Session != (journal.Session{ID: 5, Opened: 1000, Last: 1}) {
		t.Errorf("request %+v in session %+v", s.Request, s.Session)
	}
	both := []journal.Held{held(10), held(11)}
	if s := r.do(r.j.Answered(1, journal.Answer{Accepted: both})); s.Request != nil || !reflect.DeepEqual(s.Held, both) {
		t.Errorf("request %+v, held %+v, want none and %+v", s.Request, s.Held, both)
	}
	done := result(10, "out")
	done.Uploads = []task.OutputFile{{Name: "stdout", Size: 9, Digest: task.Digest{4}}}
	both[0].Result = &done
	if s := r.do(r.j.Finish(done)); !reflect.DeepEqual(s.Held, both) {
		t.Errorf("held %+v, want %+v", s.Held, both)
	}
	if s := r.do(r.j.Uploaded(10)); s.Held[0].Result.Uploads != nil || s.Held[0].Result.Report.Work != 12 {
		t.Errorf("uploaded: %+v", s.Held[0].Result)
	}
	failed := journal.Result{Report: protocol.Report{Attempt: 10, Failure: protocol.FailureAbandoned, Note: "no room"}}
	if s := r.do(r.j.Replace(failed)); !reflect.DeepEqual(*s.Held[0].Result, failed) {
		t.Errorf("replaced: %+v, want %+v", *s.Held[0].Result, failed)
	}
	r.do(r.j.Sent(request(2, 10)))
	if s := r.do(r.j.Answered(2, journal.Answer{Acknowledged: []task.AttemptID{10}})); len(s.Held) != 1 || s.Held[0].Attempt.ID != 11 {
		t.Errorf("after the acknowledgement %+v is held, want 11", s.Held)
	}
	if s := r.do(r.j.Forget(11)); len(s.Held) != 0 {
		t.Errorf("forgotten, and held: %+v", s.Held)
	}
	r.do(r.j.Forget(11))
}

// A request that was refused leaves the results to be sent again; so does a new
// session.
func TestRefusalKeepsResults(t *testing.T) {
	for name, end := range map[string]func(*journal.Journal) error{
		"refused":     func(j *journal.Journal) error { return j.Answered(2, journal.Answer{}) },
		"new session": func(j *journal.Journal) error { return j.OpenSession(6, 2000) },
		"overtaken":   func(j *journal.Journal) error { return j.Overtake(700) },
	} {
		r := newJournal(t)
		r.story()
		s := r.do(end(r.j))
		if s.Request != nil || len(s.Held) != 2 || s.Held[0].Result == nil {
			t.Errorf("%s: request %+v, held %+v", name, s.Request, s.Held)
		}
		r.do(r.j.Sent(request(s.Session.Last+1, 10)))
	}
}

func TestStepsOutOfOrderAreRefused(t *testing.T) {
	r := newJournal(t)
	if err := r.j.Sent(request(1)); !errors.Is(err, journal.ErrOrder) {
		t.Errorf("without a session: %v", err)
	}
	before := r.story()
	for name, c := range map[string]struct {
		err  error
		want error
	}{
		"another request on its way":    {r.j.Sent(request(3)), journal.ErrOrder},
		"an answer to another":          {r.j.Answered(1, journal.Answer{}), journal.ErrOrder},
		"an unreported acknowledgement": {r.j.Answered(2, journal.Answer{Acknowledged: []task.AttemptID{11}}), journal.ErrOrder},
		"finished twice":                {r.j.Finish(result(10, "other")), journal.ErrFinished},
		"finished and never accepted":   {r.j.Finish(result(12, "x")), journal.ErrUnknown},
		"replaced on its way":           {r.j.Replace(result(10, "other")), journal.ErrOrder},
		"forgotten on its way":          {r.j.Forget(10), journal.ErrOrder},
		"uploaded without a result":     {r.j.Uploaded(11), journal.ErrUnknown},
		"another cluster":               {r.j.SetOwner(journal.Owner{Cluster: task.ClusterID{8}, Host: owner.Host, Account: owner.Account}), journal.ErrOther},
		"another host":                  {r.j.SetOwner(journal.Owner{Cluster: owner.Cluster, Host: task.Key{8}, Account: owner.Account}), journal.ErrOther},
		"a referee":                     {r.j.SetOwner(journal.Owner{Cluster: owner.Cluster, Host: owner.Host, Account: owner.Account, Referee: "mine"}), journal.ErrOther},
		"another account":               {r.j.SetOwner(journal.Owner{Cluster: owner.Cluster, Host: owner.Host}), journal.ErrOther},
	} {
		if !errors.Is(c.err, c.want) {
			t.Errorf("%s: got %v, want %v", name, c.err, c.want)
		}
	}
	after := r.do(nil)
	if !reflect.DeepEqual(before, after) {
		t.Errorf("refused steps changed\n%+v to\n%+v", before, after)
	}
	r.do(r.j.Answered(2, journal.Answer{}))
	for name, c := range map[string]struct{ err, want error }{
		"a number left out":         {r.j.Sent(request(4)), journal.ErrOrder},
		"a number again":            {r.j.Sent(request(2)), journal.ErrOrder},
		"a report without a result": {r.j.Sent(request(3, 11)), journal.ErrUnknown},
	} {
		if !errors.Is(c.err, c.want) {
			t.Errorf("%s: got %v, want %v", name, c.err, c.want)
		}
	}
}

// A repeated answer hands out the same attempts: one that is computed by then
// keeps its result.
func TestAcceptingTwiceChangesNothing(t *testing.T) {
	r := newJournal(t)
	r.story()
	r.do(r.j.Answered(2, journal.Answer{}))
	r.do(r.j.Sent(request(3)))
	again := held(10)
	again.Deadline = again.Deadline.Add(time.Hour)
	s := r.do(r.j.Answered(3, journal.Answer{Accepted: []journal.Held{again, held(12)}}))
	if len(s.Held) != 3 || s.Held[0].Result == nil || !s.Held[0].Deadline.Equal(held(10).Deadline) {
		t.Errorf("held %+v", s.Held)
	}
}

func TestFirstPublisherIsKept(t *testing.T) {
	r := newJournal(t)
	for _, c := range []struct {
		project   string
		key, want task.Key
	}{{"p", task.Key{1}, task.Key{1}}, {"p", task.Key{2}, task.Key{1}}, {"q", task.Key{2}, task.Key{2}}, {"p", task.Key{1}, task.Key{1}}} {
		if got, err := r.j.Pin(c.project, c.key); err != nil || got != c.want {
			t.Errorf("project %s by %s: got %s, %v, want %s", c.project, c.key, got, err, c.want)
		}
		r.do(nil)
	}
}

// TestRedate: deadlines that are known by a wall clock move with it, results stay, and an attempt
// that is not held is passed over.
func TestDisownedKnowsItsCluster(t *testing.T) {
	r := newJournal(t)
	r.story()
	r.do(r.j.SetEnrolled(true))
	want := journal.State{Link: journal.Link{Members: []protocol.Member{{Node: "a", URL: "http://127.0.0.1:1"}}}}
	r.do(r.j.SetMembers(want.Members))
	if _, err := r.j.Pin("p", task.Key{1}); err != nil {
		t.Fatal(err)
	}
	if s := r.do(r.j.Disown()); !reflect.DeepEqual(s, want) {
		t.Errorf("it holds %+v, want %+v", s, want)
	}
	if key, err := r.j.Pin("p", task.Key{2}); err != nil || key != (task.Key{1}) {
		t.Errorf("the publisher is %v, %v", key, err)
	}
	r.do(r.j.SetOwner(journal.Owner{Cluster: owner.Cluster, Host: task.Key{8}, Account: owner.Account}))
}

func TestRedate(t *testing.T) {
	path := filepath.Join(t.TempDir(), "journal.db")
	j, err := journal.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer j.Close()
	later := time.UnixMilli(1_800_000_000_000)
	for _, err := range []error{
		j.SetOwner(owner), j.OpenSession(1, 1), j.Sent(request(1)),
		j.Answered(1, journal.Answer{Accepted: []journal.Held{held(1), held(2)}}), j.Finish(result(2, "x")),
		j.Redate(nil), j.Redate(map[task.AttemptID]time.Time{2: later, 3: later}), j.SetTraffic(journal.Traffic{Day: "2026-12-20", Bytes: 7}),
	} {
		if err != nil {
			t.Fatal(err)
		}
	}
	s, err := j.State()
	if err != nil || len(s.Held) != 2 || !s.Held[0].Deadline.Equal(held(1).Deadline) || !s.Held[1].Deadline.Equal(later) || s.Held[1].Result == nil || s.Traffic.Bytes != 7 {
		t.Errorf("it holds %+v, %v", s.Held, err)
	}
}

// What the machine learned of itself is kept, and a journal without it is whole.
func TestLearned(t *testing.T) {
	r := newJournal(t)
	if s, err := r.j.State(); err != nil || s.Learned.At != 0 {
		t.Fatalf("a new journal has learned %+v, %v", s.Learned, err)
	}
	want := journal.Learned{
		At: 5, Habits: plan.Habits{Watched: 3, Free: 2, Stretch: 1, Ahead: 1},
		Paces: []plan.Pace{{Program: task.Digest{1}, Took: time.Hour, Work: 1 << 60, Limit: 1 << 61, Last: 1}},
	}
	shares := []plan.Share{{Project: "", Ahead: -time.Hour}, {Project: "primes", Ahead: time.Hour}}
	if err := r.j.SetLearned(want, shares); err != nil {
		t.Fatal(err)
	}
	r.j.Close()
	r.open()
	if s, err := r.j.State(); err != nil || !reflect.DeepEqual(s.Learned, want) || !reflect.DeepEqual(s.Shares, shares) {
		t.Errorf("it has learned %+v and %v, %v; want %+v and %v", s.Learned, s.Shares, err, want, shares)
	}
	if err := r.j.SetLearned(want, nil); err != nil {
		t.Fatal(err)
	}
	if s, err := r.j.State(); err != nil || s.Shares != nil {
		t.Errorf("shares that nobody weighs any more are %v, %v", s.Shares, err)
	}
}

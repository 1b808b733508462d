package boincapp

import (
	"bytes"
	"flag"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/addons/boinc/formats"
	"github.com/sheafgrid/sheaf/addons/containers/greeter"
	"github.com/sheafgrid/sheaf/client"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/lab/boincjob"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

var withClient = flag.Bool("boinc", false, "also run what needs BOINC's own client")

func request(job *boincjob.Job, a *protocol.Attempt) sandbox.Request {
	q := sandbox.ForTask(&a.Task, job.Contents[a.Task.Program])
	for k, in := range a.Task.Inputs {
		q.Inputs[k].Content = bytes.NewReader(job.Contents[in.Blob][in.Offset:][:in.Length])
	}
	return q
}

// compare holds reports against what the sandbox makes of the job's tasks without BOINC.
func compare(t *testing.T, job *boincjob.Job, got []protocol.Report) {
	t.Helper()
	if len(got) != len(job.Attempts) {
		t.Fatalf("%d reports for %d attempts", len(got), len(job.Attempts))
	}
	runner := sandbox.Runner{Command: must(sandbox.ChildCommand()), Code: sandbox.NewCodeCache(t.TempDir(), codeRoom)}
	for i := range job.Attempts {
		a := &job.Attempts[i]
		o := must(runner.Run(t.Context(), request(job, a), nil))
		if o.Outputs.Size() > protocol.MaxInline {
			o.Contents = nil
		}
		want := client.ReportOutcome(a, &o, o.Contents)
		if want.Nonce = got[i].Nonce; want.Nonce == 0 || !bytes.Equal(formats.EncodeReport(&got[i]), formats.EncodeReport(&want)) {
			t.Errorf("%v is reported as\n%+v, want\n%+v", a.Task.Args, got[i], want)
		}
	}
}

func smallJob() *boincjob.Job {
	job := &boincjob.Job{}
	job.Add(module("guest"), []string{"read"}, boincjob.Input{Path: "b.txt", Text: "one\ntwo\n"}, boincjob.Input{Path: "empty"})
	job.Add(module("guest"), []string{"exit", "3"})
	job.Add(module("guest"), []string{"abort"})
	return job
}

func largeJob() *boincjob.Job {
	job := &boincjob.Job{}
	job.Add(module("guest"), []string{"write"})
	job.Add(module("guest"), []string{"surroundings"})
	return job
}

func endlessJob() *boincjob.Job {
	job := &boincjob.Job{}
	job.Add(module("guest"), []string{"loop"})
	return job
}

func TestASmallJobNeedsNoTransferOfItsOwn(t *testing.T) {
	job := smallJob()
	s := newStage(t, job)
	s.download(formats.JobName, nil)
	argument, _ := job.Argument()
	s.start("", argument, "--nthreads", "1")
	compare(t, job, s.reports())
	if _, small := formats.FromStderr(s.said()); !small {
		t.Error("the result is not in standard error")
	}
	if last := s.client.channel(statusChannel).receive(); element(last, "fraction_done") != "1.000000" ||
		seconds(element(last, "current_cpu_time"), time.Hour) <= 1000*time.Second {
		t.Errorf("the last status is %q, want all done, and more than the 1,000 s of earlier processes", last)
	}
}

func TestLargeOutputsGoIntoTheResultFile(t *testing.T) {
	job := largeJob()
	s := newStage(t, job)
	s.start("", "--device", "0")
	reports := s.reports()
	compare(t, job, reports)
	if attached := must(formats.Attached(&reports[0])); len(attached) < 2 {
		t.Errorf("the first task has the attached outputs %v", attached)
	}

	// A power cut before the end has damaged the outputs: that task alone is computed again.
	s.write(s.record(0).outputs, []byte("torn"))
	s.start("")
	again := s.reports()
	if again[0].Nonce == reports[0].Nonce || !bytes.Equal(again[0].Outputs, reports[0].Outputs) || !reflect.DeepEqual(again[1], reports[1]) {
		t.Errorf("after the damage it reports\n%+v, and before\n%+v", again, reports)
	}
}

func TestRefusedTasksAreReportedAndTheOthersRun(t *testing.T) {
	job, guest, args := &boincjob.Job{}, module("guest"), []string{"exit", "0"}
	type verdict struct {
		failure protocol.Failure
		note    string
	}
	var want []verdict
	expect := func(a *protocol.Attempt, failure protocol.Failure, note string) *protocol.Attempt {
		want = append(want, verdict{failure, note})
		return a
	}
	expect(job.Add(guest, args), protocol.FailureNone, "")
	expect(job.Add(guest, args), protocol.FailureProgram, "T1").Task.Seed++
	expect(job.Add(guest, args), protocol.FailureProgram, "not signed").Version.Signature[0]++
	boincjob.Sign(expect(job.Add(guest, args), protocol.FailureProgram, "previously published"), 2)
	a := expect(job.Add(greeter.Hello(task.MeterLinuxAMD64), nil), protocol.FailureProgram, "native programs do not run")
	a.Task.Meter = task.MeterLinuxAMD64
	boincjob.Sign(a, 1)
	expect(job.Add([]byte("no module"), nil), protocol.FailureProgram, "refused")
	a = expect(job.Add(guest, args, boincjob.Input{Path: "changed", Text: "good"}), protocol.FailureInput, "does not match")
	job.Contents[a.Task.Inputs[0].Digest] = []byte("evil")
	a = expect(job.Add(guest, args, boincjob.Input{Path: "missing", Text: "lost"}), protocol.FailureInput, syscall.ENOENT.Error())
	delete(job.Contents, a.Task.Inputs[0].Digest)
	a = expect(job.Add(guest, []string{"loop"}), protocol.FailureWall, "wall-clock time limit")
	a.Task.Limits.Wall = 50
	boincjob.Sign(a, 1)
	expect(job.Add(guest, args), protocol.FailureNone, "")

	s := newStage(t, job)
	s.start("")
	reports := s.reports()
	for i, w := range want {
		if r := reports[i]; r.Attempt != job.Attempts[i].ID || r.Failure != w.failure || !strings.Contains(r.Note, w.note) {
			t.Errorf("attempt %d: %s, %q; want %s, %q", r.Attempt, r.Failure, r.Note, w.failure, w.note)
		}
	}
}

func TestRangesThatFollowEachOtherAreOneDownload(t *testing.T) {
	const text = "one\ntwo\nsix\nten\none\n"
	job := &boincjob.Job{}
	for _, line := range []int64{0, 1, 2, 4, 1} {
		a := job.Add(module("guest"), []string{"read"}, boincjob.Input{Path: "b.txt", Text: text})
		in := &a.Task.Inputs[0]
		in.Offset, in.Length, in.Digest = 4*line, 4, task.Sum([]byte(text[4*line:][:4]))
		boincjob.Sign(a, 1)
	}
	if files := job.Files(); len(files) != 4 || files[1].Length != 12 {
		t.Errorf("want the module, three lines, and twice one; got %+v", files)
	}
	s := newStage(t, job)
	s.start("")
	compare(t, job, s.reports())
}

func TestOfALargeInputOnlyWhatIsReadIsChecked(t *testing.T) {
	job, guest := &boincjob.Job{}, module("guest")
	large := func(letter string) boincjob.Input {
		return boincjob.Input{Path: "b.txt", Text: strings.Repeat(letter, task.PiecesFrom)}
	}
	job.Add(guest, []string{"read"}, large("a"))
	job.Add(guest, []string{"exit", "0"}, large("b"))
	damaged := job.Add(guest, []string{"read"}, large("b")).Task.Inputs[0].Digest
	job.Contents[damaged][0]++
	job.Contents[job.Add(guest, []string{"exit", "0"}, large("c")).Task.Inputs[0].Pieces][0]++
	s := newStage(t, job)
	s.start("")
	reports := s.reports()
	for _, r := range reports[2:] {
		if r.Failure != protocol.FailureInput || !strings.Contains(r.Note, "does not match") {
			t.Errorf("attempt %d has a damaged file, and ends with %s, %q", r.Attempt, r.Failure, r.Note)
		}
	}
	if _, err := os.Stat(filepath.Join(s.project, formats.OpenName(damaged))); !os.IsNotExist(err) {
		t.Errorf("the damaged file stays for later jobs: %v", err)
	}
	job.Attempts = job.Attempts[:2]
	compare(t, job, reports[:2])
}

func TestALaterJobNeitherReadsNorCompilesTheModule(t *testing.T) {
	job := &boincjob.Job{}
	program := job.Add(module("guest"), []string{"count", "5"}).Task.Program
	s := newStage(t, job)
	again := func(module []byte) []protocol.Report {
		_ = os.Remove(s.record(0).report) // the first time there is none
		s.download(formats.OpenName(program), module)
		s.start("")
		return s.reports()
	}
	if r := again(module("steps"))[0]; r.Failure != protocol.FailureInput {
		t.Errorf("with another module it ends with %s, %q", r.Failure, r.Note)
	}
	again(module("guest"))
	compare(t, job, again(module("steps")))
}

const goesOn = "resumes from its checkpoint"

func TestItGoesOnAfterQuitAndKill(t *testing.T) {
	job := &boincjob.Job{}
	job.Add(module("guest"), []string{"count", "5"})
	job.Add(module("steps"), nil, boincjob.Input{Path: "steps", Text: "4000000000 16 50"}) // for days
	s := newStage(t, job)
	s.start("")
	s.await("a saved state", func() bool { return s.has("task-1.state") })
	s.send("<quit/>")
	s.ends(0, "")
	first := must(os.ReadFile(s.record(0).report))

	for times := 1; times <= 2; times++ {
		s.start("")
		s.await("the task to go on", func() bool { return bytes.Count(s.said(), []byte(goesOn)) == times })
		s.await("the first task to count", func() bool { return s.status("fraction_done") >= 0.5 })
		_ = s.cmd.Process.Kill()
		s.ends(exitKilled, "")
	}
	if !bytes.Equal(first, must(os.ReadFile(s.record(0).report))) {
		t.Error("the finished task was computed again")
	}
}

func TestASavedTaskEndsAsIfItHadNotStopped(t *testing.T) {
	job := &boincjob.Job{}
	a := job.Add(module("steps"), nil, boincjob.Input{Path: "steps", Text: "300 16 50"})
	s := newStage(t, job)
	q := request(job, a)
	q.Checkpoint = &sandbox.Checkpoint{Path: s.record(0).state, Task: a.Sum, Every: time.Millisecond}
	s.await("a saved state", func() bool { // a run leaves its last one
		must(sandbox.Runner{Command: must(sandbox.ChildCommand())}.Run(t.Context(), q, nil))
		return s.has("task-0.state")
	})
	s.start("")
	if compare(t, job, s.reports()); !bytes.Contains(s.said(), []byte(goesOn)) {
		t.Errorf("it began anew:\n%s", s.said())
	}
}

func TestASuspendedJobStandsStill(t *testing.T) {
	job := smallJob()
	s := newStage(t, job)
	s.start("<suspend/>")
	for range 8 {
		if done := s.status("fraction_done"); done > 0 {
			t.Fatalf("%v of it were done while it was suspended", done)
		}
	}
	s.send("<resume/>")
	if got := s.reports(); len(got) != len(job.Attempts) {
		t.Errorf("it reports %+v", got)
	}
}

func TestAbort(t *testing.T) {
	s := newStage(t, endlessJob())
	s.start("")
	s.status("fraction_done")
	s.send("<abort/>")
	s.ends(exitAborted, "")
}

func TestItEndsWithTheClient(t *testing.T) {
	s := newStage(t, endlessJob())
	boincClient := exec.CommandContext(t.Context(), must(os.Executable()), idleCommand)
	if err := boincClient.Start(); err != nil {
		t.Fatal(err)
	}
	s.tell(boincClient.Process.Pid)
	s.start("")
	s.status("fraction_done")
	_, _ = boincClient.Process.Kill(), boincClient.Wait()
	s.ends(0, "")
}

func TestHeartbeatsDecideWhereTheClientIsNotKnown(t *testing.T) {
	l := &link{memory: make([]byte, memorySize)}
	polls := func() (n time.Duration) {
		for ; n < heartbeatPatience/pollEvery && l.poll() == nil; n++ {
		}
		return n
	}
	polls()
	l.channel(heartbeatChannel).send("<heartbeat/><wss>1e6</wss>")
	if n := polls(); n*pollEvery != heartbeatPatience {
		t.Errorf("it gave up %s after a heartbeat", n*pollEvery)
	}
	if n := polls(); n > 1 {
		t.Errorf("it went on for %s more", n*pollEvery)
	}
	if l.gone = func() bool { return false }; l.poll() != nil {
		t.Error("it gave up on a client that is silent and alive")
	}
}

func TestItWaitsForAnEarlierProcess(t *testing.T) {
	s := newStage(t, largeJob())
	unlock := must(fsutil.Lock(s.path(lockName)))
	s.start("")
	s.await("it to wait", func() bool { return bytes.Contains(s.said(), []byte("waiting for an earlier process")) })
	if s.client.channel(statusChannel).full() {
		t.Error("it works in a slot that is locked")
	}
	_ = unlock()
	s.reports()
}

func TestAJobThatCannotBeReadFails(t *testing.T) {
	s := newStage(t, smallJob())
	s.download(formats.JobName, []byte("<html>Sign in to this network</html>"))
	s.start("")
	s.ends(exitFailed, "1\n")
	if !bytes.Contains(s.said(), []byte("job file")) {
		t.Errorf("it said:\n%s", s.said())
	}
}

func TestTroubleThatMayPassPostponesTheJob(t *testing.T) {
	for _, trouble := range []error{fsutil.ErrLocked, &os.PathError{Op: "write", Err: diskFull}} {
		s := &slot{dir: t.TempDir()}
		code := s.conclude(trouble, slog.New(slog.DiscardHandler))
		files := must(filepath.Glob(s.path("*")))
		if text := must(os.ReadFile(s.path(postponeName))); code != 0 || len(files) != 1 || !bytes.HasPrefix(text, []byte("600\n")) {
			t.Errorf("%v: exit code %d, files %v, text %q", trouble, code, files, text)
		}
	}
}

func TestOutsideOfASlotItSaysWhatToRun(t *testing.T) {
	var said strings.Builder
	if code := Main(t.Context(), nil, &said); code != exitUsage || !strings.Contains(said.String(), "sheaf client") {
		t.Errorf("exit code %d: %s", code, &said)
	}
}

func TestUnderBOINCsOwnClient(t *testing.T) {
	if !*withClient {
		t.Skip("it needs the package boinc-client, and -args -boinc")
	}
	c, err := boincjob.New(t.Context(), t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for _, job := range []*boincjob.Job{smallJob(), largeJob()} {
		r, err := c.Run(t.Context(), job)
		if err != nil || r.CPU == 0 {
			t.Fatalf("%v, after %s of processor time", err, r.CPU)
		}
		compare(t, job, r.Reports)
	}
}

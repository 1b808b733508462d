package jobs

import (
	"bytes"
	"context"
	"log/slog"
	"strconv"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/cmd/sheaf/cli"
	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/account"
	"github.com/sheafgrid/sheaf/task"
)

// A script that waits for a job can tell how it ended.
func TestVerdict(t *testing.T) {
	levels := func(errors, failed uint64) []protocol.LevelView {
		return []protocol.LevelView{{Tasks: 10, Released: 10, Errors: errors, Failed: failed}, {Level: 1, Tasks: 1, Released: 1}}
	}
	for name, c := range map[string]struct {
		job  protocol.JobView
		want int
	}{
		"all well":  {protocol.JobView{State: "done", Levels: levels(0, 0)}, terminal.ExitOK},
		"errors":    {protocol.JobView{State: "done", Levels: levels(1, 0)}, terminal.ExitTaskErrors},
		"failed":    {protocol.JobView{State: "done", Levels: levels(0, 1)}, terminal.ExitTaskErrors},
		"cancelled": {protocol.JobView{State: "cancelled", Levels: levels(1, 0)}, terminal.ExitFailed},
	} {
		err := publisher.StatusOf(c.job).Err()
		if got := cli.ExitCode(t.Context(), err); got != c.want {
			t.Errorf("%s: got exit code %d (%v), want %d", name, got, err, c.want)
		}
	}
	if got := cli.ExitCode(t.Context(), terminal.Usagef("x")); got != terminal.ExitUsage {
		t.Errorf("a failure's own code: got %d, want %d", got, terminal.ExitUsage)
	}
}

// What a person reads about a job in which not all went well.
func TestJobTexts(t *testing.T) {
	level := func(released, errors, failed uint64) []protocol.LevelView {
		return []protocol.LevelView{{Tasks: 100, Begun: 100, Released: released, Errors: errors, Failed: failed}}
	}
	progress := &protocol.Progress{Accepted: 85, Failed: 2, Wrong: 1}
	show := func(j protocol.JobView) string {
		var b bytes.Buffer
		showJob(&app{Stdout: &b}, j, nil, protocol.Statement{})
		return b.String()
	}
	told := func(f publisher.Counts) string {
		var b bytes.Buffer
		showShortfall(&app{Stdout: &b}, f, cli.ShowText(task.JobID{}, "URL"))
		return b.String()
	}
	bad := func(j protocol.JobView) string { return j.ErrorsText(strconv.Itoa) }
	for _, c := range []struct{ name, got, want string }{
		{"all well", bad(protocol.JobView{Levels: level(100, 0, 0)}), ""},
		{"errors", bad(protocol.JobView{Levels: level(100, 4, 0)}), "4 errors"},
		{"both", bad(protocol.JobView{Levels: level(100, 1, 2)}), "1 error, 2 failed"},
		{"reduction only", bad(protocol.JobView{Levels: append(level(100, 0, 0), protocol.LevelView{Level: 1, Errors: 1}, protocol.LevelView{Level: 2, Failed: 1})}), "2 errors in the reduction"},
		{"one copy", cli.CheckText(1, 0, false, false), "computed once, by one account"},
		{"three copies", cli.CheckText(3, 0, false, false), "computed up to 3 times, by different accounts; 2 results must match"},
		{"a bound", cli.CheckText(1, 1_000_000, false, false), "computed once and spot-checked, aiming for at most 1 in 1,000 wrong"},
		{"five copies", cli.CheckText(5, 0, false, false), "computed up to 5 times, by different accounts; 3 results must match"},
		{
			"running", show(protocol.JobView{State: "running", Replicate: 2, Levels: level(0, 0, 0), Progress: progress}),
			"accepted     85 of 100, and 2 failed; 87 of them not final yet (only the publisher sees this",
		},
		{"running, to others", show(protocol.JobView{State: "running", Levels: level(0, 0, 0)}), "Final: released for anyone to fetch"},
		{
			"cancelled", show(protocol.JobView{State: "cancelled", Levels: level(0, 0, 0), Progress: progress}),
			"lost         87 of 100 were decided but not final, so they cannot be fetched",
		},
		{
			"cancelling an old job", leftText(protocol.JobView{Levels: level(0, 0, 0), Progress: &protocol.Progress{Accepted: 87}}, "URL"),
			"87 of 100 tasks had a result that was not final, so you cannot fetch it.",
		},
		{
			"cancelling, some failed", leftText(protocol.JobView{Levels: level(0, 0, 0), Progress: &protocol.Progress{Accepted: 80, Failed: 7, Readable: true}}, "URL"),
			"87 of 100 tasks had a result that was not final. You can still fetch it: sheaf job fetch aaaaaaaaaaaaaaaa --out DIR --server URL",
		},
		{"cancelling, nothing lost", leftText(protocol.JobView{Levels: level(87, 0, 0), Progress: &protocol.Progress{Accepted: 87}}, "URL"), ""},
		{"all left an output", told(publisher.Counts{Released: 4, Errors: 3}), "of 4 tasks, 3 exited with an error.\n"},
		{"one left none", told(publisher.Counts{Released: 4, Errors: 3, Empty: 1}), "3 exited with an error; 1 of them produced no output."},
		{"where to see why", told(publisher.Counts{Released: 4, Errors: 3}), " --server URL\n"},
		{"reduction", outputsText(41, 1), "41 outputs, 1 of them from the reduction"},
		{"wrong", strings.Join(terminal.MeterLines(protocol.JobView{Levels: level(0, 0, 0), Progress: progress}, 0), "|"), "tasks: 87 of 100 accepted, 1 rejected as wrong"},
		{"none returned", terminal.MeterLines(protocol.JobView{State: "running", Levels: []protocol.LevelView{{Tasks: 50, Begun: 17}}, Progress: &protocol.Progress{}}, 0)[0], "tasks: 0 of 50 accepted, 17 started"},
		{"none accepted", terminal.MeterLines(protocol.JobView{State: "running", Levels: level(0, 0, 0), Progress: &protocol.Progress{Returned: 30}}, 0)[0], "tasks: 0 of 100 accepted, 30 results to check"},
		{"none wrong", strings.Join(terminal.MeterLines(protocol.JobView{Levels: level(100, 0, 0), Progress: &protocol.Progress{Accepted: 100}}, 0), "|"), "tasks: 100 of 100 final"},
	} {
		if c.got != c.want && (c.want == "" || !strings.Contains(c.got, c.want) || strings.HasPrefix(c.name, "none")) {
			t.Errorf("%s: got %q, want %q", c.name, c.got, c.want)
		}
	}
}

// Ctrl-C takes the person away, not the job.
func TestWatchInterrupted(t *testing.T) {
	r, err := remote.Open(remote.Config{URLs: []string{"http://127.0.0.1:1"}, Random: remote.NewRandom(), Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	var out bytes.Buffer
	err = watch(&app{Context: ctx, Stdout: &out, Stderr: &out}, cli.NewSession(account.New(r, nil)), task.JobID{1})
	if got := cli.ExitCode(ctx, err); got != terminal.ExitInterrupted {
		t.Errorf("got exit code %d (%v), want %d", got, err, terminal.ExitInterrupted)
	}
	if text := out.String(); !strings.Contains(text, "The job continues on the cluster") || !strings.Contains(text, "sheaf job cancel "+task.JobID{1}.String()) {
		t.Errorf("got %q, want that the job goes on and how to end it", text)
	}
}

func TestWishes(t *testing.T) {
	day := task.Millis(24 * task.MinSlack)
	for _, c := range []struct {
		spec *task.JobSpec
		want string
	}{
		{nil, ""},
		{&task.JobSpec{}, ""},
		{&task.JobSpec{Regions: &task.Regions{Require: []task.Region{"DE", "SE"}, Prefer: []task.Region{"SE"}}}, "  where        only in DE, SE\n  where        in SE first, as long as machines are available there\n"},
		{&task.JobSpec{Slack: day}, "  slack        it may wait for cleaner power until 1970-01-03 00:00:00 UTC\n"},
	} {
		var b bytes.Buffer
		showWishes(&app{Stdout: &b}, c.spec, day)
		if b.String() != c.want {
			t.Errorf("%+v: got %q, want %q", c.spec, b.String(), c.want)
		}
	}
}

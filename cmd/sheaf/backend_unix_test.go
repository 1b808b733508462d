//go:build unix

package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/internal/fsutil/userdir"
	"github.com/sheafgrid/sheaf/lab/slow"
	"github.com/sheafgrid/sheaf/lab/sources"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/cluster"
	"github.com/sheafgrid/sheaf/publisher/local"
	"github.com/sheafgrid/sheaf/publisher/table"
	"github.com/sheafgrid/sheaf/task"
)

// backendJobs are job files for testdata/add.wasm, without their common lines.
var backendJobs = map[string]string{
	"sweep/job.yaml":        "args: ['{x}', 10]\nsplit: {grid: {x: 1..3}}",
	"failing/job.yaml":      "args: ['{x}', fail=2]\nsplit: {grid: {x: 1..3}}",
	"steps/first.yaml":      "args: [100]",
	"steps/second.yaml":     "args: ['{x}']\nafter: first\nsplit: {grid: {x: 1..2}}",
	"lastfails/first.yaml":  "args: [7]",
	"lastfails/second.yaml": "args: [fail=7]\nafter: first",
	"stops/first.yaml":      "args: [8, fail=8]",
	"stops/second.yaml":     "after: first",
	"rounds/job.yaml":       "args: [5]\nrounds: 3",
	"roundfails/job.yaml":   "args: [6, fail=12]\nrounds: 3",
	"longstep/first.yaml":   "args: [9]",
	"longstep/second.yaml":  "args: ['{x}']\nafter: first\nsplit: {grid: {x: 1..20000}}",
	"long/job.yaml":         "args: ['{x}']\nsplit: {grid: {x: 1..50000}}",
	"longchain/job.yaml":    "args: [1]\nrounds: 5000",
}

func TestBackendsAgree(t *testing.T) {
	slow.Test(t)
	f := startFleet(t)
	if _, err := f.AddClient("volunteer", "--cores", "2"); err != nil {
		t.Fatal(err)
	}
	sources.Track(t, "../../examples/golang")
	example := filepath.Join(f.Dir, "example")
	if out, err := exec.Command("go", "build", "-o", example, "../../examples/golang").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	program, err := filepath.Abs("testdata/add.wasm")
	t.Chdir(t.TempDir())
	t.Setenv("XDG_DATA_HOME", t.TempDir())
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	for name, text := range backendJobs {
		text = fmt.Sprintf("program: %q\ncheck: {replicate: 1}\n%s\n", program, text)
		err = errors.Join(err, os.MkdirAll(filepath.Dir(name), 0o755), os.WriteFile(name, []byte(text), 0o644))
	}
	machine, machineErr := local.New(local.Config{})
	client, clientErr := cluster.Connect(t.Context(), cluster.Config{Servers: f.URLs()})
	if err := errors.Join(err, machineErr, clientErr); err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	defer machine.Close()

	for _, c := range []struct{ dir, outcome, row string }{
		{"sweep", "done 3/3 code=\n", "\n2,3,0,13,1\n"},
		{"failing", "done 3/3 code=tasks_failed\n", ",failed,"},
		{"steps", "done 2/2 code=\n", "\n1,2,0,102,1\n"},
		{"lastfails", "done 2/2 code=tasks_failed\n", ",failed,"},
		{"stops", "stopped 1/2 code=chain_stopped\n", ",failed,"},
		{"rounds", "done 3/3 code=\n", "\n2,3,0,15,JOB\n"},
		{"roundfails", "stopped 1/3 code=chain_stopped\n", ",failed,"},
	} {
		here, there := runOn(t, machine, c.dir, false), runOn(t, client, c.dir, false)
		if here != there || !strings.HasPrefix(here, c.outcome) || !strings.Contains(here, c.row) {
			t.Errorf("%s: want %q and %q on both backends\nthis machine: %s\nthe cluster: %s", c.dir, c.outcome, c.row, here, there)
		}
	}
	for server, backend := range map[string]publisher.Backend{"": machine, strings.Join(f.URLs(), ","): client} {
		t.Setenv("SHEAF_SERVER", server)
		out, err := exec.Command(example, "sweep", "steps").CombinedOutput()
		if err != nil || !bytes.Contains(out, []byte("2,3,0,13,1\n")) || !bytes.HasSuffix(out, []byte("1,2,0,102,1\n")) {
			t.Errorf("the example on %T: %v\n%s", backend, err, out)
		}
		for _, dir := range []string{"long", "longchain", "longstep"} {
			got, rows, _ := strings.Cut(runOn(t, backend, dir, true), "\n")
			if !strings.HasSuffix(got, "code=cancelled") || dir == "longstep" && !strings.Contains(rows, "\n19999,20000,") {
				t.Errorf("%s on %T ended with %q and the table %.200q", dir, backend, got, rows)
			}
		}
		checkBadCalls(t, backend)
		_, watchErr := backend.Watch(t.Context(), task.JobID{1}, nil)
		for _, err := range []error{watchErr, backend.Cancel(t.Context(), task.JobID{1}), backend.Fetch(t.Context(), task.JobID{1}, "nowhere")} {
			if publisher.CodeOf(err) != publisher.CodeNotFound {
				t.Errorf("an unknown job on %T: %v", backend, err)
			}
		}
	}
	err = machine.Close()
	if left, _ := os.ReadDir(userdir.Work("runs")); err != nil || len(left) > 0 {
		t.Errorf("Close returned %v, and left %v", err, left)
	}
}

// checkBadCalls checks the codes for an empty job and for a context that has ended.
func checkBadCalls(t *testing.T, backend publisher.Backend) {
	for _, empty := range []*publisher.ChainFile{nil, {}} {
		if _, err := backend.Submit(t.Context(), empty); publisher.CodeOf(err) != publisher.CodeUsage {
			t.Errorf("an empty job on %T: %v", backend, err)
		}
	}
	file, err := publisher.LoadChain("sweep")
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 0)
	defer cancel()
	id, submitErr := backend.Submit(ctx, file)
	_, watchErr := backend.Watch(ctx, id, nil)
	_, tableErr := backend.Table(ctx, id, table.Reader{})
	for i, err := range []error{submitErr, watchErr, tableErr, backend.Fetch(ctx, id, "nowhere"), backend.Cancel(ctx, id)} {
		if publisher.CodeOf(err) != publisher.CodeInterrupted {
			t.Errorf("call %d after the deadline, on %T: %v", i, backend, err)
		}
	}
}

// runOn runs a job, and returns its outcome, root and table. It also fetches and verifies the results, both while the
// job runs and afterwards. With cancel, the job is cancelled after its first result.
func runOn(t *testing.T, backend publisher.Backend, dir string, cancel bool) string {
	t.Helper()
	ctx, stop := context.WithTimeout(t.Context(), 3*time.Minute)
	defer stop()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatalf("%s on %T: %v", dir, backend, err)
		}
	}
	file, err := publisher.LoadChain(dir)
	check(err)
	id, err := backend.Submit(ctx, file)
	check(err)
	out, rows := t.TempDir(), table.Table{}
	status, outcome := backend.Watch(ctx, id, func(s publisher.Status) {
		rows, err = backend.Table(ctx, id, table.Reader{})
		for _, err := range []error{err, backend.Fetch(ctx, id, out)} {
			if s.State != publisher.Running || publisher.CodeOf(err) != publisher.CodeUnchecked {
				check(err)
			}
		}
		if cancel && s.Done > 0 && len(rows.Rows) > 1 {
			check(backend.Cancel(ctx, id))
		}
	})
	if options := (publisher.VerifyOptions{ResultRoot: status.Root}); file.Job() != nil {
		_, err = publisher.Verify(ctx, out, options)
	} else {
		_, err = publisher.VerifyChain(ctx, out, options)
	}
	check(err)
	if folder, err := publisher.ReadChainFolder(out); err == nil {
		fetched, err := folder.Table(table.Reader{})
		if err != nil || len(fetched.Rows) != len(rows.Rows) {
			t.Errorf("%s on %T: the table has %d rows, but %d were fetched (%v)", dir, backend, len(rows.Rows), len(fetched.Rows), err)
		}
	}
	var text strings.Builder
	fmt.Fprintf(&text, "%s %d/%d code=%s\n%s\n", status.State, status.Done, status.Total, publisher.CodeOf(outcome), status.Root)
	check(rows.Sheet().WriteCSV(&text))
	return regexp.MustCompile(`(?m),[a-z2-7]{16}$`).ReplaceAllString(text.String(), ",JOB") // the IDs of rounds differ
}

func TestMachineProtectsAndReusesResults(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	program, err := filepath.Abs("testdata/add.wasm")
	check(err)
	t.Chdir(t.TempDir())
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	machine, err := local.New(local.Config{})
	check(err)
	defer machine.Close()
	finished := func(text string) task.JobID {
		check(os.WriteFile("job.yaml", fmt.Appendf(nil, "program: %q\n%s\n", program, text), 0o644))
		file, err := publisher.LoadChain("job.yaml")
		check(err)
		id, err := machine.Submit(t.Context(), file)
		check(err)
		_, err = machine.Watch(t.Context(), id, nil)
		check(err)
		return id
	}

	first := finished("args: [1]\nrounds: 2")
	check(machine.Fetch(t.Context(), first, "out"))
	if err := machine.Fetch(t.Context(), finished("args: [2]\nrounds: 1"), "out"); publisher.CodeOf(err) != publisher.CodeDirectory {
		t.Errorf("fetching another chain into the same directory: %v", err)
	}
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if err := machine.Fetch(ended, first, "out"); publisher.CodeOf(err) != publisher.CodeInterrupted {
		t.Errorf("fetching with a cancelled context: %v", err)
	}
	_, err = publisher.VerifyChain(t.Context(), "out", publisher.VerifyOptions{})
	check(err)
	if info, err := os.Stat(userdir.Work("runs")); err != nil || info.Mode().Perm() != 0o700 {
		t.Errorf("the cache of results is not private: %v, %v", info, err)
	}

	finished("args: ['{x}']\nreuse: yes\nsplit: {grid: {x: 1..2}}")
	finished("args: ['{x}']\nreuse: yes\nsplit: {grid: {x: 1..3}}")
	if journals, _ := filepath.Glob(filepath.Join(userdir.Work("runs"), "*", "results")); len(journals) != 1 {
		t.Errorf("two jobs with reuse should share a journal, but have %q", journals)
	}

	check(os.WriteFile("input.txt", []byte("1\n"), 0o644))
	before, _ := filepath.Glob("/proc/self/fd/*") // only Linux has them
	const jobs = 8
	for range jobs {
		finished("args: [1]\ninputs: [input.txt]\nrounds: 1")
		id, dir := finished("args: ['{x}']\ninputs: [input.txt]\nsplit: {grid: {x: [1]}}"), t.TempDir()
		check(machine.Fetch(t.Context(), id, dir))
	}
	if after, _ := filepath.Glob("/proc/self/fd/*"); len(after) >= len(before)+jobs {
		t.Errorf("finished jobs keep files open: %d before, %d after", len(before), len(after))
	}
	check(machine.Close())
}

func TestRunResumesInTheReduction(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	program, err := filepath.Abs("testdata/add.wasm")
	check(err)
	t.Chdir(t.TempDir())
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	const text = "program: %[1]q\nargs: ['{x}']\nsplit: {grid: {x: 1..4}}\nreduce: {program: %[1]q, fan_in: 2}\n"
	check(os.WriteFile("job.yaml", fmt.Appendf(nil, text, program), 0o644))
	file, err := publisher.LoadChain("job.yaml")
	check(err)
	plan, err := file.PlanWith(t.Context(), publisher.PlanOptions{})
	check(err)
	runner, err := local.NewRunner(t.Logf)
	check(err)
	for _, interruption := range []error{context.Canceled, nil} {
		work, err := local.Open(plan, local.Options{})
		check(err)
		check(work.Save(t.Context(), "out"))
		err = work.Run(t.Context(), runner, 1, local.Watcher{Task: func(p local.Progress) error {
			if p.Level > 0 {
				return interruption
			}
			return nil
		}})
		if !errors.Is(err, interruption) {
			t.Fatalf("got %v, want %v", err, interruption)
		}
		check(errors.Join(work.Save(t.Context(), "out"), work.Save(t.Context(), "out"), work.Close(true)))
	}
	report, err := publisher.Verify(t.Context(), "out", publisher.VerifyOptions{})
	if err != nil || !report.Manifest.Complete() {
		t.Errorf("the resumed results are incomplete: %v", err)
	}
}

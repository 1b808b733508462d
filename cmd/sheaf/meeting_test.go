package main

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/examples"
	"github.com/sheafgrid/sheaf/lab/processes"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// A meeting is a cluster of three coordinators that a release has founded, with a finished job and a backup.
type meeting struct {
	*processes.Cluster
	t         *testing.T
	old, self string // the programs

	before task.JobID // the finished job, which the old program has fetched
	root   task.Digest
}

// Real volunteers finish these jobs within seconds, with the same root.
const (
	meansJob    = "examples/means/plain.yaml"
	privateJob  = "examples/means/private.yaml"
	everyoneJob = "examples/means/everyone.yaml" // it needs three accounts
	boundJob    = "examples/means/bound.yaml"    // its spot checks need two
)

// newMeeting starts two volunteers with the old program.
func newMeeting(t *testing.T) *meeting {
	needsLong(t)
	m := &meeting{t: t, old: releasedProgram(t)}
	a := &app{Context: t.Context(), Stdout: io.Discard, Stderr: io.Discard, JSON: true}
	f, end, err := processes.Temporary(a, t.TempDir(), "sheaf-meet-")
	m.must(err)
	t.Cleanup(end)
	m.Cluster = f
	m.self = filepath.Join(f.Dir, "sheaf")
	m.must(errors.Join(os.Rename(f.Binary, m.self), os.CopyFS(filepath.Join(f.Dir, "examples"), examples.Files())))
	m.writeJobs()

	m.Binary = m.old
	m.must(m.AddCoordinators(t.Context(), 3))
	m.volunteer(m.old)
	m.volunteer(m.old)
	m.before = m.submit(m.old, m.Coordinators[0], meansJob)
	m.root = done(t, f, m.before)
	m.publisher(m.old, "job", "fetch", m.before.String(), "--out", "fetched")
	m.as(m.old, "operator", "backup", "old.backup", "--account", filepath.Join("n1", "operator.key"), "--server", m.servers())
	return m
}

// writeJobs uses only keys that every release knows, apart from private.
func (m *meeting) writeJobs() {
	example, err := os.ReadFile(filepath.Join(m.Dir, "examples/means/job.yaml"))
	m.must(err)
	plain, _, _ := strings.Cut(string(example), "columns:")
	plain = strings.Replace(plain, "\npublic:", "\n# public:", 1)
	for file, text := range map[string]string{
		meansJob:    plain,
		privateJob:  plain + "private: yes\n",
		everyoneJob: strings.Replace(plain, "replicate: 2", "replicate: 3", 1),
		boundJob:    strings.Replace(plain, "replicate: 2", "bound: 1e-3", 1),
	} {
		m.must(os.WriteFile(filepath.Join(m.Dir, file), []byte(text), 0o600))
	}
}

func (m *meeting) must(err error) {
	m.t.Helper()
	if err != nil {
		m.t.Fatal(err)
	}
}

func (m *meeting) servers() string { return strings.Join(m.URLs(), ",") }

// as runs a command with a program, and returns the last line that it prints.
func (m *meeting) as(program string, args ...string) []byte {
	m.t.Helper()
	m.Binary = program
	last, err := m.Command(m.t.Context(), args...)
	m.must(err)
	return last
}

func (m *meeting) publisher(program string, args ...string) {
	m.t.Helper()
	m.as(program, slices.Concat(args, []string{"--server", m.servers(), "--account", "publisher.key"})...)
}

func (m *meeting) volunteer(program string) {
	m.t.Helper()
	m.Binary = program
	_, err := m.AddClient(fmt.Sprint("v", len(m.Clients)+1), "--cores", "1")
	m.must(err)
}

func (m *meeting) submit(program string, by *processes.Process, file string) task.JobID {
	m.t.Helper()
	args := []string{"job", "submit", file, "--json", "--server", by.URL, "--account", "publisher.key"}
	if program == m.self && file != privateJob { // the test reads jobs without a key
		args = append(args, "--public")
	}
	var submitted struct{ Job task.JobID }
	m.must(json.Unmarshal(m.as(program, args...), &submitted))
	return submitted.Job
}

// start starts stopped processes with a program.
func (m *meeting) start(program string, all ...*processes.Process) {
	m.t.Helper()
	m.Binary = program
	for _, p := range all {
		m.must(m.Start(p))
	}
}

func (m *meeting) untilCaughtUp(p *processes.Process) {
	m.t.Helper()
	if err := m.UntilCaughtUp(m.t.Context(), p, time.Minute); err != nil {
		m.t.Fatal(m.Explain(p, err))
	}
}

func (m *meeting) untilNewestVersion() {
	m.t.Helper()
	for _, p := range m.Coordinators {
		m.must(m.WaitFor(m.t.Context(), time.Minute, p.Name+" to have the newest version", func() bool {
			v, err := m.View(p.URL)
			return err == nil && v.Version == state.Newest
		}))
	}
}

// untilHandedOut waits until a volunteer has had every task of a job's first level.
func (m *meeting) untilHandedOut(job task.JobID) {
	m.t.Helper()
	m.must(m.WaitFor(m.t.Context(), time.Minute, "the tasks to be handed out", func() bool {
		var v protocol.JobView
		return m.Any(protocol.JobPath(job), &v) == nil && v.Levels[0].Begun == v.Levels[0].Tasks
	}))
}

// rescue restores a stopped coordinator's directory as its program left it.
func (m *meeting) rescue(p *processes.Process) {
	m.t.Helper()
	m.as(m.self, "operator", "restore", p.Name, "--data", m.t.TempDir(), "--fork")
}

// turn restarts a coordinator with a program.
func (m *meeting) turn(p *processes.Process, program string) {
	m.t.Helper()
	interruptAndWait(p)
	m.rescue(p)
	m.start(program, p)
	m.untilCaughtUp(p)
}

// finish waits for a job, and has a program fetch it.
func (m *meeting) finish(program string, job task.JobID) {
	m.t.Helper()
	dir := "job-" + job.String()
	m.publisher(program, "job", "watch", job.String())
	m.publisher(program, "job", "fetch", job.String(), "--out", dir)
	m.as(m.self, "verify", dir)
}

func (m *meeting) checkRoot(job task.JobID) {
	m.t.Helper()
	if got := done(m.t, m.Cluster, job); got != m.root {
		m.t.Errorf("job %s has the root %s, want %s", job, got, m.root)
	}
}

// checkStored opens what the old program wrote at the beginning, and checks that no process has come to harm.
func (m *meeting) checkStored() {
	m.t.Helper()
	m.as(m.self, "verify", "fetched")
	m.publisher(m.self, "job", "fetch", m.before.String(), "--out", "fetched") // again, over it
	m.as(m.self, "operator", "restore", "old.backup", "--data", "restored", "--fork")
	m.as(m.self, "operator", "fsck", "restored")
	if equal, _, err := m.SameState(m.t.Context()); err != nil || !equal {
		m.t.Errorf("the states are equal: %v, %v", equal, err)
	}
	for _, c := range m.Clients {
		if !c.Running() {
			m.t.Errorf("%s has ended: %s", c.Name, processes.LastWords(c.Log))
		}
	}
}

// Volunteers, publishers and coordinators of the last release and of this one work with each other.
func TestOldAndNewProgramsMeet(t *testing.T) {
	m := newMeeting(t)
	old, self := m.old, m.self
	first := m.Coordinators[0]
	second := m.Coordinators[1]
	third := m.Coordinators[2]
	m.volunteer(self)
	show := exec.CommandContext(t.Context(), self, "job", "show", m.before.String(), "--server", m.servers(), "--account", "publisher.key")
	show.Dir = m.Dir
	if out, err := show.CombinedOutput(); err != nil || strings.Contains(string(out), "sheaf: ") {
		t.Errorf("job show asks an old cluster for something new: %v: %s", err, out)
	}
	m.finish(self, m.submit(self, first, privateJob))
	m.finish(self, m.submit(self, first, everyoneJob))

	var jobs []task.JobID
	m.turn(first, self)
	jobs = append(jobs, m.submit(old, first, meansJob), m.submit(self, second, meansJob))
	hidden := m.submit(self, first, privateJob)
	m.turn(second, self)
	m.turn(first, old) // there is a way back
	jobs = append(jobs, m.submit(self, first, meansJob), m.submit(old, second, meansJob))
	m.turn(first, self)
	m.turn(third, self)
	m.untilNewestVersion()
	m.finish(old, hidden)
	m.finish(old, m.submit(old, third, privateJob))
	m.finish(old, m.submit(self, third, privateJob))
	m.finish(self, m.submit(self, third, everyoneJob))

	for _, c := range m.Clients[:2] { // in their folders
		interruptAndWait(c)
		m.start(self, c)
	}
	jobs = append(jobs, m.submit(old, third, meansJob))
	for i, job := range jobs {
		m.checkRoot(job)
		m.finish([]string{old, self}[i%2], job)
	}
	m.finish(self, m.submit(self, third, everyoneJob))
	m.checkStored()
	m.checkOldCommandsWait()
}

// checkOldCommandsWait asks a cluster of which only one coordinator has come back so far.
func (m *meeting) checkOldCommandsWait() {
	for _, p := range m.Coordinators {
		interruptAndWait(p)
	}
	first := m.Coordinators[0]
	m.start(m.self, first)
	var jobs strings.Builder
	list := exec.CommandContext(m.t.Context(), m.old, "job", "list", "--server", first.URL, "--account", "publisher.key")
	list.Dir = m.Dir
	list.Stdout = &jobs
	stderr, err := list.StderrPipe()
	m.must(errors.Join(err, list.Start()))
	said, _ := bufio.NewReader(stderr).ReadString('\n') // that it is retrying; or nothing, if it has its answer
	m.must(errors.Join(m.Start(m.Coordinators[1]), m.Start(m.Coordinators[2])))
	rest, _ := io.ReadAll(stderr)
	if err := list.Wait(); err != nil || !strings.Contains(jobs.String(), m.before.String()) {
		m.t.Errorf("%v: %s%s%s", err, said, rest, &jobs)
	}
}

// A cluster from before version 4 is refused until it has been stopped, upgraded and started. Its unfinished jobs then end.
func TestStoppedUpgrade(t *testing.T) {
	m := newMeeting(t)
	m.Binary = m.self
	_, err := m.Command(t.Context(), "job", "list", "--server", m.servers(), "--account", "publisher.key")
	if err == nil || !strings.Contains(err.Error(), "older than cluster version 4") {
		t.Errorf("got %v, want a refusal of the old cluster", err)
	}

	unfinished := m.submit(m.old, m.Coordinators[0], everyoneJob) // it waits for a third volunteer
	bounded := m.submit(m.old, m.Coordinators[0], boundJob)
	done(t, m.Cluster, bounded)
	interruptAndWait(m.Clients[0])
	halfway := m.submit(m.old, m.Coordinators[0], boundJob) // its spot checks wait for a second volunteer
	m.untilHandedOut(halfway)
	m.Coordinators[2].Kill()
	for _, p := range slices.Concat(m.Clients[1:], m.Coordinators[:2]) {
		interruptAndWait(p)
	}
	for _, p := range m.Coordinators {
		m.rescue(p)
	}
	m.start(m.self, slices.Concat(m.Coordinators, m.Clients)...)
	m.untilNewestVersion()
	m.volunteer(m.self)

	for _, job := range []task.JobID{unfinished, bounded, halfway} {
		m.finish(m.self, job)
		m.checkRoot(job)
	}
	m.as(m.self, "log", "verify", "--server", m.servers())
	m.checkRoot(m.submit(m.self, m.Coordinators[1], meansJob))
	m.checkStored()
}

package trials

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"

	"github.com/sheafgrid/sheaf/lab/kernels"
	"github.com/sheafgrid/sheaf/lab/processes"
	"github.com/sheafgrid/sheaf/lab/system"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// programs has a BOINC client compute each kind of task. Sheaf's client computes the same, and the two must agree.
func (s *boincStory) programs() {
	id := s.submitFile("examples/means")
	s.attach("boinc", s.address(), s.account("ada"), impatient...)
	s.addVolunteer("sheaf-1")
	s.agree(id, "Tasks that read some lines of a file")
	s.largeInput()
	s.saved()
	s.python()
	s.rotate()
	s.audit()
}

// agree waits for a job's end, and wants no attempt of it to be in vain.
func (s *boincStory) agree(id task.JobID, what string) protocol.JobView {
	job := s.finish(id)
	attempts := get(s.Attempts(job))
	for _, a := range attempts {
		if a.State != "valid" {
			s.problem("%s: attempt %d, by %s, is %s", what, a.Attempt, a.HostName, a.State)
		}
	}
	s.Say("%s: %d results", what, len(attempts))
	return job
}

func (s *boincStory) largeInput() {
	var lines []byte
	for i := 0; len(lines) < 2*task.PiecesFrom; i++ {
		lines = fmt.Appendf(lines, "%d,%d,1,0\n", i, i+1)
	}
	id := s.fetch("Starting task", func() task.JobID { return s.submitSum(lines, 2) })
	s.agree(id, "A task with a multipart input")
}

// saved ends the client in the middle of a program in steps, which runs until its limit on work.
func (s *boincStory) saved() {
	const file = `project: examples
program: state.wasm
split: {range: {to: 1, step: 1}}
check: {replicate: 2}
limits: {work: 30G, memory: 128MiB, output: 1KiB, wall: 30m, deadline: 1d}
`
	s.write("state.wasm", kernels.State())
	id := s.fetch("Starting task", func() task.JobID { return s.submit(file) })
	var states []string
	s.until("the task to save a checkpoint", func() bool {
		states = s.files("slots/*/*.state")
		return len(states) > 0
	})
	s.restart()
	s.until("the task to resume from its checkpoint", func() bool {
		text, _ := os.ReadFile(filepath.Join(filepath.Dir(states[0]), "stderr.txt")) // else it has not
		return bytes.Contains(text, []byte("resumes from its checkpoint"))
	})
	s.agree(id, "A task that resumed from its checkpoint after a client restart")
}

// python runs two jobs of a script. Only the first may compile the runtime.
func (s *boincStory) python() {
	const file = "project: examples\nprogram: examples/epidemic/sir.py\nargs: [\"0.3\", \"{from}\", \"0.1\"]\nsplit: {range: {from: %d, to: %d, step: 1}}\ncheck: {replicate: 2}\n"
	compiled := map[string]os.FileInfo{}
	for n := range 2 {
		id := s.fetch("Starting task", func() task.JobID { return s.submit(file, n+1, n+2) })
		job := s.agree(id, "A task in Python")
		code := s.files("projects/*/code/*")
		if len(code) == 0 || job.Levels[0].Errors > 0 {
			s.problem("the script failed, or its compiled code was not cached")
		}
		for _, path := range code {
			info := get(os.Stat(path))
			if n > 0 && !os.SameFile(info, compiled[path]) {
				s.problem("the second Python job recompiled %s", path)
			}
			compiled[path] = info
		}
	}
}

// rotate replaces the code-signing key, and signs a new version. The client runs that only if it has taken the key.
func (s *boincStory) rotate() {
	s.sheaf("operator", "boinc", "rotate", "signed", "--key", "boinc.key")
	newer := &processes.Cluster{Dir: s.Dir, Binary: s.path("newer-sheaf")}
	must(system.WriteProgram(newer.Binary, append(get(os.ReadFile(s.Binary)), 0)))
	get(newer.Command(s.Context, "operator", "boinc", "sign", "signed", "--key", "boinc.key"))
	for _, p := range s.Coordinators {
		p.Kill()
		s.startAgain(p)
	}
	id := s.fetch("Finished download of sheaf_101", func() task.JobID { return s.submitPrimes(1, 2_000_000, 2, "1G") })
	s.agree(id, "A task for a new version, signed with a new key")
}

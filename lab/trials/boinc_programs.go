package trials

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/sheafgrid/sheaf/lab/boinchost"
	"github.com/sheafgrid/sheaf/lab/kernels"
	"github.com/sheafgrid/sheaf/lab/system"
	"github.com/sheafgrid/sheaf/task"
)

// programs has a BOINC client compute each kind of task. Sheaf's client computes the same, and the two must agree.
func (s *boincStory) programs(ctx context.Context) error {
	id, err := s.SubmitJob(ctx, "examples/means", "publisher.key")
	if err != nil {
		return err
	}
	key, err := boinchost.Account(s.Context, s.Cluster, "ada")
	if err != nil {
		return err
	}
	b, err := s.attach(ctx, "boinc", key, impatient...)
	if err != nil {
		return err
	}
	if _, err := s.AddClient("sheaf-1", "--cores", "1"); err != nil {
		return err
	}
	v := &volunteer{boincStory: s, client: b, key: key}
	if err := v.agree(ctx, id, "Tasks that read some lines of a file"); err != nil {
		return err
	}
	for _, part := range []func(context.Context) error{v.largeInput, v.saved, v.python, v.rotate} {
		if err := part(ctx); err != nil {
			return err
		}
	}
	return s.audit(ctx, nil, v.jobs...)
}

// agree waits for a job's end, and wants no attempt of it to be in vain.
func (v *volunteer) agree(ctx context.Context, id task.JobID, what string) error {
	job, err := v.finish(ctx, id)
	if err != nil {
		return err
	}
	attempts, err := v.Attempts(job)
	for _, a := range attempts {
		if a.State != "valid" {
			v.problem("%s: attempt %d, by %s, is %s", what, a.Attempt, a.HostName, a.State)
		}
	}
	v.Say("%s: %d results", what, len(attempts))
	return err
}

// files are those in the client's folder that match a pattern.
func (v *volunteer) files(pattern string) []string {
	paths, _ := filepath.Glob(filepath.Join(v.client.Dir, pattern)) // the patterns are well formed
	return paths
}

func (v *volunteer) largeInput(ctx context.Context) error {
	var lines []byte
	for i := 0; len(lines) < 2*task.PiecesFrom; i++ {
		lines = fmt.Appendf(lines, "%d,%d,1,0\n", i, i+1)
	}
	id, err := v.fetch(ctx, "Starting task", func() (task.JobID, error) { return v.submitSum(ctx, lines, 2) })
	if err != nil {
		return err
	}
	return v.agree(ctx, id, "A task with a multipart input")
}

// saved ends the client in the middle of a program in steps, which runs until its limit on work.
func (v *volunteer) saved(ctx context.Context) error {
	const file = `project: examples
program: state.wasm
split: {range: {to: 1, step: 1}}
check: {replicate: 2}
limits: {work: 30G, memory: 128MiB, output: 1KiB, wall: 30m, deadline: 1d}
`
	if err := os.WriteFile(filepath.Join(v.Dir, "state.wasm"), kernels.State(), 0o644); err != nil {
		return err
	}
	id, err := v.fetch(ctx, "Starting task", func() (task.JobID, error) { return v.SubmitText(ctx, file) })
	if err != nil {
		return err
	}
	var states []string
	if err := v.until(ctx, "the task to save a checkpoint", func() bool { states = v.files("slots/*/*.state"); return len(states) > 0 }); err != nil {
		return err
	}
	said := filepath.Join(filepath.Dir(states[0]), "stderr.txt")
	if err := v.restart(ctx); err != nil {
		return err
	}
	if err := v.until(ctx, "the task to resume from its checkpoint", func() bool {
		text, _ := os.ReadFile(said) // else it has not
		return bytes.Contains(text, []byte("resumes from its checkpoint"))
	}); err != nil {
		return err
	}
	return v.agree(ctx, id, "A task that resumed from its checkpoint after a client restart")
}

// python runs two jobs of a script. Only the first may compile the runtime.
func (v *volunteer) python(ctx context.Context) error {
	const file = "project: examples\nprogram: examples/epidemic/sir.py\nargs: [\"0.3\", \"{from}\", \"0.1\"]\nsplit: {range: {from: %d, to: %d, step: 1}}\ncheck: {replicate: 2}\n"
	compiled := map[string]os.FileInfo{}
	for n := range 2 {
		id, err := v.fetch(ctx, "Starting task", func() (task.JobID, error) { return v.SubmitText(ctx, fmt.Sprintf(file, n+1, n+2)) })
		if err != nil {
			return err
		}
		if err := v.agree(ctx, id, "A task in Python"); err != nil {
			return err
		}
		code := v.files("projects/*/code/*")
		if len(code) == 0 || v.jobs[len(v.jobs)-1].Levels[0].Errors > 0 {
			v.problem("the script failed, or its compiled code was not cached")
		}
		for _, path := range code {
			info, err := os.Stat(path)
			if err != nil {
				return err
			}
			if n > 0 && !os.SameFile(info, compiled[path]) {
				v.problem("the second Python job recompiled %s", path)
			}
			compiled[path] = info
		}
	}
	return nil
}

// rotate replaces the code-signing key, and signs a new version. The client runs that only if it has taken the key.
func (v *volunteer) rotate(ctx context.Context) error {
	if _, err := v.Command(ctx, "operator", "boinc", "rotate", "signed", "--key", "boinc.key"); err != nil {
		return err
	}
	newer := filepath.Join(v.Dir, "newer-sheaf")
	program, err := os.ReadFile(v.Binary)
	if err := errors.Join(err, system.WriteProgram(newer, append(program, 0))); err != nil {
		return err
	}
	sign := exec.CommandContext(ctx, newer, "operator", "boinc", "sign", "signed", "--key", "boinc.key")
	sign.Dir = v.Dir
	if said, err := sign.CombinedOutput(); err != nil {
		return fmt.Errorf("signing a new version: %w: %s", err, said)
	}
	for _, p := range v.Coordinators {
		p.Kill()
		if err := errors.Join(v.Start(p), v.UntilCaughtUp(ctx, p, boincPatience)); err != nil {
			return err
		}
	}
	id, err := v.fetch(ctx, "Finished download of sheaf_101", func() (task.JobID, error) { return v.submit(ctx, 1, 2_000_000, 2, "1G") })
	if err != nil {
		return err
	}
	return v.agree(ctx, id, "A task for a new version, signed with a new key")
}

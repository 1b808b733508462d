package main

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/quantity"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

type operatorTaskCommand struct {
	Job   jobName `arg:"" help:"The job's id or name." placeholder:"JOB"`
	Task  uint64  `arg:"" help:"The task's number, from 0." placeholder:"TASK"`
	Level uint8   `help:"Level of the job: 0 is its split, those above are its reduction." placeholder:"N"`
	State string  `help:"Download this state, given by its digest or the beginning of it." placeholder:"DIGEST"`
	To    string  `help:"New file for the state." type:"path" placeholder:"FILE"`
	serverFlags
}

func (c *operatorTaskCommand) Run(a *app) error {
	if (c.State == "") != (c.To == "") {
		return terminal.Usagef("--state DIGEST and --to FILE belong together")
	}
	s, err := c.operator(a)
	if err != nil {
		return err
	}
	id, err := s.resolve(a, c.Job)
	if err != nil {
		return err
	}
	v, err := get[protocol.TaskView](a.Context, s, protocol.OperatorTaskPath(id, c.Level, c.Task))
	if err != nil {
		return err
	}
	if c.State != "" {
		return c.get(a, s, &v)
	}
	partings := partingsOf(v.Attempts)
	a.Print(struct {
		protocol.TaskView
		Partings []parting `json:"partings"`
	}{v, partings})
	c.show(a, &v, partings)
	return nil
}

// parting is where the results of two attempts part.
type parting struct {
	Attempts [2]task.AttemptID `json:"attempts"`
	Agreed   task.Digest       `json:"agreed,omitzero"` // the last state that both went through
	After    [2]int            `json:"after"`           // how many of its states each had gone through then
}

// partingsOf compares each result with the first that came, where both went through states and they are not the same.
func partingsOf(attempts []protocol.TrailAttempt) []parting {
	found := []parting{}
	first := -1
	for i, a := range slices.Backward(attempts) { // the latest stands first
		switch {
		case len(a.States) == 0:
		case first < 0:
			first = i
		case a.Trail != attempts[first].Trail:
			one, other := task.Trail{States: attempts[first].States}, task.Trail{States: a.States}
			k, n := one.Agreed(&other)
			p := parting{Attempts: [2]task.AttemptID{attempts[first].Attempt, a.Attempt}, After: [2]int{k + 1, n + 1}}
			if k >= 0 {
				p.Agreed = one.States[k]
			}
			found = append(found, p)
		}
	}
	return found
}

func (c *operatorTaskCommand) show(a *app, v *protocol.TaskView, partings []parting) {
	released := "not released yet"
	if v.Released {
		released = "released"
	}
	if len(v.Attempts) == 0 {
		a.Say("Nobody has got task %d of job %s yet.", v.Index, v.Job)
		return
	}
	a.Say("Task %d of job %s: %s, %s.", v.Index, v.Job, terminal.Plural(uint64(len(v.Attempts)), "attempt"), released)
	a.Say("")
	var rows [][]string
	for _, t := range v.Attempts {
		row := []string{fmt.Sprint(t.Attempt), t.HostName, t.State, "-", "-", "-", "-"}
		if t.State == "reported" || t.State == "valid" || t.State == "wrong" {
			row = append(row[:3], t.Exit.String(), quantity.WorkText(t.Work), t.Output.Short(), "-")
		}
		if n := len(t.States); n > 0 {
			row[6] = terminal.Plural(uint64(n), "state")
		}
		rows = append(rows, row)
	}
	a.Table([]string{"ATTEMPT", "HOST", "STATE", "ENDED", "WORK", "OUTPUT", "WENT THROUGH"}, rows)
	for _, p := range partings {
		a.Say("")
		if p.Agreed.IsZero() {
			a.Say("Attempts %d and %d differ before their first state.", p.Attempts[0], p.Attempts[1])
			continue
		}
		number := fmt.Sprintf("number %d of both", p.After[0])
		if p.After[0] != p.After[1] { // one went on for longer
			number = fmt.Sprintf("numbers %d and %d", p.After[0], p.After[1])
		}
		a.Say("Attempts %d and %d agree up to state %s, %s, and differ before the next.", p.Attempts[0], p.Attempts[1], p.Agreed.Short(), number)
		if !v.Released {
			a.Say("To download that state, add: --state %s --to FILE", p.Agreed.Short())
		}
	}
}

// get asks the machines that went through a state for it, one after the other.
func (c *operatorTaskCommand) get(a *app, s *session, v *protocol.TaskView) error {
	state, from, err := c.find(v)
	if err != nil {
		return err
	}
	to, fresh := fsutil.Follow(c.To), os.O_CREATE|os.O_EXCL
	if info, err := os.Stat(to); err == nil && !info.IsDir() && !info.Mode().IsRegular() {
		fresh = 0 // a pipe or a device: nothing is lost
	}
	file, err := os.OpenFile(to, fresh|os.O_WRONLY, 0o600)
	if errors.Is(err, fs.ErrExist) {
		return terminal.Usagef("--to %s: that file is there already; name one that is not", c.To)
	}
	if err != nil {
		return fmt.Errorf("file for the state: %w", err)
	}
	size, err := c.receive(a, s, state, from, file)
	if err = errors.Join(err, file.Close()); err != nil {
		if fresh != 0 {
			err = errors.Join(err, os.Remove(to))
		}
		return err
	}
	if a.JSON {
		a.Print(map[string]any{"state": state, "bytes": size, "file": c.To})
	} else {
		a.Say("State %s, %s, is in %s.", state.Short(), quantity.BytesText(size), c.To)
		if again := s.again(a.Context, v); again != "" {
			a.Say("To see which result follows from it, run this with the job's program as PROGRAM.wasm:")
			a.Say("    %s", strings.Replace(again, "--seed", "--state "+terminal.ShellWord(c.To)+" --seed", 1))
		}
	}
	return nil
}

// find is the state that is meant, and the attempts that went through it.
func (c *operatorTaskCommand) find(v *protocol.TaskView) (state task.Digest, from []task.AttemptID, err error) {
	for _, t := range v.Attempts {
		for _, d := range t.States {
			if !strings.HasPrefix(d.String(), strings.ToLower(c.State)) {
				continue
			}
			if !state.IsZero() && d != state {
				return state, nil, terminal.Usagef("--state %s: more than one state begins so; give more of its digest", c.State)
			}
			state, from = d, append(from, t.Attempt)
		}
	}
	if len(from) == 0 {
		return state, nil, terminal.Usagef("--state %s: no result of task %d names such a state; --json lists them", c.State, v.Index)
	}
	return state, from, nil
}

// receive waits for a state to come from one of the machines that went through it, and writes it.
func (c *operatorTaskCommand) receive(a *app, s *session, state task.Digest, from []task.AttemptID, to io.Writer) (int64, error) {
	ctx, cancel := context.WithTimeout(a.Context, c.Timeout)
	defer cancel()
	shown, began := &progressLine{a: a}, time.Now()
	defer shown.clear()
	var blob *remoteBlob
	var last error
	for turn := 0; ; turn++ {
		want := protocol.State{Attempt: from[turn%len(from)], Digest: state}
		blob = s.blob(a.Context, protocol.StatePath(want), s.Key)
		err := blob.open()
		if err == nil {
			break
		}
		coming := protocol.HasCode(err, protocol.CodeMissingBlob)
		if !coming && !protocol.HasCode(err, protocol.CodeConflict) || !coming && len(from) == 1 {
			return 0, err
		}
		last = err
		if turn == len(from) {
			fmt.Fprintf(a.Stderr, "Waiting up to %s for a machine that has the state.\n", quantity.DurationText(c.Timeout))
		}
		shown.show("Waiting for a machine that has the state, for %s so far.", quantity.DurationText(time.Since(began)))
		if turn%len(from) != len(from)-1 {
			continue
		}
		select {
		case <-ctx.Done():
			if a.Context.Err() != nil {
				return 0, a.Context.Err()
			}
			return 0, fmt.Errorf("no machine has sent the state in %s (--timeout); the cluster goes on asking for it, so try again later: %w", quantity.DurationText(c.Timeout), last)
		case <-time.After(time.Second):
		}
	}
	defer blob.Close()
	sum := sha256.New()
	n, err := io.Copy(io.MultiWriter(to, sum), blob)
	if err == nil && task.Digest(sum.Sum(nil)) != state {
		err = fmt.Errorf("state %s came with other bytes", state.Short())
	}
	return n, err
}

// again is the command that runs the task here, or "" where its arguments follow from more than the specification.
func (s *session) again(ctx context.Context, v *protocol.TaskView) string {
	kinds := []taskError{{Level: v.Level, First: v.Index}}
	s.addAgain(ctx, protocol.JobView{Job: v.Job}, kinds)
	return kinds[0].Again
}

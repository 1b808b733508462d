package operator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/cmd/sheaf/cli"
	"github.com/sheafgrid/sheaf/cmd/sheaf/cli/operate"
	"github.com/sheafgrid/sheaf/coordinator/admin"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/integrity/hashing"
	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher/account"
	"github.com/sheafgrid/sheaf/task"
)

type taskCommand struct {
	Job   string `arg:"" help:"The job's ID or name." placeholder:"JOB"`
	Task  uint64 `arg:"" help:"The task's index, counting from 0." placeholder:"TASK"`
	Level uint8  `help:"Level of the job: 0 for its own tasks, higher for its reduction." placeholder:"N"`
	State string `help:"Download the checkpoint with this digest or digest prefix." placeholder:"DIGEST"`
	To    string `help:"New file to save the checkpoint in." type:"path" placeholder:"FILE"`
	operate.Flags
}

func (c *taskCommand) Run(a *app) error {
	if (c.State == "") != (c.To == "") {
		return terminal.Usagef("--state DIGEST and --to FILE must be used together")
	}
	s, err := c.Operator(a)
	if err != nil {
		return err
	}
	id, err := cli.NewSession(s.Account).Resolve(a, c.Job)
	if err != nil {
		return err
	}
	v, err := account.Get[protocol.TaskView](a.Context, s.Account, protocol.OperatorTaskPath(id, c.Level, c.Task))
	if err != nil {
		return err
	}
	if c.State != "" {
		return c.download(a, s, &v)
	}
	divergences := admin.Divergences(v.Attempts)
	a.Print(struct {
		protocol.TaskView
		Divergences []admin.Divergence `json:"partings"`
	}{v, divergences})
	showTask(a, &v, divergences)
	return nil
}

func showTask(a *app, v *protocol.TaskView, divergences []admin.Divergence) {
	released := "not released yet"
	if v.Released {
		released = "released"
	}
	if len(v.Attempts) == 0 {
		a.Say("Task %d of job %s has not been assigned yet.", v.Index, v.Job)
		return
	}
	a.Say("Task %d of job %s: %s, %s.", v.Index, v.Job, terminal.Plural(len(v.Attempts), "attempt"), released)
	a.Say("")
	var rows [][]string
	for _, t := range v.Attempts {
		row := []string{fmt.Sprint(t.Attempt), t.HostName, t.State, "-", "-", "-", "-"}
		if t.State == "reported" || t.State == "valid" || t.State == "wrong" {
			row = append(row[:3], t.Exit.String(), quantity.WorkText(t.Work), t.Output.Short(), "-")
		}
		if n := len(t.States); n > 0 {
			row[6] = terminal.Plural(n, "checkpoint")
		}
		rows = append(rows, row)
	}
	a.Table([]string{"ATTEMPT", "HOST", "STATE", "ENDED", "WORK", "OUTPUT", "CHECKPOINTS"}, rows)
	for _, p := range divergences {
		a.Say("")
		if p.Agreed.IsZero() {
			a.Say("Attempts %d and %d diverge before their first checkpoint.", p.Attempts[0], p.Attempts[1])
			continue
		}
		number := fmt.Sprintf("number %d in both", p.After[0])
		if p.After[0] != p.After[1] { // one attempt saved more checkpoints
			number = fmt.Sprintf("numbers %d and %d", p.After[0], p.After[1])
		}
		a.Say("Attempts %d and %d agree up to checkpoint %s (%s), and diverge before the next.", p.Attempts[0], p.Attempts[1], p.Agreed.Short(), number)
		if !v.Released {
			a.Say("To download that checkpoint, add: --state %s --to FILE", p.Agreed.Short())
		}
	}
}

// download saves the checkpoint that --state names in a new file.
func (c *taskCommand) download(a *app, s *session, v *protocol.TaskView) error {
	state, from, err := admin.FindState(v, c.State)
	if err != nil {
		return err
	}
	to, fresh := fsutil.Follow(c.To), os.O_CREATE|os.O_EXCL
	if info, err := os.Stat(to); err == nil && !info.IsDir() && !info.Mode().IsRegular() {
		fresh = 0 // writing to a pipe or a device overwrites nothing
	}
	file, err := os.OpenFile(to, fresh|os.O_WRONLY, 0o600)
	if errors.Is(err, fs.ErrExist) {
		return terminal.Usagef("--to %s: the file already exists; choose another name", c.To)
	}
	if err != nil {
		return fmt.Errorf("checkpoint file: %w", err)
	}
	size, err := c.receive(a, s, state, from, file)
	if err = errors.Join(err, file.Close()); err != nil {
		if fresh != 0 {
			err = errors.Join(err, os.Remove(to))
		}
		return err
	}
	if a.JSON {
		a.Print(struct {
			Bytes int64       `json:"bytes"`
			File  string      `json:"file"`
			State task.Digest `json:"state"`
		}{size, c.To, state})
	} else {
		a.Say("Saved checkpoint %s (%s) to %s.", state.Short(), quantity.BytesText(size), c.To)
		if again := s.RerunCommand(a.Context, v.Job, v.Level, v.Index); again != "" {
			a.Say("To see which result the checkpoint leads to, run this command, replacing PROGRAM.wasm with the job's program:")
			a.Say("    %s", strings.Replace(again, "--seed", "--state "+terminal.ShellWord(c.To)+" --seed", 1))
		}
	}
	return nil
}

// receive asks the machines of the given attempts in turn until a machine sends the checkpoint. It copies the
// checkpoint and verifies its digest.
func (c *taskCommand) receive(a *app, s *session, state task.Digest, from []task.AttemptID, to io.Writer) (int64, error) {
	ctx, cancel := context.WithTimeout(a.Context, c.Timeout)
	defer cancel()
	began := time.Now()
	show, erase := a.StatusLine()
	defer erase()
	var blob *account.Stream
	for turn := 0; ; turn++ {
		want := protocol.State{Attempt: from[turn%len(from)], Digest: state}
		var err error
		blob, err = s.Open(a.Context, protocol.StatePath(want), 0, s.Key)
		if err == nil {
			break
		}
		// After a conflict, another attempt may still have the checkpoint.
		retry := protocol.HasCode(err, protocol.CodeMissingBlob) || protocol.HasCode(err, protocol.CodeConflict) && len(from) > 1
		if !retry {
			return 0, err
		}
		if turn == len(from) {
			fmt.Fprintf(a.Stderr, "Waiting up to %s for a machine that has the checkpoint.\n", quantity.DurationText(c.Timeout))
		}
		show("Waiting for a machine that has the checkpoint (%s so far).", quantity.DurationText(time.Since(began)))
		if turn%len(from) != len(from)-1 {
			continue
		}
		if !pace.Sleep(ctx, time.Second) {
			return 0, cmp.Or(a.Context.Err(), fmt.Errorf("no machine sent the checkpoint within %s (--timeout); the cluster will keep requesting it, so try again later: %w", quantity.DurationText(c.Timeout), err))
		}
	}
	defer blob.Close()
	sum := hashing.New()
	n, err := io.Copy(io.MultiWriter(to, sum), blob)
	if err == nil && sum.Digest() != state {
		err = fmt.Errorf("downloaded checkpoint %s does not match its digest", state.Short())
	}
	return n, err
}

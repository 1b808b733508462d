package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"golang.org/x/term"

	"github.com/sheafgrid/sheaf/client/control"
	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/internal/terminal"
)

type clientTopCommand struct{ steerFlags }

// topEvery is how often the view is drawn anew.
const topEvery = time.Second

// Run shows the client until q is pressed.
func (c *clientTopCommand) Run(a *app) error {
	in, isFile := a.Stdin.(*os.File)
	if _, people := a.Width(); !people || !isFile || !term.IsTerminal(int(in.Fd())) {
		return terminal.Usagef("this view needs a terminal; elsewhere there is sheaf client status, with --json for programs")
	}
	if _, err := control.Ask(a.Context, c.Data, nil); err != nil {
		return notRunning(err)
	}
	before, err := term.MakeRaw(int(in.Fd()))
	if err != nil {
		return err
	}
	fmt.Fprint(a.Stdout, "\x1b[?1049h\x1b[?25l") // a screen of its own, without a cursor
	defer func() {
		fmt.Fprint(a.Stdout, "\x1b[?25h\x1b[?1049l")
		_ = term.Restore(int(in.Fd()), before) // it had this state before
	}()
	return c.watch(a, keysOf(in))
}

// keysOf passes on what is typed. Its goroutine ends with the program: a read cannot be called off.
func keysOf(in *os.File) <-chan byte {
	keys := make(chan byte)
	go func() {
		defer close(keys)
		b := make([]byte, 1)
		for {
			if n, err := in.Read(b); err != nil || n == 0 {
				return
			}
			keys <- b[0]
		}
	}()
	return keys
}

func (c *clientTopCommand) watch(a *app, keys <-chan byte) error {
	tick := time.NewTicker(topEvery)
	defer tick.Stop()
	said := ""
	for {
		s, err := control.Ask(a.Context, c.Data, nil)
		if errors.Is(err, control.ErrNotRunning) {
			return errors.New("the client has ended")
		}
		if err != nil {
			return err
		}
		lines, _ := control.AskLog(a.Context, c.Data) // the rest is there without them
		width, height, err := term.GetSize(int(a.Stdout.(*os.File).Fd()))
		if err != nil {
			return err
		}
		screen := topLines(s, lines, time.Now(), width, height)
		if said != "" {
			screen[len(screen)-1] = terminal.ClipLine(said, width)
		}
		fmt.Fprintf(a.Stdout, "\x1b[H%s\x1b[J", strings.Join(screen, "\x1b[K\r\n"))
		select {
		case <-a.Context.Done():
			return nil
		case <-tick.C:
		case key, open := <-keys:
			const ctrlC = 3
			if !open || key == 'q' || key == ctrlC {
				return nil
			}
			said = c.press(a.Context, key, s)
		}
	}
}

// press does what a key stands for, and says what went wrong.
func (c *clientTopCommand) press(ctx context.Context, key byte, s control.Status) string {
	change := control.Change{}
	switch key {
	case 'p':
		paused, no := !s.Rules.Paused && !s.Rules.Finishing, false
		change.Paused, change.Finishing = &paused, &no
	case 'f':
		yes := true
		change.Finishing = &yes
	default:
		return ""
	}
	if _, err := control.Ask(ctx, c.Data, &change); err != nil {
		return err.Error()
	}
	return ""
}

// topLines are the lines of the view, as many as fit.
func topLines(s control.Status, log []control.Line, now time.Time, width, height int) []string {
	state := "Resting"
	switch {
	case s.Rules.Paused:
		state = "Paused"
	case s.Rules.Finishing:
		state = "Finishing"
	case s.Busy, s.Code == plan.CodeComputing: // earlier clients do not say the first
		state = "Computing"
	}
	clock := now.Format("15:04:05")
	name := terminal.ClipLine(s.Host+", of "+s.Account, width-len(clock)-2)
	lines := []string{name + strings.Repeat(" ", max(1, width-len([]rune(name))-len(clock))) + clock, "", "\x1b[1m" + state + "\x1b[0m"}
	lines = append(lines, terminal.Wrapped(s.Text, width)...)
	lines = append(lines, "")
	const keys = 2                                               // the last lines
	slices.SortStableFunc(s.Tasks, func(a, b control.Task) int { // what runs comes first
		switch {
		case a.Runs == b.Runs:
			return 0
		case a.Runs:
			return -1
		}
		return 1
	})
	names := 28 // how wide they are; a cluster's address makes them longer
	for _, t := range s.Tasks {
		names = max(names, min(len(taskName(t, width))+1, width/2))
	}
	left := height - len(lines) - keys
	for i, t := range s.Tasks {
		if i >= max(left-4, 1) && len(s.Tasks) > i+1 {
			lines = append(lines, fmt.Sprintf("  and %d more", len(s.Tasks)-i))
			break
		}
		lines = append(lines, taskLine(t, names, width))
	}
	if len(s.Tasks) > 0 {
		lines = append(lines, "")
	}
	lines = append(lines, terminal.ClipLine(fmt.Sprintf("  %s since it was started, %d taken by the cluster so far", terminal.Plural(s.Computed, "result"), s.Accepted), width), "")
	for _, l := range log {
		if len(lines) >= height-keys {
			break
		}
		lines = append(lines, terminal.ClipLine("  "+l.At.Local().Format("15:04:05")+"  "+l.Text, width))
	}
	lines = lines[:min(len(lines), max(height-keys, 1))]
	for len(lines) < height-1 {
		lines = append(lines, "")
	}
	verb := "pause"
	if s.Rules.Paused || s.Rules.Finishing {
		verb = "go on"
	}
	return append(lines, terminal.ClipLine("p "+verb+"   f finish, then end   q leave this view", width))
}

// taskName names a task in so many letters. Its number stays: that tells it from the next one.
func taskName(t control.Task, width int) string {
	number := fmt.Sprintf(" %d", t.Index)
	return terminal.ClipLine(t.Project+"/"+t.App, width-len(number)) + number
}

// taskLine is one task: how far it is, or why it waits.
func taskLine(t control.Task, names, width int) string {
	name := fmt.Sprintf("  %-*s ", names, taskName(t, names))
	switch {
	case t.Runs && t.Percent() > 0:
		text := fmt.Sprintf("%s%s %3d %%  %s", name, terminal.Bar(uint64(t.Percent()), 100, 20), t.Percent(), secondsText(t.Seconds))
		if t.Left != nil {
			text += ", " + secondsText(*t.Left) + " left"
		}
		return terminal.ClipLine(text, width)
	case t.Runs:
		return terminal.ClipLine(fmt.Sprintf("%srunning for %s; how long it takes is not known yet", name, secondsText(t.Seconds)), width)
	}
	return terminal.ClipLine(name+t.Text, width)
}

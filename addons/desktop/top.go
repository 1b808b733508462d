package desktop

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"golang.org/x/term"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/internal/terminal"
)

type topCommand struct{ dataFlag }

// Run shows a live view of the client until q is pressed.
func (c *topCommand) Run(a *app) error {
	in, isFile := a.Stdin.(*os.File)
	if _, people := a.Width(); !people || !isFile || !term.IsTerminal(int(in.Fd())) {
		return terminal.Usagef("this command needs a terminal; use sheaf client status instead, with --json for scripts")
	}
	if _, err := control.Ask(a.Context, c.Data, nil); err != nil {
		return notRunning(err)
	}
	before, err := term.MakeRaw(int(in.Fd()))
	if err != nil {
		return err
	}
	fmt.Fprint(a.Stdout, "\x1b[?1049h\x1b[?25l") // switch to the alternate screen and hide the cursor
	defer func() {
		fmt.Fprint(a.Stdout, "\x1b[?25h\x1b[?1049l")
		_ = term.Restore(int(in.Fd()), before) // nothing can be done about a failure
	}()
	return c.watch(a, readKeys(in))
}

// readKeys returns the keys that the user presses. Its goroutine lives until the process exits, because a read from a
// terminal cannot be cancelled.
func readKeys(in *os.File) <-chan byte {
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

// watch redraws the view every second, and after each key.
func (c *topCommand) watch(a *app, keys <-chan byte) error {
	var keyErr error // from the last key; shown in place of the list of keys
	for {
		s, err := control.Ask(a.Context, c.Data, nil)
		if errors.Is(err, control.ErrNotRunning) {
			return errors.New("the client has exited")
		}
		if err != nil {
			return err
		}
		lines, _ := control.AskLog(a.Context, c.Data) // the view is useful even without the log
		width, height, err := term.GetSize(int(a.StdoutFile().Fd()))
		if err != nil {
			return err
		}
		screen := topLines(s, lines, time.Now(), width, height)
		if keyErr != nil {
			screen[len(screen)-1] = terminal.ClipLine(keyErr.Error(), width)
		}
		fmt.Fprintf(a.Stdout, "\x1b[H%s\x1b[J", strings.Join(screen, "\x1b[K\r\n"))
		select {
		case <-a.Context.Done():
			return nil
		case <-time.After(time.Second):
		case key, open := <-keys:
			const ctrlC = 3
			if !open || key == 'q' || key == ctrlC {
				return nil
			}
			keyErr = nil
			switch key {
			case 'p':
				_, keyErr = control.Ask(a.Context, c.Data, &control.Change{Paused: new(!s.Rules.Paused && !s.Rules.Finishing), Finishing: new(false)})
			case 'f':
				_, keyErr = control.Ask(a.Context, c.Data, &control.Change{Finishing: new(true)})
			}
		}
	}
}

// topLines lays out the view so that it fills a terminal of the given size.
func topLines(s control.Status, log []control.Line, now time.Time, width, height int) []string {
	verb := "pause"
	if s.Rules.Paused || s.Rules.Finishing {
		verb = "resume"
	}
	clock := now.Format("15:04:05")
	name := terminal.ClipLine(s.Host+", account "+s.Account, width-len(clock)-2)
	lines := []string{name + strings.Repeat(" ", max(1, width-len([]rune(name))-len(clock))) + clock, "", "\x1b[1m" + terminal.ClipLine("Sheaf is "+s.Activity(), width) + "\x1b[0m"}
	lines = append(lines, terminal.Wrapped(s.Text, width)...)
	lines = append(lines, "")
	const keys = 2 // lines reserved for the list of keys
	s.Tasks = append(s.Running(), s.Waiting()...)
	names := 28 // width of the name column, which grows for names with a cluster's address
	for _, t := range s.Tasks {
		names = max(names, min(len(taskName(t, width))+1, width/2))
	}
	left := height - len(lines) - keys
	for i, t := range s.Tasks {
		if i >= max(left-4, 1) && len(s.Tasks) > i+1 {
			lines = append(lines, fmt.Sprintf("  and %d more", len(s.Tasks)-i))
			break
		}
		lines = append(lines, terminal.ClipLine(fmt.Sprintf("  %-*s %s", names, taskName(t, names), taskProgress(t)), width))
	}
	if len(s.Tasks) > 0 {
		lines = append(lines, "")
	}
	lines = append(lines, terminal.ClipLine("  "+s.ResultsText(), width), "")
	for _, l := range firstN(log, height) {
		lines = append(lines, terminal.ClipLine("  "+l.At.Local().Format("15:04:05")+"  "+l.Text, width))
	}
	lines = firstN(lines, max(height-keys, 1))
	for len(lines) < height-1 {
		lines = append(lines, "")
	}
	return append(lines, terminal.ClipLine("p "+verb+"   f finish and exit   q quit this view", width))
}

// taskName returns a task's name, shortened to width. The index is never cut, because it tells tasks apart.
func taskName(t control.Task, width int) string {
	number := fmt.Sprintf(" %d", t.Index)
	return terminal.ClipLine(t.Program(), width-len(number)) + number
}

// taskProgress puts a bar before the progress of a running task, if its percentage is known.
func taskProgress(t control.Task) string {
	if percent := t.Percent(); t.Runs && percent > 0 {
		return fmt.Sprintf("%s %3d %%  %s", terminal.Bar(uint64(percent), 100, 10), percent, t.Progress())
	}
	return t.Progress()
}

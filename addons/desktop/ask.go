package desktop

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/addons/desktop/manage"
	"github.com/sheafgrid/sheaf/addons/desktop/rules"
	"github.com/sheafgrid/sheaf/addons/desktop/service"
)

// dataFlag selects the client that a command is about.
type dataFlag struct {
	Data string `help:"The client's data directory. Default: ${default}." default:"${clientHere}" type:"path" placeholder:"DIR"`
}

// ask applies the change, if any, and returns the client's status. If the client is not running, the change takes
// effect at its next start.
func (f *dataFlag) ask(a *app, change *control.Change) (s control.Status, running bool, err error) {
	ctx, cancel := context.WithTimeout(a.Context, 10*time.Second)
	defer cancel()
	s, err = control.Ask(ctx, f.Data, change)
	if !errors.Is(err, control.ErrNotRunning) {
		return s, true, err
	}
	s, err = manage.AskStopped(f.Data, change, checkDataDir)
	s.Text = a.Rewritten(service.StoppedText(f.Data))
	return s, false, err
}

// change applies a change, and prints done.
func (f *dataFlag) change(a *app, change control.Change, done string) error {
	return f.changeAndShow(a, change, func(control.Rules) { a.Say("%s", done) })
}

// changeAndShow applies a change, and calls show to print the resulting rules.
func (f *dataFlag) changeAndShow(a *app, change control.Change, show func(control.Rules)) error {
	aside := rules.Aside(manage.RulesFile(f.Data))
	before, _ := os.Stat(aside)
	s, running, err := f.ask(a, &change)
	if err != nil {
		return err
	}
	a.Print(s)
	show(s.Rules)
	if now, err := os.Stat(aside); err == nil && !os.SameFile(before, now) {
		a.Say("The rules file had to be rewritten. The old file, with your comments, is saved as %s.", aside)
	}
	if !running {
		a.Say("No client is running in %s. The change takes effect when the client starts.", f.Data)
	}
	return nil
}

// read queries a running client, allowing enough time for the client to ask its cluster.
func read[T any](a *app, data string, ask func(context.Context, string) (T, error)) (T, error) {
	ctx, cancel := context.WithTimeout(a.Context, 20*time.Second)
	defer cancel()
	v, err := ask(ctx, data)
	return v, notRunning(err)
}

// notRunning adds advice on starting the client to control.ErrNotRunning, and returns other errors unchanged.
func notRunning(err error) error {
	if errors.Is(err, control.ErrNotRunning) {
		return fmt.Errorf("%w. Start it with: sheaf client", err)
	}
	return err
}

// sayKnown prints each text that is not empty.
func sayKnown(a *app, texts ...string) {
	for _, text := range texts {
		if text != "" {
			a.Say("%s", text)
		}
	}
}

// itemIfKnown prints an item, unless its text is empty.
func itemIfKnown(a *app, name, text string) {
	if text != "" {
		a.Item(name, "%s", text)
	}
}

package terminal

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"strings"

	"golang.org/x/term"
)

// CanAsk reports whether a person is at the keyboard.
func (a *Terminal) CanAsk() bool {
	keyboard, ok := a.Stdin.(*os.File)
	_, people := a.Width()
	return people && ok && term.IsTerminal(int(keyboard.Fd()))
}

// Ask asks a yes-or-no question. It returns nil for yes, and the error no for any other answer.
func (a *Terminal) Ask(question string, no error) error {
	fmt.Fprintf(a.Stdout, "%s [y/N] ", question)
	answer := make(chan string, 1)
	go func() {
		line, _ := bufio.NewReader(a.Stdin).ReadString('\n')
		answer <- strings.ToLower(strings.TrimSpace(line))
	}()
	select {
	case <-a.Context.Done():
		return a.Context.Err()
	case said := <-answer:
		if said == "y" || said == "yes" {
			return nil
		}
		return no
	}
}

// Confirm asks before a change that cannot be undone, unless yes is set. Scripts must pass --yes.
func (a *Terminal) Confirm(yes bool, question string) error {
	if yes {
		return nil
	}
	if !a.CanAsk() {
		return Usagef("nothing was changed; add --yes to proceed")
	}
	return a.Ask(question, errors.New("nothing was changed"))
}

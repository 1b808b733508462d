package slurm

import (
	"context"
	"path"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/addons/cpython"
)

// A script that a program starts is read like any other program, but is sent only if its files may be public.

func isScript(word string) bool { return cpython.IsScript(word) || path.Ext(word) == ".sh" }

func commandWords(line string) []string {
	return strings.FieldsFunc(line, func(c rune) bool { return strings.ContainsRune(" \t\"'`;&|()<>", c) })
}

// startedCalls returns a call for each script and module in the command lines that a program runs.
func (p program) startedCalls() (calls []call) {
	for _, line := range p.Commands {
		words := commandWords(line)
		for i, word := range words {
			c := p.call
			c.started, c.program, c.module = true, word, i > 0 && words[i-1] == "-m"
			if rest, beside := strings.CutPrefix(word, cpython.ScriptDir); beside {
				c.program = path.Join(p.home, rest)
			} else if !c.module {
				c.program = path.Join(p.dir, word)
			}
			if c.module || isScript(word) {
				calls = append(calls, c)
			}
		}
	}
	return calls
}

// mayTravel reports whether a program is local, and none of its files is withheld.
func (t *translator) mayTravel(ctx context.Context, p program) bool {
	var roots []string
	for _, file := range p.paths {
		roots = append(roots, t.local(file))
	}
	shared := t.shareable(ctx, p.line, roots)
	return p.file != "" && every(p.paths, func(file string) bool { return slices.Contains(shared, file) })
}

// noteUnfollowed names the scripts that a program may start, but whose needs are unknown.
func (t *translator) noteUnfollowed(p *program, programs []program) {
	if !p.Foreign {
		return
	}
	for _, word := range commandWords(strings.Join(p.Literals, " ")) {
		followed := func(other program) bool { return cpython.IsScript(word) && path.Base(other.file) == path.Base(word) }
		if isScript(word) && !slices.ContainsFunc(programs, followed) {
			p.plain = false // the launcher keeps every file in its place, so those that the user adds replace no module
			t.notes[topic{p.line, word}] = "the program may start " + show(word) + ", whose needs are unknown; if it does, check that inputs: and requirements: have that script and all that it uses"
		}
	}
}

package cluster

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/publisher/software"
	"github.com/sheafgrid/sheaf/task"
)

// RerunCommand returns a command that runs a task on this machine, or "" if the job's specification does not say enough.
func (c *Client) RerunCommand(ctx context.Context, id task.JobID, level uint8, index uint64) string {
	kinds := []Failure{{Level: level, First: index}}
	c.addAgain(ctx, id, kinds)
	return kinds[0].Again
}

// runAgain returns the command that runs a task exactly as a volunteer did.
func runAgain(t *task.Task) string {
	words, args := programWords(t)
	words = append(words, fmt.Sprintf("--seed %d --work %d --memory %s", t.Seed, t.Limits.Work, quantity.SizeFlagText(t.Limits.Memory)))
	if t.Limits.Output != 64<<20 { // the default
		words = append(words, "--output "+quantity.SizeFlagText(t.Limits.Output))
	}
	if t.Limits.Tensors > 0 {
		words = append(words, "--tensors "+quantity.SizeFlagText(t.Limits.Tensors))
	}
	if wall := time.Duration(t.Limits.Wall) * time.Millisecond; wall != time.Hour { // the default
		words = append(words, "--wall "+wall.String())
	}
	if len(args) > 0 {
		words = append(words, "--")
	}
	for _, arg := range args {
		words = append(words, terminal.ShellWord(arg))
	}
	return strings.Join(words, " ")
}

// programWords returns the start of that command, and the program's arguments. A script's modules need not be named.
func programWords(t *task.Task) (words, args []string) {
	words, args = []string{"sheaf task run", "PROGRAM.wasm"}, t.Args
	inputs := slices.Clone(t.Inputs)
	isLock := func(in task.InputRange) bool { return in.Path == task.LockInput }
	start, module := software.ScriptCommand(args, task.IsImage(t.Meter))
	script := start > 0 && module == ""
	switch {
	case task.IsImage2(t.Meter) && slices.ContainsFunc(inputs, isLock):
		if script {
			args = args[1:]
		}
		inputs = slices.DeleteFunc(inputs, func(in task.InputRange) bool { return isLock(in) || in.Path == args[0] })
		words[1], args = terminal.ShellWord(args[0])+" --requirements LOCK", args[1:]
	case software.RunsExecutable(args):
		words[1], args = "PROGRAM", args[1:]
	case task.IsImage(t.Meter):
		words[1], script = "IMAGE.tar", false
	case script:
		words[1], args = terminal.ShellWord(strings.TrimPrefix(args[0], "/in/")), args[1:]
	}
	if script {
		packages := func(in task.InputRange) bool { return in.Path == "packages.zip" }
		if slices.ContainsFunc(inputs, packages) {
			words = append(words, "--package PACKAGE")
		}
		inputs = slices.DeleteFunc(inputs, func(in task.InputRange) bool { return packages(in) || strings.HasSuffix(in.Path, ".py") })
	}
	if len(inputs) > 0 {
		words = append(words, "--in DIR")
	}
	if wasm.ContractOf(t.Meter) == wasm.W2 {
		words = append(words, "--contract w2")
	}
	if t.Stdin != "" {
		words = append(words, "--stdin "+terminal.ShellWord("DIR/"+t.Stdin))
	}
	setup := t.Setup.OrZero()
	for _, variable := range setup.Env {
		words = append(words, "--env "+terminal.ShellWord(variable))
	}
	for _, dir := range setup.Dirs {
		words = append(words, "--mkdir "+terminal.ShellWord(dir))
	}
	return words, args
}

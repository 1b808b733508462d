package main

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/alecthomas/kong"

	"github.com/sheafgrid/sheaf/internal/terminal"
)

// fewFlags is how many flags a command can have before its help leaves out the rare ones.
const fewFlags = 10

// helpAllFlag is --help-all.
type helpAllFlag bool

// BeforeReset is called by kong before it checks for missing arguments.
func (helpAllFlag) BeforeReset(ctx *kong.Context) error {
	defer ctx.Exit(terminal.ExitOK)
	return ctx.PrintUsage(false)
}

// printHelp prints a command's help. Without --help-all, it leaves out the flags that have the struct tag "rare". They
// are hidden only here, so the reference, the man pages and shell completion include them.
func printHelp(options kong.HelpOptions, ctx *kong.Context) error {
	command, omitted := cmp.Or(ctx.Selected(), ctx.Model.Node), 0
	all := slices.ContainsFunc(ctx.Path, func(p *kong.Path) bool { return p.Flag != nil && p.Flag.Name == "help-all" })
	for _, f := range command.Flags {
		if !all && len(command.Flags) > fewFlags && f.Tag.Has("rare") {
			f.Hidden = true
			omitted++
		}
	}
	err := kong.DefaultHelpPrinter(options, ctx)
	if err == nil && omitted > 0 {
		_, err = fmt.Fprintf(ctx.Stdout, "\nTo see %s, run: %s --help-all\n", terminal.Plural(omitted, "more flag"), command.FullPath())
	}
	return err
}

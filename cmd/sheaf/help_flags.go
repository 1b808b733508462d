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

// IgnoreDefault tells kong to explain a group of commands, rather than the group's default command.
func (helpAllFlag) IgnoreDefault() {}

// BeforeReset is called by kong before it checks for missing arguments.
func (helpAllFlag) BeforeReset(ctx *kong.Context) error {
	if hasFlag(ctx, "help") || ctx.Command() == "help <command>" { // both print the help themselves
		return nil
	}
	defer ctx.Exit(terminal.ExitOK)
	return ctx.PrintUsage(false)
}

func hasFlag(ctx *kong.Context, name string) bool {
	return slices.ContainsFunc(ctx.Path, func(p *kong.Path) bool { return p.Flag != nil && p.Flag.Name == name })
}

// printHelp prints a command's help. Without --help-all, it leaves out the flags that have the struct tag "rare". They
// are hidden only here, so the reference, the man pages and shell completion include them.
func printHelp(options kong.HelpOptions, ctx *kong.Context) error {
	command, omitted := cmp.Or(ctx.Selected(), ctx.Model.Node), 0
	all := hasFlag(ctx, "help-all")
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

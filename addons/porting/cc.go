package porting

import (
	"errors"
	"path/filepath"
	"slices"

	"github.com/sheafgrid/sheaf/addons/porting/clang"
	"github.com/sheafgrid/sheaf/cmd/sheaf/cli"
	"github.com/sheafgrid/sheaf/internal/fsutil/userdir"
	"github.com/sheafgrid/sheaf/internal/terminal"
)

type compilerArguments struct {
	Args []string `arg:"" optional:"" help:"Files and flags, as for gcc or clang." placeholder:"ARGUMENT"`
}

// The commands sheaf cc and sheaf c++.
type (
	CCCommand  compilerArguments
	CXXCommand compilerArguments
)

func (c *CCCommand) Run(a *app) error  { return compile(a, "cc", clang.C, c.Args) }
func (c *CXXCommand) Run(a *app) error { return compile(a, "c++", clang.CPlusPlus, c.Args) }

// compile runs clang for the command with the given name.
func compile(a *app, name string, language clang.Language, args []string) error {
	if len(args) == 0 {
		return terminal.Usagef("specify the files to compile; see: sheaf %s --help", name)
	}
	if len(args) == 1 && slices.Contains([]string{"--help", "--help-all", "-h"}, args[0]) { // the parser passes even these flags through
		return cli.ShowHelp(name)
	}
	places, err := clang.DefaultPlaces()
	if err != nil {
		return err
	}
	t, err := clang.Find(places, language)
	if err != nil {
		return err
	}
	cache := userdir.Cache()
	if cache == "" {
		return errors.New("there is no cache directory; set XDG_CACHE_HOME to a directory where the compiler's headers can be stored")
	}
	command := clang.Command{
		Language: language, Args: args, Cache: filepath.Join(cache, "cc"), Stdin: a.Stdin, Stdout: a.Stdout, Stderr: a.Stderr,
	}
	if a.JSON {
		command.Stdout = a.Stderr
	}
	switch err := t.Run(a.Context, command); {
	case err == nil:
		a.Print(struct {
			Compiler string `json:"compiler"`
			OK       bool   `json:"ok"`
		}{t.Clang, true})
		return nil
	case errors.Is(err, clang.ErrFailed) && errors.Unwrap(err) == nil && !a.JSON:
		return terminal.Told(terminal.ExitFailed) // the compiler has printed the error
	default:
		return err
	}
}

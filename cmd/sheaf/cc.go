package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"

	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/publisher/toolchain"
)

type compilerArguments struct {
	Args []string `arg:"" optional:"" help:"Files and flags, as for gcc or clang." placeholder:"ARGUMENT"`
}

type (
	ccCommand  compilerArguments
	cxxCommand compilerArguments
)

func (c *ccCommand) Run(a *app) error  { return compile(a, "cc", toolchain.C, c.Args) }
func (c *cxxCommand) Run(a *app) error { return compile(a, "c++", toolchain.CPlusPlus, c.Args) }

func compile(a *app, name string, language toolchain.Language, args []string) error {
	if len(args) == 0 {
		return terminal.Usagef("name the files to compile; see: sheaf %s --help", name)
	}
	if slices.Equal(args, []string{"--help"}) || slices.Equal(args, []string{"-h"}) { // all flags are passed on, these too
		return (&helpCommand{Command: []string{name}}).Run(a)
	}
	places, err := compilerPlaces()
	if err != nil {
		return err
	}
	t, err := toolchain.Find(places, language)
	if err != nil {
		return err
	}
	cache, err := os.UserCacheDir()
	if err != nil {
		return fmt.Errorf("%w; set XDG_CACHE_HOME to a folder that can keep the compiler's headers", err)
	}
	command := toolchain.Command{
		Language: language, Args: args, Cache: filepath.Join(cache, "sheaf", "cc"), Stdin: a.Stdin, Stdout: a.Stdout, Stderr: a.Stderr,
	}
	if a.JSON {
		command.Stdout = a.Stderr
	}
	switch err := t.Run(a.Context, command); {
	case err == nil:
		a.Print(map[string]any{"ok": true, "compiler": t.Clang})
		return nil
	case errors.Is(err, toolchain.ErrFailed) && errors.Unwrap(err) == nil && !a.JSON:
		return terminal.Failure{Code: terminal.ExitFailed} // there is nothing to add to the compiler's words
	default:
		return err
	}
}

// compilerPlaces are where the environment says that compilers are, and where they usually are.
func compilerPlaces() (toolchain.Places, error) {
	p := toolchain.Places{SDKs: []string{"/opt/wasi-sdk"}, Path: filepath.SplitList(os.Getenv("PATH")), System: "/usr"}
	clang, variable := os.Getenv("SHEAF_CLANG"), "SHEAF_CLANG"
	if sdk := os.Getenv("WASI_SDK_PATH"); clang == "" && sdk != "" {
		clang, variable = filepath.Join(sdk, "bin", "clang"), "WASI_SDK_PATH"
	}
	if clang == "" {
		return p, nil
	}
	clang, err := exec.LookPath(clang)
	if err == nil {
		p.Clang, err = filepath.Abs(clang)
	}
	if err != nil {
		return p, fmt.Errorf("%s names no compiler: %w; correct or unset it", variable, err)
	}
	return p, nil
}

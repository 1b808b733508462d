package layers

import (
	"archive/tar"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"mvdan.cc/sh/v3/expand"
	"mvdan.cc/sh/v3/interp"
	"mvdan.cc/sh/v3/syntax"
)

// Limits on one activation script.
const (
	maxCommands  = 10_000
	maxVariables = 256 << 10 // bytes in all variables and a command's arguments
	shellTimeout = time.Minute
)

// The interpreter answers these from the host, without asking a handler.
var (
	hostBuiltins   = []string{".", "source", "type", "command", "builtin", "cd", "pushd", "pwd", "dirs"}
	hostParameters = []string{"$", "PPID", "RANDOM", "SRANDOM", "SECONDS"}
)

// shellVariables stand in for those that the interpreter would take from the host. They stay out of the image.
var shellVariables = variables{"HOME": "/tmp", "PWD": "/", "UID": "65534", "EUID": "65534", "GID": "65534", "BASH_VERSION": "5"}

// shell interprets an activation script. The script sees the names of the image's files, and cannot run programs or
// open files.
type shell struct {
	files    listing
	links    symlinks
	commands atomic.Int64
	abort    context.CancelCauseFunc
}

// source returns the variables that are exported after a script has run.
func (s *shell) source(ctx context.Context, name, text string, env variables) (exported variables, err error) {
	defer func() {
		problem := recover() // the interpreter panics on some syntax that it does not implement
		if problem != nil {
			err = fmt.Errorf("it needs a real shell: %v", problem)
		}
	}()
	text = strings.ReplaceAll(text, "${(%):-%x}", "$0") // in a branch for zsh, which bash never parses
	script, err := syntax.NewParser().Parse(strings.NewReader(text), name)
	if err != nil {
		return nil, err
	}
	if usesBackground(script) {
		return nil, errors.New("it runs commands in the background")
	}
	syntax.Walk(script, fixHostParameter)
	checkAfterAssignments(script)
	ctx, cancel := context.WithTimeout(ctx, shellTimeout)
	defer cancel()
	ctx, s.abort = context.WithCancelCause(ctx)
	runner, err := s.newRunner(env)
	if err != nil {
		return nil, err
	}
	err = runner.Run(ctx, asFunction(script))
	if _, exited := errors.AsType[interp.ExitStatus](err); exited {
		err = nil // conda ignores the status too
	}
	exported = variables{}
	for name, v := range runner.Vars {
		if v.Exported && v.IsSet() && shellVariables[name] == "" {
			exported[name] = v.String()
		}
	}
	return exported, cmp.Or(context.Cause(ctx), err)
}

func (s *shell) newRunner(env variables) (*interp.Runner, error) {
	root, err := filepath.Abs("/")
	if err != nil {
		return nil, err
	}
	// The interpreter opens files in its temporary directory without asking a handler. It chooses that directory at the
	// first Reset, so it starts with one that cannot exist, and gets the script's variables afterwards.
	runner, err := interp.New(interp.Env(expand.ListEnviron("TMPDIR="+root+"\x00")),
		interp.CallHandler(s.call), interp.OpenHandler(s.open), interp.StatHandler(s.stat), interp.AccessHandler(s.access),
		interp.ReadDirHandler2(s.readDir), interp.ExecHandlers(func(interp.ExecHandlerFunc) interp.ExecHandlerFunc { return s.exec }))
	if err != nil {
		return nil, err
	}
	runner.Dir = "/"
	runner.Reset()
	runner.Env = sharedHome{expand.ListEnviron(env.with(shellVariables.list()).list()...)}
	runner.Reset()
	return runner, nil
}

// sharedHome makes ~user mean $HOME, so that the interpreter does not look up the host's users.
type sharedHome struct{ expand.Environ }

func (e sharedHome) Get(name string) expand.Variable {
	if strings.HasPrefix(name, "HOME ") {
		name = "HOME"
	}
	return e.Environ.Get(name)
}

// asFunction wraps a script in a function call, so that it can use "return" as a sourced script can.
func asFunction(script *syntax.File) *syntax.File {
	wrapper, _ := syntax.NewParser().Parse(strings.NewReader("_sourced() { :; }; _sourced"), script.Name) // it is valid
	wrapper.Stmts[0].Cmd.(*syntax.FuncDecl).Body.Cmd = &syntax.Block{Stmts: script.Stmts}
	return wrapper
}

// fixHostParameter replaces a process ID or random number with a constant.
func fixHostParameter(node syntax.Node) bool {
	if n, ok := node.(*syntax.ParamExp); ok && n.Param != nil && slices.Contains(hostParameters, n.Param.Value) {
		n.Param.Value = "UID"
	}
	return true
}

// checkAfterAssignments turns "A=B" into "A=B && :", because the limits are checked only when a command is called.
func checkAfterAssignments(script *syntax.File) {
	nothing := &syntax.CallExpr{Args: []*syntax.Word{{Parts: []syntax.WordPart{&syntax.Lit{Value: ":"}}}}}
	for _, node := range slices.Collect(syntax.Preorder(script)) {
		if s, ok := node.(*syntax.Stmt); ok && isAssignment(s.Cmd) {
			s.Cmd = &syntax.BinaryCmd{Op: syntax.AndStmt, X: &syntax.Stmt{Cmd: s.Cmd}, Y: &syntax.Stmt{Cmd: nothing}}
		}
	}
}

func isAssignment(c syntax.Command) bool {
	_, declares := c.(*syntax.DeclClause)
	call, ok := c.(*syntax.CallExpr)
	return declares || ok && len(call.Args) == 0
}

func usesBackground(script *syntax.File) (found bool) {
	syntax.Walk(script, func(node syntax.Node) bool {
		switch n := node.(type) {
		case *syntax.ProcSubst:
			found = true
		case *syntax.Stmt:
			found = found || n.Background
		}
		return !found
	})
	return found
}

// refuse ends the whole script, even from a subshell whose failure the script would ignore.
func (s *shell) refuse(format string, args ...any) error {
	err := fmt.Errorf(format, args...)
	s.abort(err)
	return err
}

func (s *shell) call(ctx context.Context, args []string) ([]string, error) {
	count, size := s.commands.Add(1), len(strings.Join(args, " "))
	for _, v := range interp.HandlerCtx(ctx).Env.Each {
		size += len(v.Str) + len(strings.Join(v.List, " "))
	}
	switch {
	case size > maxVariables:
		return nil, s.refuse("its variables are too large")
	case count > maxCommands:
		return nil, s.refuse("it runs too many commands")
	case slices.Contains(hostBuiltins, args[0]):
		return nil, s.exec(ctx, args)
	}
	return args, nil
}

func (s *shell) exec(_ context.Context, args []string) error {
	return s.refuse("it runs %.80q", args[0])
}

func (s *shell) open(_ context.Context, name string, _ int, _ fs.FileMode) (io.ReadWriteCloser, error) {
	if name != "/dev/null" {
		return nil, s.refuse("it opens %.80q", name)
	}
	return os.OpenFile(os.DevNull, os.O_RDWR, 0)
}

func (s *shell) readDir(_ context.Context, name string) ([]fs.DirEntry, error) {
	return nil, s.refuse("it lists %.80q", filepath.ToSlash(name))
}

func (s *shell) stat(_ context.Context, name string, followLinks bool) (fs.FileInfo, error) {
	name = strings.TrimLeft(filepath.ToSlash(name), "/")
	if followLinks {
		name = s.links.follow(name)
	}
	kind := s.files[name]
	if kind == 0 {
		return nil, fs.ErrNotExist
	}
	return (&tar.Header{Name: name, Typeflag: kind, Mode: 0o555, Size: 1}).FileInfo(), nil
}

func (s *shell) access(ctx context.Context, name string, _ interp.AccessMode) error {
	_, err := s.stat(ctx, name, true)
	return err
}

// Command sheaf is all of Sheaf in one binary: the coordinator, the volunteer's client, the publisher's commands, and
// tools to check and to try things.
//
// This package parses the command line and prints help; help.txt holds the longer help texts. The core's commands are in
// the packages below internal, and each add-on brings its own.
package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"reflect"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/sheafgrid/sheaf/addons/batch"
	"github.com/sheafgrid/sheaf/addons/boinc/boincapp"
	"github.com/sheafgrid/sheaf/addons/boinc/formats"
	"github.com/sheafgrid/sheaf/addons/commons"
	"github.com/sheafgrid/sheaf/addons/desktop"
	"github.com/sheafgrid/sheaf/addons/mirror"
	"github.com/sheafgrid/sheaf/addons/porting"
	"github.com/sheafgrid/sheaf/addons/serve"
	"github.com/sheafgrid/sheaf/cmd/sheaf/cli"
	"github.com/sheafgrid/sheaf/cmd/sheaf/internal/jobs"
	"github.com/sheafgrid/sheaf/cmd/sheaf/internal/operator"
	"github.com/sheafgrid/sheaf/cmd/sheaf/internal/projects"
	"github.com/sheafgrid/sheaf/internal/fsutil/userdir"
	"github.com/sheafgrid/sheaf/internal/platform"
	"github.com/sheafgrid/sheaf/internal/remote/proxy"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/lab/bench"
	"github.com/sheafgrid/sheaf/lab/demo"
	"github.com/sheafgrid/sheaf/publisher/local"
	"github.com/sheafgrid/sheaf/task"
)

// commands is the command line.
type commands struct {
	HelpAll helpAllFlag `help:"Show help, including rarely used flags."`
	JSON    bool        `help:"Print machine-readable JSON." name:"json"`

	Coordinator operator.CoordinatorCommand `cmd:"" help:"Run a node of a cluster."`
	Client      clientCommand               `cmd:"" help:"Let this machine compute for science."`
	Project     projects.Command            `cmd:"" help:"Create projects."`
	App         appCommand                  `cmd:"" help:"Check whether volunteers can run your program, and publish it."`
	CC          porting.CCCommand           `cmd:"" passthrough:"" help:"Compile C for volunteers' machines."`
	CXX         porting.CXXCommand          `cmd:"" passthrough:"" help:"Compile C++ for volunteers' machines." name:"c++"`
	Job         jobs.Command                `cmd:"" help:"Submit jobs, watch them, and fetch results."`
	Serve       serve.Command               `cmd:"" help:"Offer OpenAI's API on this machine, and answer its requests with jobs."`
	Example     porting.ExampleCommand      `cmd:"" help:"Write an example job into the current directory."`
	Import      importCommand               `cmd:"" help:"Import a project from another system."`
	Vouch       operator.VouchCommand       `cmd:"" help:"Confirm that you know who owns an account."`
	Verify      jobs.VerifyCommand          `cmd:"" help:"Check fetched results offline, or recompute a sample of them."`
	Log         commons.Command             `cmd:"" help:"Read and check the cluster's public log."`
	Statement   commons.StatementCommand    `cmd:"" help:"Get or check a signed statement of what your machines gave."`
	Task        porting.TaskCommand         `cmd:"" help:"Try a program in the sandbox that volunteers use."`
	Mirror      mirror.Command              `cmd:"" help:"Run a mirror, which caches programs and inputs near volunteers."`
	Operator    operator.Command            `cmd:"" help:"Administer a cluster."`
	Demo        demo.Command                `cmd:"" help:"See a whole cluster at work on this machine, with a cheating volunteer and failing machines."`
	Bench       bench.Command               `cmd:"" help:"Measure Sheaf on this machine."`
	Version     versionCommand              `cmd:"" help:"Print the version."`
	Licenses    licensesCommand             `cmd:"" help:"Print the licenses of Sheaf and of the software in it."`
	Completion  completionCommand           `cmd:"" help:"Print a script that makes your shell complete commands and flags."`
	Manual      manualCommand               `cmd:"" help:"Write the reference for commands and settings, as man pages or Markdown."`
	Help        helpCommand                 `cmd:"" help:"Explain a command, or list all of them."`
}

// clientCommand is "sheaf client", with batch mode.
type clientCommand = desktop.Command[batch.Command]

const description = `Volunteers' computers work for science. They compare their results, and a random sample can certify a job.

Exit codes: 0 success; 1 failure; 2 usage error; 3 a check found a problem; 4 cluster unreachable or without a leader; 5 some of the job's tasks or requests failed; 6 your results are not checked; 130 interrupted.`

func main() {
	local.Init()
	proxy.SetDefault()
	cli.Version, cli.ReleaseKey, cli.ReleaseFrom = cmp.Or(version, cli.Version), releaseKey, releaseFrom
	if isBusy(os.Args[1:]) {
		platform.WidenTimerSlack()
	}
	ctx, stop := cli.RootContext()
	defer stop()
	ctx = desktop.Managed(ctx)
	os.Exit(run(ctx, os.Args[1:], os.Stdin, os.Stdout, os.Stderr))
}

// isBusy tells the commands that wait for a disk and for others all the time.
func isBusy(args []string) bool {
	i := slices.IndexFunc(args, func(a string) bool { return !strings.HasPrefix(a, "-") })
	return i >= 0 && (args[i] == "coordinator" || args[i] == "bench")
}

// grammarFor returns the part of the grammar that a command line names, since building all of it takes longer than most
// commands do.
func grammarFor(args []string) (grammar any, json *bool) {
	for len(args) > 0 && strings.HasPrefix(args[0], "-") {
		args = args[1:]
	}
	part := reflect.New(narrow(reflect.TypeFor[commands](), args))
	return part.Interface(), part.Elem().FieldByName("JSON").Addr().Interface().(*bool)
}

// narrow returns a group of commands with only the one that the words name. If they name none, it returns the whole
// group, which the help and the suggestions need.
func narrow(group reflect.Type, words []string) reflect.Type {
	if len(words) == 0 || reflect.PointerTo(group).NumMethod() > 0 { // a new type would lack the methods
		return group
	}
	var flags, named []reflect.StructField
	for field := range group.Fields() {
		if _, isCommand := field.Tag.Lookup("cmd"); !isCommand {
			flags = append(flags, field)
		} else if cmp.Or(field.Tag.Get("name"), strings.ToLower(field.Name)) == words[0] {
			field.Type = narrow(field.Type, words[1:])
			named = append(named, field)
		}
	}
	if named == nil {
		return group
	}
	return reflect.StructOf(append(flags, named...))
}

// newParser reads command lines into a grammar.
func newParser(grammar any, stdout, stderr io.Writer, exit func(code int), overrides ...kong.Option) (*kong.Kong, error) {
	screen := &app{Stdout: stdout}
	if _, people := screen.Width(); people {
		stdout = screen.StdoutFile() // kong needs the file itself to measure the terminal
	}
	overrides = append(overrides, cli.ValueReaders()...)
	parser, err := kong.New(grammar, append([]kong.Option{
		kong.Name("sheaf"), kong.Description(description), kong.Writers(stdout, stderr),
		kong.Exit(exit), kong.Help(printHelp), kong.ConfigureHelp(kong.HelpOptions{Compact: true, WrapUpperBound: 100}),
		kong.BindTo(clientLab{}, (*desktop.Lab)(nil)),
		kong.TypeMapper(reflect.TypeFor[task.Key](), kong.MapperFunc(readKey)),
		kong.Vars{"dataHome": userdir.Data(), "clientHere": desktop.DefaultData(), "accountFile": userdir.AccountFile(), "engines": porting.EngineNames(), "kernels": strings.Join(bench.SandboxParts(), ", ")},
	}, overrides...)...)
	if err == nil {
		explain(parser.Model.Node)
	}
	return parser, err
}

// run carries out one command line and returns its exit code. A command fails if its output could not be written.
func run(ctx context.Context, args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	out := &terminal.Output{To: stdout}
	exit := dispatch(ctx, args, stdin, out, stderr)
	if out.Err() == nil {
		return exit
	}
	if !terminal.IsBrokenPipe(out.Err()) { // Windows has no SIGPIPE, which ends a command silently
		fmt.Fprintf(stderr, "sheaf: the output is incomplete: %v; free some space, or redirect the output elsewhere\n", out.Err())
	}
	if exit == terminal.ExitOK || exit == terminal.ExitTaskErrors { // both promise complete results
		return terminal.ExitFailed
	}
	return exit
}

// dispatch parses a command line, runs its command, and reports any error.
func dispatch(ctx context.Context, args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	if len(args) > 0 && args[0] == formats.Command {
		return boincapp.Main(ctx, args[1:], stderr)
	}
	if _, err := (sandbox.Runner{}).MatrixKernels(); err != nil { // else each task would fail by itself
		fmt.Fprintf(stderr, "sheaf: %s: %v\n", sandbox.KernelsVariable, err)
		return terminal.ExitUsage
	}
	if wantsFirstHelp(args) {
		fmt.Fprint(stdout, firstHelp)
		return terminal.ExitOK
	}
	grammar, json := grammarFor(args)
	exited := -1
	parser, err := newParser(grammar, stdout, stderr, func(code int) { exited = code })
	if err != nil {
		fmt.Fprintf(stderr, "sheaf: %v\n", err)
		return terminal.ExitFailed
	}
	parsed, err := parser.Parse(joinNegative(shieldKeys(args)))
	if exited >= 0 {
		return exited // --help was printed
	}
	ctx, end := context.WithCancel(ctx)
	defer end()
	a := &app{Context: ctx, Stdin: stdin, Stdout: stdout, Stderr: stderr, JSON: *json, Args: args}
	if err != nil {
		i := slices.Index(args, "--json") // the parser has set no flags
		a.JSON = i >= 0 && !slices.Contains(args[:i], "--")
		command := parser.Model.Node // or as much of the line as was valid
		if wrong, ok := errors.AsType[*kong.ParseError](err); ok && wrong.Context != nil {
			command = cmp.Or(wrong.Context.Selected(), command)
		}
		return cli.Report(a, terminal.Usagef("%w%s (see %s --help)", err, meant(command, err), command.FullPath()))
	}
	a.Rewrite = desktop.AimAt(clientMeant(parsed))
	err = parsed.Run(a)
	if name, ok := errors.AsType[cli.ShowHelp](err); ok {
		err = (&helpCommand{Command: []string{string(name)}}).Run(a)
	}
	return cli.Report(a, err)
}

// app is what a command runs with.
type app = terminal.Terminal

// clientMeant is the data folder that a command line of the client's names, or "".
func clientMeant(parsed *kong.Context) string {
	if !strings.HasPrefix(parsed.Command(), "client ") {
		return ""
	}
	for _, f := range parsed.Flags() {
		if dir, ok := parsed.FlagValue(f).(string); ok && f.Name == "data" {
			return dir
		}
	}
	return ""
}

// Command sheaf is all of Sheaf in one binary: the coordinator, the volunteer's client, the publisher's commands, and
// tools to check and to try things.
//
// Files are named after the commands that they have. help.txt has the longer texts of their helps.
package main

import (
	"cmp"
	"context"
	_ "embed"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"os/signal"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/alecthomas/kong"

	"github.com/sheafgrid/sheaf/client/boincapp"
	"github.com/sheafgrid/sheaf/internal/boinc"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/lab/bench"
	"github.com/sheafgrid/sheaf/internal/lab/demo"
	"github.com/sheafgrid/sheaf/internal/lab/simulate"
	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/timerslack"
	"github.com/sheafgrid/sheaf/internal/yamlfile"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// commands is the command line.
type commands struct {
	JSON bool `help:"Print JSON, for programs." name:"json"`

	Coordinator coordinatorCommand `cmd:"" help:"Run a node of a cluster."`
	Client      clientCommands     `cmd:"" help:"Let this machine compute for science."`
	Project     projectCommand     `cmd:"" help:"Create projects."`
	App         appCommand         `cmd:"" help:"Check whether volunteers can run your program, and publish it."`
	CC          ccCommand          `cmd:"" passthrough:"" help:"Compile C for volunteers' machines."`
	CXX         cxxCommand         `cmd:"" passthrough:"" help:"Compile C++ for volunteers' machines." name:"c++"`
	Job         jobCommand         `cmd:"" help:"Submit jobs, watch them, and fetch results."`
	Example     exampleCommand     `cmd:"" help:"Write an example job into the current directory."`
	Import      importCommand      `cmd:"" help:"Bring a project over from another system."`
	Vouch       vouchCommand       `cmd:"" help:"Confirm that you know who owns an account."`
	Verify      verifyCommand      `cmd:"" help:"Check fetched results, offline."`
	Log         logCommand         `cmd:"" help:"Read and check the cluster's public log."`
	Task        taskCommand        `cmd:"" help:"Try a program in the sandbox that volunteers use."`
	Mirror      mirrorCommand      `cmd:"" help:"Run a mirror: copies of programs and inputs near volunteers."`
	Operator    operatorCommand    `cmd:"" help:"Look after a cluster."`
	Demo        demo.Command       `cmd:"" help:"See a whole cluster at work on this machine, with a cheating volunteer and failing machines."`
	Bench       bench.Command      `cmd:"" help:"Measure Sheaf on this machine."`
	Sim         simulate.Command   `cmd:"" help:"Simulate cheating volunteers, shared clusters, and volunteers' machines."`
	Version     versionCommand     `cmd:"" help:"Print the version."`
	Licenses    licensesCommand    `cmd:"" help:"Print the licenses of Sheaf and of the software in it."`
	Help        helpCommand        `cmd:"" help:"Explain a command, or list all of them."`
}

const description = `Volunteers' computers work for science, and every result is checked.

Exit codes: 0 done; 1 failed; 2 wrong command line; 3 a check found something wrong; 4 no coordinator answers, or none leads; 5 the job has tasks that ended with an error; 130 interrupted.`

func main() {
	if isBusy(os.Args[1:]) {
		timerslack.Widen()
	}
	ctx, stop := rootContext()
	defer stop()
	ctx = managed(ctx)
	os.Exit(run(ctx, os.Args[1:], os.Stdin, os.Stdout, os.Stderr))
}

// isBusy tells the commands that wait for a disk and for others all the time.
func isBusy(args []string) bool {
	i := slices.IndexFunc(args, func(a string) bool { return !strings.HasPrefix(a, "-") })
	return i >= 0 && (args[i] == "coordinator" || args[i] == "bench")
}

// grammarFor is the part of the grammar that a command line is about: putting all of it together takes longer than most
// commands do. It is all of it where no command is named, or one that there is not: for the help, and for what was
// meant instead.
func grammarFor(args []string) (grammar any, json *bool) {
	all := &commands{}
	i := slices.IndexFunc(args, func(a string) bool { return !strings.HasPrefix(a, "-") })
	if i < 0 {
		return all, &all.JSON
	}
	t := reflect.TypeFor[commands]()
	flag, _ := t.FieldByName("JSON")
	named, ok := t.FieldByNameFunc(func(name string) bool {
		field, _ := t.FieldByName(name)
		return cmp.Or(field.Tag.Get("name"), strings.ToLower(name)) == args[i] && name != flag.Name
	})
	if !ok {
		return all, &all.JSON
	}
	part := reflect.New(reflect.StructOf([]reflect.StructField{
		{Name: flag.Name, Type: flag.Type, Tag: flag.Tag}, {Name: named.Name, Type: named.Type, Tag: named.Tag},
	}))
	return part.Interface(), part.Elem().Field(0).Addr().Interface().(*bool)
}

// newParser reads command lines into a grammar.
func newParser(grammar any, stdout, stderr io.Writer, exit func(code int)) (*kong.Kong, error) {
	parser, err := kong.New(grammar,
		kong.Name("sheaf"), kong.Description(description), kong.Writers(stdout, stderr),
		kong.Exit(exit), kong.ConfigureHelp(kong.HelpOptions{Compact: true, WrapUpperBound: 100}),
		kong.NamedMapper("bytes", kong.MapperFunc(readBytes)), kong.TypeMapper(reflect.TypeFor[time.Duration](), kong.MapperFunc(readTime)),
		kong.TypeMapper(reflect.TypeFor[task.Key](), kong.MapperFunc(readKey)),
		kong.Vars{"dataHome": dataHome(), "clientHere": clientHere(filepath.Join(dataHome(), "client"), serviceHome), "accountFile": accountFile(), "engines": engineNames(), "kernels": strings.Join(bench.SandboxParts(), ", ")},
	)
	if err == nil {
		explain(parser.Model.Node)
	}
	return parser, err
}

// run carries out one command line and returns its exit code.
func run(ctx context.Context, args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	if child := sandbox.Child(args); child != nil {
		return child(stdin, stdout)
	}
	if len(args) > 0 && args[0] == boinc.Command {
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
	a := &app{Context: ctx, Stdin: stdin, Stdout: stdout, Stderr: stderr, JSON: *json}
	if err != nil {
		complain(a, fmt.Errorf("%w%s; see: %s --help", err, meant(err), commandOf(err)), terminal.ExitUsage)
		return terminal.ExitUsage
	}
	a.Rewrite = aimAt(clientMeant(parsed))
	err = parsed.Run(a)
	code := exitCode(ctx, err)
	if err != nil {
		complain(a, err, code)
	}
	return code
}

// meant asks whether a word that stands where none belongs was to be another command beside the one that is taken where
// none is named.
func meant(err error) string {
	if c := commandOf(err); strings.HasPrefix(err.Error(), "unknown flag") && (c == "sheaf job run" || c == "sheaf job submit") {
		return "; write your program's own flags last, behind --"
	}
	var wrong *kong.ParseError
	word, found := strings.CutPrefix(err.Error(), "unexpected argument ")
	if !found || !errors.As(err, &wrong) || wrong.Context == nil || wrong.Context.Selected() == nil || wrong.Context.Selected().Parent == nil {
		return ""
	}
	var names []string
	for _, n := range wrong.Context.Selected().Parent.Children {
		names = append(names, n.Name)
	}
	if name := yamlfile.Nearest(word, names); name != "" {
		return fmt.Sprintf("; did you mean %q?", name)
	}
	return ""
}

// commandOf is as much of a wrong command line as was a command.
func commandOf(err error) string {
	var wrong *kong.ParseError
	if errors.As(err, &wrong) && wrong.Context != nil {
		if node := wrong.Context.Selected(); node != nil {
			return node.FullPath()
		}
	}
	return "sheaf"
}

func exitCode(ctx context.Context, err error) int {
	var f terminal.Failure
	switch {
	case err == nil:
		return terminal.ExitOK
	case errors.As(err, &f):
		return f.Code
	case ctx.Err() != nil && errors.Is(err, context.Canceled):
		return terminal.ExitInterrupted
	case errors.Is(err, remote.ErrUnreachable), protocol.HasCode(err, protocol.CodeNoLeader):
		return terminal.ExitUnavailable
	}
	return terminal.ExitFailed
}

// complain tells what went wrong: to people on standard error, to programs as the last line of standard output.
func complain(a *app, err error, code int) {
	var f terminal.Failure
	if errors.As(err, &f) && f.Err == nil {
		return // it was told already
	}
	text := a.Rewritten(err.Error())
	if code == terminal.ExitInterrupted && f.Err == nil {
		text = "interrupted"
	} else if more := advice(err); more != "" && !a.JSON {
		text += "; " + more
	}
	if a.JSON {
		a.Print(map[string]any{"ok": false, "error": text, "exit": code})
	} else {
		fmt.Fprintf(a.Stderr, "sheaf: %s\n", text)
	}
}

// app is what a command runs with.
type app = terminal.Terminal

// firstHelp is what people see who do not know yet what to ask for. It fits a screen.
const firstHelp = `Sheaf: volunteers' computers work for science, and every result is checked.

For volunteers
  sheaf client             let this computer work for others
  sheaf client status      see what it does, and why
  sheaf client pause       stop at once; go on with: sheaf client resume
  sheaf client set         choose when it works, and how much it may use

For scientists
  sheaf example            get an example job to start from
  sheaf job run            run a script or a job on this computer
  sheaf cc                 compile C for volunteers; C++: sheaf c++
  sheaf app check          see whether a job is fit for volunteers
  sheaf job submit         submit a job
  sheaf job watch          follow it until it ends
  sheaf job fetch          download its results
  sheaf verify             check downloaded results, offline

For operators
  sheaf coordinator        run a node of a cluster
  sheaf operator health    check that all nodes are well
  sheaf operator backup    back up a running cluster

To see it all at work on this computer
  sheaf demo

More help
  sheaf help COMMAND       what a command does, its flags, and an example
  sheaf help all           all commands

Every command takes --json, for programs. Exit codes: 0 done, 1 failed,
2 wrong command line, 3 a check found something wrong, 4 no coordinator answers
or leads, 5 the job has tasks that ended with an error, 130 interrupted.
`

// wantsFirstHelp reports whether a command line names no command.
func wantsFirstHelp(args []string) bool {
	return len(args) == 0 ||
		(slices.Contains(args, "--help") || slices.Contains(args, "-h")) && !slices.ContainsFunc(args, func(a string) bool { return !strings.HasPrefix(a, "-") })
}

// helpTexts is for each command what its help says below its summary: all words of one kind in one place.
//
//go:embed help.txt
var helpTexts string

// explain gives a command, and those below it, their texts.
func explain(n *kong.Node) {
	if _, text, ok := strings.Cut(helpTexts, "\n== "+strings.TrimPrefix(n.FullPath(), "sheaf ")+"\n"); ok {
		n.Detail, _, _ = strings.Cut(text, "\n== ")
		n.Detail = strings.TrimSpace(n.Detail)
	}
	for _, child := range n.Children {
		explain(child)
	}
}

type helpCommand struct {
	Command []string `arg:"" optional:"" help:"The command to explain, or all for a list of them." placeholder:"COMMAND"`
}

func (c *helpCommand) Run(a *app) error {
	if len(c.Command) == 0 {
		_, err := io.WriteString(a.Stdout, firstHelp)
		return err
	}
	if slices.Equal(c.Command, []string{"all"}) {
		c.Command = nil
	}
	parser, err := newParser(&commands{}, a.Stdout, a.Stderr, func(int) {})
	if err != nil {
		return err
	}
	if found, err := kong.Trace(parser, c.Command); err != nil || found.Error != nil {
		return terminal.Usagef("%w; see: sheaf help all", cmp.Or(err, found.Error))
	}
	_, _ = parser.Parse(append([]string{"--help"}, c.Command...)) // which goes on after the help, since nothing ends it
	return nil
}

// dataHome is the folder under which commands keep what is theirs.
func dataHome() string {
	if dir := os.Getenv("XDG_DATA_HOME"); dir != "" {
		return filepath.Join(dir, "sheaf")
	}
	home, err := os.UserHomeDir()
	if err != nil {
		return "sheaf-data"
	}
	return filepath.Join(home, ".local", "share", "sheaf")
}

// accountFile is where a person's account key is, unless they say otherwise.
func accountFile() string { return filepath.Join(dataHome(), "account.key") }

// rootContext ends with Ctrl-C, with SIGTERM, and when the terminal is closed in which the command was started. SIGHUP
// alone, which log rotation sends, changes nothing: files that are kept by others are read again when they change. Who
// starts a command with nohup wants it to outlive the terminal.
func rootContext() (context.Context, context.CancelFunc) {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	if signal.Ignored(syscall.SIGHUP) {
		return ctx, stop
	}
	hangups := make(chan os.Signal, 1)
	signal.Notify(hangups, syscall.SIGHUP)
	if hasTerminal() {
		go func() {
			for range hangups {
				if terminalCloses() {
					stop()
					return
				}
			}
		}()
	}
	return ctx, stop
}

// terminalCloses waits a moment for the terminal to be gone: windows and shells send SIGHUP before it is.
func terminalCloses() bool {
	for range 50 {
		if !hasTerminal() {
			return true
		}
		time.Sleep(100 * time.Millisecond)
	}
	return false
}

// hasTerminal reports whether this process belongs to a terminal, wherever its output goes.
func hasTerminal() bool {
	f, err := os.OpenFile("/dev/tty", os.O_RDWR|syscall.O_NOCTTY, 0)
	return err == nil && f.Close() == nil
}

// advice is what to do about an error of the file system, wherever it came from; "" where its own text must do.
func advice(err error) string {
	var at *fs.PathError
	var port *net.OpError
	switch {
	case fsutil.IsNoSpace(err) && !strings.Contains(err.Error(), "free some space"):
		return "the disk is full: free some space and run the same command again, or choose a folder on another disk"
	case errors.Is(err, syscall.EROFS):
		return "nothing can be written there: choose another folder"
	case errors.Is(err, fs.ErrPermission) && errors.As(err, &port) && port.Op == "listen":
		return "ports below 1024 are for the administrator: choose a higher one, or, on Linux, allow this one with: sudo sysctl net.ipv4.ip_unprivileged_port_start=443"
	case errors.As(err, &port):
		return ""
	case errors.Is(err, fs.ErrPermission) && errors.As(err, &at) && isThere(at.Path):
		return "it belongs to somebody else, or its permissions keep you out: change them, or name another one"
	case errors.Is(err, fs.ErrPermission):
		return "you may not write there: choose a folder of your own"
	}
	return ""
}

// isThere reports whether a path leads to something, whoever may open it.
func isThere(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// ownFolder refuses a data folder that belongs to the other kind of process: each would take the other's files for its
// own. mark is a file that only that kind makes.
func ownFolder(dir, mark, whose string) error {
	if _, err := os.Stat(filepath.Join(dir, mark)); err != nil {
		return nil // what cannot be seen is not there; using the folder tells more
	}
	return fmt.Errorf("data folder %s is that of %s; give another one with --data DIR", dir, whose)
}

// The files by which ownFolder tells whose a folder is.
const (
	coordinatorMark = "node.json"
	clientMark      = "host.key"
)

// ifNotFound adds advice where what was named does not exist.
func ifNotFound(err error, advice string) error {
	if err == nil || !protocol.HasCode(err, protocol.CodeNotFound) {
		return err
	}
	return fmt.Errorf("%w; %s", err, advice)
}

// seeJobs is what to do where a job does not exist.
func (s *session) seeJobs() string {
	return "see which there are with: sheaf job list --server " + s.servers
}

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

// clientWords are a command of the client's in a text.
var clientWords = regexp.MustCompile(`sheaf client( [a-z]+)?( --data)?`)

// aimAt has the client's commands that a text names mean the client with that data folder, where it is not the usual
// one.
func aimAt(data string) func(text string) string {
	if data == "" || data == filepath.Join(dataHome(), "client") {
		return nil
	}
	return func(text string) string {
		return clientWords.ReplaceAllStringFunc(text, func(command string) string {
			if strings.HasSuffix(command, " --data") || strings.HasSuffix(command, "install") { // the service is one for all
				return command
			}
			return command + " --data " + terminal.ShellWord(data)
		})
	}
}

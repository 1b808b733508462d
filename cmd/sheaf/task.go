package main

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"time"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/image"
	"github.com/sheafgrid/sheaf/internal/quantity"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/internal/yamlfile"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/local"
	"github.com/sheafgrid/sheaf/task"
)

type taskCommand struct {
	Run taskRunCommand `cmd:"" help:"Run a program once, as a volunteer's machine would."`
}

type taskRunCommand struct {
	Program string        `arg:"" help:"The program: a Python script, a WebAssembly module, an executable for Linux that needs no libraries, or a container image." placeholder:"PROGRAM"`
	Args    []string      `arg:"" optional:"" help:"Its arguments, after --; for an image, the command." passthrough:""`
	In      string        `help:"Folder with input files, which the program finds in /in." placeholder:"DIR"`
	Stdin   string        `help:"File that the program reads as standard input. It is in /in, too." placeholder:"FILE"`
	Out     string        `help:"Folder for the files that it writes to /out: a new or empty one." placeholder:"DIR"`
	Seed    uint64        `help:"Seed for random numbers." default:"0"`
	Work    *workFlag     `help:"Limit on counted instructions, such as 20M or 1G; for a native program, on nanoseconds of processor time. Default: 1T; 20T for a script." placeholder:"N"`
	Memory  sizeFlag      `help:"Limit on its memory, in MiB or with a unit, such as 64MiB. Default: 1024." default:"1024" placeholder:"SIZE"`
	Output  sizeFlag      `help:"Limit on its outputs, in MiB or with a unit, such as 10kB. Default: 64." default:"64" placeholder:"SIZE"`
	Wall    time.Duration `help:"Limit on time." default:"1h"`
	Engine  engineFlag    `help:"Engine for WebAssembly: ${engines}. All give the same result. The first is the default." placeholder:"NAME"`
	GPU     bool          `name:"gpu" help:"Compute its matrix products on the graphics card, even if that is slower. The result is the same. Linux only."`

	contractFlag
	scriptFlags
	checkpointFlags
}

// taskResult is what --json prints.
type taskResult struct {
	OK        bool            `json:"ok"`
	Exit      task.Exit       `json:"exit"`
	Ended     string          `json:"ended"`
	Work      uint64          `json:"work"`
	Output    task.Digest     `json:"output"`
	Files     task.OutputList `json:"files"`
	Seconds   float64         `json:"seconds"`
	MemoryMB  float64         `json:"memory_mb"`  // MiB that the program had
	ProcessMB float64         `json:"process_mb"` // MiB that its process held, all included
	Stdout    string          `json:"stdout,omitempty"`
	Stderr    string          `json:"stderr,omitempty"`
	Engine    string          `json:"engine"`

	Landlock int         `json:"landlock,omitempty"` // version that stood around the program
	Card     *cardResult `json:"gpu,omitempty"`
	Advice   []string    `json:"advice,omitempty"`
}

func (c *taskRunCommand) Run(a *app) error {
	if err := c.arguments(); err != nil {
		return err
	}
	if err := c.check(); err != nil {
		return err
	}
	script, err := c.script(a, c.Program)
	if err != nil {
		return err
	}
	program, saved, err := c.load(a, script)
	if err != nil {
		return err
	}
	q := sandbox.Request{
		Module: program.Module, Meter: program.Meter, Args: c.Args, Seed: c.Seed,
		Limits: task.Limits{
			Work: c.work(), Memory: uint64(c.Memory), Output: uint64(c.Output),
			Wall: task.Millis(c.Wall.Milliseconds()), Deadline: task.MaxDeadline,
		},
	}
	if c.In != "" {
		inputs, closeAll, err := folderInputs(c.In)
		if err != nil {
			return err
		}
		defer closeAll()
		q.Inputs = inputs
	}
	if c.Stdin != "" {
		file, err := c.addStdin(&q)
		if err != nil {
			return err
		}
		defer file.Close()
	}
	if script != nil {
		q.Inputs = withFiles(q.Inputs, script.Files)
		q.Args = append([]string{script.Path()}, q.Args...)
	}
	if saved != nil {
		if err := useImage(a, &q, c.Program, saved); err != nil {
			return err
		}
	}
	runner, err := userRunner(a)
	if err != nil {
		return err
	}
	runner.Engine = sandbox.Engine(c.Engine)
	if c.GPU {
		if runner.Card, err = alwaysCard(a.Context); err != nil {
			return err
		}
	}
	defer c.close()
	if err := c.keep(a, &q); err != nil {
		return err
	}
	began := time.Now()
	o, err := runner.Run(a.Context, q, nil)
	if c.Contract == "" && program.Contract() == wasm.W2 && (errors.Is(err, sandbox.ErrOtherCheckpoint) || errors.Is(err, sandbox.ErrCheckpoint)) {
		q.Meter = program.Under(wasm.W1).Meter // the state may have been saved under that
		o, err = runner.Run(a.Context, q, nil)
	}
	if err != nil {
		return c.explain(err)
	}
	took := time.Since(began)
	if err := c.save(o); err != nil {
		return err
	}
	if err := c.ended(o.Exit); err != nil {
		return err
	}
	return c.show(a, program, o, took, cardResultOf(runner.Card))
}

// work is the limit on it, as a job file's is.
func (c *taskRunCommand) work() uint64 {
	if c.Work != nil {
		return uint64(*c.Work)
	}
	return publisher.DefaultWork(c.Program)
}

// load reads the program, and refuses flags that do not go with it.
func (c *taskRunCommand) load(a *app, script *loadedScript) (p *publisher.Program, saved *image.Saved, err error) {
	smaller := ", or make global arrays and the stack (-Wl,-z,stack-size) smaller"
	if script != nil {
		p, smaller = script.runtime, ""
	} else if image.Is(c.Program) {
		if saved, err = loadImage(a, c.Program); err != nil {
			return nil, nil, err
		}
		p = &publisher.Program{Module: saved.Encode(), Meter: saved.Meter()}
	} else if p, err = loadProgram(c.Program, task.MaxMemory); err != nil {
		return nil, nil, err
	}
	if p.Platform().Native() && c.Engine != 0 && c.Engine != engineFlag(sandbox.EngineCompiler) {
		return nil, nil, terminal.Usagef("--engine %s: %s is a native program, which no engine runs; leave that out", sandbox.Engine(c.Engine), c.Program)
	}
	if p.Platform().Native() && c.GPU {
		return nil, nil, terminal.Usagef("--gpu: %s is a native program, and only WebAssembly can use a graphics card; leave that out", c.Program)
	}
	if need := startMemory(p); need > uint64(c.Memory) {
		return nil, nil, fmt.Errorf("%s needs %s of memory to start, and may have %s: give it more with --memory%s",
			c.Program, quantity.BytesText(int64(need)), quantity.BytesText(int64(c.Memory)), smaller)
	}
	return p.Under(c.Contract), saved, c.canKeep(c.Program, p)
}

// taskRunFlags are what may have been meant by a word that looks like a flag.
var taskRunFlags = []string{"--in", "--stdin", "--out", "--seed", "--work", "--memory", "--output", "--wall", "--engine", "--gpu", "--contract", "--package", "--runtime", "--checkpoint", "--checkpoint-every", "--state", "--json", "--help"}

// arguments takes the -- away from before the program's arguments. Without it, what looks like a flag was hardly meant
// for the program.
func (c *taskRunCommand) arguments() error {
	if len(c.Args) > 0 && c.Args[0] == "--" {
		c.Args = c.Args[1:]
		return nil
	}
	for _, word := range c.Args {
		name, _, _ := strings.Cut(word, "=")
		if len(name) < 2 || name[0] != '-' || name[1] >= '0' && name[1] <= '9' || name[1] == '.' {
			continue
		}
		meant := ""
		if known := yamlfile.Nearest(name, taskRunFlags); known == name {
			meant = "flags come before them; "
		} else if known != "" {
			meant = "did you mean " + known + "? "
		}
		return terminal.Usagef("%q is among the program's arguments; %s(arguments of the program come after --)", name, meant)
	}
	return nil
}

// check refuses limits that no task may have.
func (c *taskRunCommand) check() error {
	if c.work() == 0 || c.work() > task.MaxWork {
		return terminal.Usagef("--work %d: want 1 to %d instructions", c.work(), task.MaxWork)
	}
	if most := time.Duration(task.MaxDeadline) * time.Millisecond; c.Wall < time.Millisecond || c.Wall > most {
		return terminal.Usagef("--wall %s: want 1ms to %.0fh", c.Wall, most.Hours())
	}
	if uint64(c.Output) > task.MaxOutput {
		return terminal.Usagef("--output %s: want 0 to %d MiB", c.Output, task.MaxOutput>>20)
	}
	if err := c.Memory.checkMemory(); err != nil {
		return err
	}
	return c.checkOut()
}

// checkOut refuses a folder in which the program's outputs would lie among others, or take their place.
func (c *taskRunCommand) checkOut() error {
	if c.Out == "" {
		return nil
	}
	if c.Checkpoint != "" && filepath.Dir(c.Checkpoint) == filepath.Clean(c.Out) {
		return terminal.Usagef("--checkpoint %s: that is in the folder for outputs; name a file elsewhere", c.Checkpoint)
	}
	entries, err := os.ReadDir(c.Out)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return fmt.Errorf("folder for outputs: %w; name another one with --out", err)
	case len(entries) > 0:
		return fmt.Errorf("the folder %s is not empty, it holds %q; give another one with --out", c.Out, entries[0].Name())
	}
	return nil
}

// explain adds what to do about a run that gave no result.
func (c *taskRunCommand) explain(err error) error {
	switch err = local.ExplainMemory(c.Program, err); {
	case errors.Is(err, sandbox.ErrBadProgram):
		return fmt.Errorf("%s cannot be run by volunteers: %w", c.Program, err)
	case c.State != "" && errors.Is(err, sandbox.ErrCheckpoint):
		return fmt.Errorf("--state %s: it holds no state that %s can have gone through: %w", c.State, c.Program, err)
	case c.Checkpoint != "":
		return c.explainKept(c.Program, c.Wall, err)
	case errors.Is(err, sandbox.ErrWallLimit):
		return fmt.Errorf("%s ran longer than %s; give it more with --wall, or split its work", c.Program, quantity.DurationText(c.Wall))
	}
	return err
}

// save writes what the program left under /out.
func (c *taskRunCommand) save(o sandbox.Outcome) error {
	if c.Out == "" {
		return nil
	}
	for i, f := range o.Outputs {
		if f.Name == task.OutputStdout || f.Name == task.OutputStderr {
			continue
		}
		path := filepath.Join(c.Out, filepath.FromSlash(f.Name[len(task.OutputDir):]))
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			return fmt.Errorf("output: %w", err)
		}
		if err := fsutil.WriteFileAtomic(path, o.Contents[i], 0o644); err != nil {
			return fmt.Errorf("output: %w", err)
		}
	}
	return nil
}

func (c *taskRunCommand) show(a *app, program *publisher.Program, o sandbox.Outcome, took time.Duration, card *cardResult) error {
	engine, work := sandbox.Engine(c.Engine).String(), fmt.Sprintf("%d instructions", o.Work)
	if program.Platform().Native() {
		engine, work = "native", amountText(o.Work, true)
	}
	r := taskResult{
		OK: o.Exit == 0, Exit: o.Exit, Ended: o.Exit.String(), Work: o.Work, Output: o.Outputs.Digest(),
		Files: o.Outputs, Seconds: took.Round(time.Millisecond).Seconds(), MemoryMB: mebibytes(o.Memory), ProcessMB: mebibytes(o.Resident),
		Engine: engine, Stderr: o.Diagnostic, Landlock: o.Landlock, Card: card,
	}
	for i, f := range o.Outputs {
		switch f.Name {
		case task.OutputStdout:
			r.Stdout = string(o.Contents[i])
		case task.OutputStderr:
			r.Stderr = string(o.Contents[i])
		}
	}
	if task.IsImage(program.Meter) {
		r.Advice = imageAdvice(&o, r.Stderr)
	}
	if a.JSON {
		a.Print(r)
	} else {
		_, _ = io.WriteString(a.Stdout, r.Stdout)
		_, _ = io.WriteString(a.Stderr, r.Stderr)
		for _, advice := range r.Advice {
			fmt.Fprintf(a.Stderr, "%s: %s\n", filepath.Base(c.Program), advice)
		}
		if card != nil {
			fmt.Fprintf(a.Stderr, "%s: %s\n", filepath.Base(c.Program), card)
		}
		fmt.Fprintf(a.Stderr, "%s: %s, %s, %s in %s, output %s\n",
			filepath.Base(c.Program), r.Ended, work, terminal.Plural(len(r.Files), "output"), quantity.DurationText(took), r.Output.Short())
	}
	if o.Exit == task.ExitWorkLimit && c.Checkpoint != "" {
		fmt.Fprintf(a.Stderr, "%s: %s\n", filepath.Base(c.Program), c.kept("the same command with a higher --work"))
	}
	if program.Contract() == wasm.W1 && strings.Contains(r.Stderr, notCapable) && !a.JSON {
		fmt.Fprintf(a.Stderr, "%s: under contract w1, paths must be whole, as in /in/data.txt; for a current folder, try --contract w2\n", filepath.Base(c.Program))
	}
	if o.Exit != 0 {
		return terminal.Told(terminal.ExitFailed)
	}
	return nil
}

// notCapable is what wasi-libc calls a relative path where there is no current folder.
const notCapable = "Capabilities insufficient"

// mebibytes is a size in MiB, exact for whole pages of WebAssembly's.
func mebibytes(n uint64) float64 { return math.Round(float64(n)*1e4/(1<<20)) / 1e4 }

// engineFlag is one of the engines that this binary has, by its name.
type engineFlag sandbox.Engine

// UnmarshalText reads the flag's value.
func (e *engineFlag) UnmarshalText(b []byte) error {
	engine, err := sandbox.ParseEngine(string(b))
	*e = engineFlag(engine)
	return err
}

// engineNames lists what this binary can run programs with.
func engineNames() string {
	var names []string
	for _, e := range sandbox.Engines() {
		names = append(names, e.String())
	}
	return strings.Join(names, ", ")
}

type versionCommand struct{}

// version is what this program calls itself. Releases set it at build time.
var version = "0.1.0"

func (*versionCommand) Run(a *app) error {
	a.Print(map[string]any{"version": version, "go": runtime.Version(), "os": runtime.GOOS, "arch": runtime.GOARCH, "meter": wasm.NewestMeter})
	a.Say("sheaf %s (%s, %s/%s)", version, runtime.Version(), runtime.GOOS, runtime.GOARCH)
	return nil
}

// codeRoom is the most bytes of machine code that are kept: a few builds of Python for each engine, and hundreds of programs in C.
const codeRoom = 1 << 30

// userRunner runs programs for somebody who waits for them.
func userRunner(a *app) (sandbox.Runner, error) {
	command, err := sandbox.ChildCommand()
	return sandbox.Runner{Command: command, Eager: true, Code: userCode(), Images: userImages(a), Compiling: sync.OnceFunc(func() {
		fmt.Fprintln(a.Stderr, "sheaf: compiling for this machine; this is done once, and may take half a minute")
	})}, err
}

// userCode keeps the machine code of programs that are tried by hand in the user's folder for caches. Where there is
// none, programs are compiled each time.
func userCode() *sandbox.CodeCache {
	dir, err := os.UserCacheDir()
	if err != nil {
		return nil
	}
	return sandbox.NewCodeCache(filepath.Join(dir, "sheaf", "code"), codeRoom)
}

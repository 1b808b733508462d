package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/httpapi"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/image"
	"github.com/sheafgrid/sheaf/internal/quantity"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/cpython"
	"github.com/sheafgrid/sheaf/publisher/local"
	"github.com/sheafgrid/sheaf/publisher/trial"
	"github.com/sheafgrid/sheaf/task"
)

type appCommand struct {
	Build   appBuildCommand   `cmd:"" help:"Check whether volunteers can run a program."`
	Check   appCheckCommand   `cmd:"" help:"Try some tasks of a job here, and see whether it is ready for volunteers."`
	Publish appPublishCommand `cmd:"" help:"Publish a program in a project."`
	Python  appPythonCommand  `cmd:"" help:"Show the runtime that Python scripts get, or fetch it from a cluster."`
}

type appPublishCommand struct {
	Program string `arg:"" help:"The program: a WebAssembly module, or an executable for Linux." placeholder:"PROGRAM"`
	Project string `help:"One of your projects." required:"" placeholder:"NAME"`
	App     string `help:"Name of the app. Default: that of the file." placeholder:"NAME"`
	contractFlag
	serverFlags
}

// contractFlag overrules the choice of a program's contract.
type contractFlag struct {
	Contract wasm.Contract `help:"What the program sees of the system: w1, or w2, which adds a current folder, /tmp, freopen and realpath. Default: what sheaf app build says." placeholder:"NAME"`
}

func (c *appPublishCommand) Run(a *app) error {
	if cpython.IsScript(c.Program) {
		return terminal.Usagef("a script is not published, but travels with each job; submit one with: sheaf job submit")
	}
	p, err := loadProgram(c.Program, task.MaxMemory)
	if err != nil {
		return err
	}
	p = p.Under(c.Contract)
	if c.App == "" {
		c.App = strings.ToLower(strings.TrimSuffix(filepath.Base(c.Program), filepath.Ext(c.Program)))
	}
	if err := task.CheckHandle(c.Project); err != nil {
		return terminal.Usagef("--project: %w", err)
	}
	if err := task.CheckHandle(c.App); err != nil {
		return terminal.Usagef("app: %w; give one with --app", err)
	}
	s, err := c.connect(a)
	if err != nil {
		return err
	}
	digest := task.Sum(p.Module)
	build := publisher.Version{App: c.App, Program: digest, Meter: p.Meter, Asked: c.Contract != ""}
	if p.Meter, err = s.MeterFor(a.Context, c.Project, build, a.Say); err != nil {
		return err
	}
	done, err := s.publish(a.Context, c.Project, c.App, c.Program, p)
	if protocol.HasCode(err, protocol.CodeUnknownKey) || protocol.HasCode(err, protocol.CodeNotFound) {
		return fmt.Errorf("%w; run: sheaf project create %s --server %s", err, c.Project, s.servers)
	}
	if err != nil {
		return err
	}
	a.Print(map[string]any{"project": c.Project, "app": c.App, "program": digest, "meter": p.Meter, "existed": done.Existed})
	a.Say("Published %s of project %s: %s, %s, signed by %s.", c.App, c.Project, digest.Short(), quantity.BytesText(len(p.Module)), s.Name())
	return nil
}

// publish uploads and publishes the program that a file holds.
func (s *session) publish(ctx context.Context, project, app, file string, p *publisher.Program) (*protocol.Done, error) {
	digest := task.Sum(p.Module)
	open := func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(p.Module)), nil }
	if err := s.Remote.Upload(ctx, s.Key, protocol.PathBlobs, digest, int64(len(p.Module)), open); err != nil {
		return nil, fmt.Errorf("uploading %s: %w", file, err)
	}
	return s.Publish(ctx, project, app, digest, p.Meter)
}

// loadProgram reads a program as volunteers would run it, with memory as its limit, in bytes. What is published, what a
// job names and what is tried by hand all go this way.
func loadProgram(path string, memory uint64) (*publisher.Program, error) {
	p, err := publisher.BuildProgram(path, memory)
	if err != nil {
		return nil, explainProgram(path, err)
	}
	return p, nil
}

// explainProgram names the file that a program could not be made of.
func explainProgram(path string, err error) error {
	switch {
	case errors.Is(err, publisher.ErrProgram):
		return fmt.Errorf("%s %w", path, err)
	case errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("there is no file %s", path)
	}
	return fmt.Errorf("program %s: %w", path, err)
}

type appBuildCommand struct {
	Program string `arg:"" help:"The program: a Python script, a WebAssembly module, an executable for Linux, or a container image." placeholder:"PROGRAM"`
	Out     string `help:"File for the program as volunteers get it." placeholder:"FILE"`
	contractFlag
	scriptFlags
}

// appBuild is what --json prints.
type appBuild struct {
	OK           bool          `json:"ok"`
	Program      task.Digest   `json:"program"`    // of what is signed and shipped
	FileBytes    int           `json:"file_bytes"` // as the compiler left it
	Bytes        int           `json:"bytes"`      // as it is shipped
	MeteredBytes int           `json:"metered_bytes"`
	Meter        uint16        `json:"meter"`
	Platform     string        `json:"platform,omitempty"` // of a native program, which has nothing of what follows
	Contract     wasm.Contract `json:"contract,omitempty"`
	ContractWhy  string        `json:"contract_reason,omitempty"`
	Unserved     []string      `json:"unserved,omitempty"` // functions that it has, and that fail with ENOSYS
	Functions    int           `json:"functions"`
	Imports      []string      `json:"imports"`
	MemoryMB     float64       `json:"memory_mb"` // MiB at the start
	Instructions int           `json:"instructions"`
	Vectors      int           `json:"vector_instructions"`
	FloatLoops   int           `json:"float_loops"`
	Saved        string        `json:"saved,omitempty"` // how it can be: "steps" or "checkpoints"
	Advice       []string      `json:"advice"`
	Out          string        `json:"out,omitempty"`
}

func (c *appBuildCommand) Run(a *app) error {
	if image.Is(c.Program) {
		return c.buildImage(a)
	}
	script, err := c.script(a, c.Program)
	if err != nil {
		return err
	}
	if script != nil {
		return c.buildScript(a, script)
	}
	p, err := publisher.BuildProgram(c.Program, task.MaxMemory)
	if err != nil {
		return programError(c.Program, err)
	}
	p = p.Under(c.Contract)
	var code wasm.Survey
	if !p.Platform().Native() {
		if code, err = wasm.Look(p.Module); err != nil {
			return programError(c.Program, err)
		}
	}
	if c.Out != "" {
		if err := fsutil.Save(c.Out, p.Module, 0o644); err != nil {
			return fmt.Errorf("--out: %w", err)
		}
	}
	r := appBuild{
		OK: true, Program: task.Sum(p.Module), FileBytes: p.File, Bytes: len(p.Module), MeteredBytes: p.Metered, Meter: p.Meter, Platform: task.PlatformOf(p.Meter).String(),
		Functions: p.Info.Functions, Imports: []string{}, MemoryMB: mebibytes(startMemory(p)),
		Instructions: code.Instructions, Vectors: code.Vectors, FloatLoops: code.FloatLoops, Saved: savedHow(p), Advice: []string{}, Out: c.Out,
		Contract: p.Contract(), ContractWhy: p.Why, Unserved: p.Contract().Unserved(p.Module, &p.Info),
	}
	for _, in := range p.Info.Imports {
		r.Imports = append(r.Imports, in.Name)
	}
	for _, hint := range []string{heavyHint(c.Program), unservedHint(r.Unserved), stackHint(code), vectorHint(code)} {
		if hint != "" {
			r.Advice = append(r.Advice, hint)
		}
	}
	a.Print(r)
	if r.Platform != "" {
		c.showNative(a, p, &r)
	} else {
		c.show(a, p, &r)
	}
	if c.Out != "" {
		a.Say("")
		a.Say("Written to %s, as it is shipped.", c.Out)
	}
	return nil
}

// startMemory is the memory that a program has before it runs, in bytes.
func startMemory(p *publisher.Program) uint64 { return uint64(p.Info.Memory.Min) * task.WasmPage }

func (c *appBuildCommand) show(a *app, p *publisher.Program, r *appBuild) {
	a.Say("%s can be run by volunteers.", filepath.Base(c.Program))
	a.Say("")
	size := quantity.BytesText(int64(r.Bytes))
	if cut := r.FileBytes - r.Bytes; cut > 0 {
		size += fmt.Sprintf("; another %s of the file, which only debuggers read, is left out", quantity.BytesText(int64(cut)))
	}
	a.Item("size", "%s", size)
	a.Item("functions", "%d, and %d of the system", r.Functions, len(r.Imports))
	a.Item("memory", "%s at the start", quantity.BytesText(int64(startMemory(p))))
	a.Item("contract", "%s, because %s. %s", r.Contract, r.ContractWhy, contractTexts[r.Contract])
	a.Item("meter", "version %d adds %s (%d %%) on each volunteer's machine", r.Meter, quantity.BytesText(int64(r.MeteredBytes-r.Bytes)),
		(r.MeteredBytes-r.Bytes)*100/max(r.Bytes, 1))
	if r.Vectors > 0 {
		a.Item("vectors", "used, by %d of %d instructions", r.Vectors, r.Instructions)
	} else {
		a.Item("vectors", "not used")
	}
	if wasm.Multiplies(r.Meter) {
		a.Item("matrices", "multiplied by the volunteer's processor or graphics card, at its own speed")
	}
	switch r.Saved {
	case "steps":
		a.Item("saved", "between its steps, so an interrupted task continues")
	case "checkpoints":
		a.Item("saved", "by its own checkpoints, so an interrupted task continues")
	default:
		a.Item("saved", "never, so an interrupted task starts again. If tasks take long, let the program %s", howToSave)
	}
	a.Item("digest", "%s", r.Program)
	a.Advise(r.Advice)
}

// programError is why a file is no program for volunteers, which is an answer, or why nobody can tell.
func programError(path string, err error) error {
	told := explainProgram(path, err)
	if errors.Is(err, publisher.ErrProgram) {
		return terminal.WithExit(told, terminal.ExitInvalid)
	}
	return told
}

// contractTexts say what each contract means to a publisher.
var contractTexts = map[wasm.Contract]string{
	wasm.W1: "Paths must be whole, as in /in/data.txt. For a current folder, write contract: w2 in the job file.",
	wasm.W2: "Its current folder is /out, where it also finds its inputs. Volunteers with an older Sheaf do not get its tasks.",
}

// unservedHint warns of functions that always fail, or is "".
func unservedHint(functions []string) string {
	if len(functions) == 0 {
		return ""
	}
	return fmt.Sprintf("The program may call %s. Under its contract, such calls fail with ENOSYS (\"Function not implemented\"). "+
		"Make sure that it does not need them.", strings.Join(functions, ", "))
}

// heavyHint names a function that may be too large to compile, or is "".
func heavyHint(path string) string {
	if heavy := local.HeavyFunction(path); heavy != "" {
		return heavy + "."
	}
	return ""
}

// stackHint says what happens when the program's stack overflows, where that is nothing good, or "".
func stackHint(code wasm.Survey) string {
	if !code.StackAbove {
		return ""
	}
	return "If the program's stack overflows, it silently overwrites the program's data. " +
		"Link with -Wl,--stack-first, so that an overflow ends the program instead."
}

// vectorHint says what a program may gain by vectors, or "".
func vectorHint(code wasm.Survey) string {
	if code.Vectors > 0 || code.FloatLoops < fewFloatLoops {
		return ""
	}
	return fmt.Sprintf("%d inner loops of the program compute with floats one at a time, and it has no vector instructions. "+
		"With -O3 -msimd128 (C, C++) or -C target-feature=+simd128 (Rust), loops over arrays may do up to four at a time; those that add up "+
		"need -ffast-math, too. Try it, and compare the instructions that sheaf task run counts.",
		code.FloatLoops)
}

// fewFloatLoops is how many such loops are not worth a remark: libraries have some that programs never run.
const fewFloatLoops = 2

type projectCommand struct {
	Create projectCreateCommand `cmd:"" help:"Create a project that belongs to your account."`
}

type projectCreateCommand struct {
	Name        string `arg:"" help:"Its name: a-z, 0-9 and dashes. Volunteers use it to allow the project."`
	Description string `help:"What it computes, and why. Volunteers read this."`
	serverFlags
}

func (c *projectCreateCommand) Run(a *app) error {
	if err := task.CheckHandle(c.Name); err != nil {
		return terminal.Usagef("project: %w", err)
	}
	s, err := c.connect(a)
	if err != nil {
		return err
	}
	done, err := s.Call(a.Context, protocol.PurposeCreateProject, protocol.CreateProject{Name: c.Name, Description: c.Description, AccountName: s.Name()})
	if err != nil {
		return err
	}
	a.Print(map[string]any{"project": c.Name, "owner": protocol.PublicKey(s.Key), "existed": done.Existed})
	switch {
	case !done.Existed:
		a.Say("Made the project %s. Volunteers help it with: sheaf client --join %s --allow %s", c.Name, c.Server[0], c.Name)
	case c.Description != "":
		a.Say("The project %s is yours already. Volunteers now see this description of it: %s", c.Name, c.Description)
	default:
		a.Say("The project %s is yours already.", c.Name)
	}
	return nil
}

// amountText is how much work something is, with its unit.
func amountText(work uint64, native bool) string {
	if native {
		return quantity.DurationText(time.Duration(min(work, 1<<62))) + " of processor time"
	}
	return quantity.WorkText(work) + " instructions"
}

// nativeNeeds is what a publisher must know who sends out a native program.
const nativeNeeds = "Fewer volunteers can run it, because each must allow your project's native programs: sheaf client --allow-native PROJECT. " +
	"If you can, build for WebAssembly instead."

// showNative says what was found out about a job whose program is native.
func (f *fitness) showNative(a *app) {
	same := "The same bytes each time"
	if f.compared {
		same = "Equal each time, as the job's comparison says"
	}
	a.Item("results", same+", on this machine. The program is native, for %s: make sure "+
		"yourself that the clock, random numbers and threads do not change its results.", f.Platform)
	if f.compared {
		a.Item("native", "%s", nativeNeeds)
		return
	}
	a.Item("native", "%s Two results are compared when they come from one class of processor.", nativeNeeds)
}

// differsNative says what two runs of a native program do not agree about.
func differsNative(a, b trial.Run) string {
	const cause = "So volunteers' results would not agree. The usual causes are the time, random numbers, and threads that add up in turns: " +
		"take random numbers from a generator that is seeded by an argument. Where only the last digits differ, have them compared as numbers: compare: {numeric: {rel: 1e-9}}."
	if a.Exit != b.Exit {
		return fmt.Sprintf("ran two times, and ended in different ways: %s, and %s. %s", a.Exit, b.Exit, cause)
	}
	return fmt.Sprintf("ran two times, and left different bytes in %s. %s", differentFile(a.Outputs, b.Outputs), cause)
}

// showNative says what a native program is.
func (c *appBuildCommand) showNative(a *app, p *publisher.Program, r *appBuild) {
	a.Say("%s is a native program, and can be run by volunteers who allow that.", filepath.Base(c.Program))
	a.Say("")
	a.Item("platform", "%s, linked statically", r.Platform)
	a.Item("size", "%s", quantity.BytesText(int64(len(p.Module))))
	a.Item("digest", "%s", r.Program)
	a.Item("volunteers", "%s", nativeNeeds)
}

// inspector looks through the modules that a coordinator is sent in a process of their own: a stranger's bytes, and the
// memory that they take, stay out of the coordinator's. Where the system does not let it start one, the coordinator
// does it by itself.
func inspector(log *slog.Logger) (httpapi.Inspect, error) {
	command, err := sandbox.ChildCommand()
	if err != nil {
		return nil, err
	}
	runner := sandbox.Runner{Command: command, Eager: true}
	var once sync.Once
	return func(ctx context.Context, module []byte, meter uint16, memory uint64) (uint32, error) {
		pages, err := runner.Inspect(ctx, module, meter, memory)
		if err == nil || errors.Is(err, sandbox.ErrBadProgram) || errors.Is(err, sandbox.ErrMeter) || ctx.Err() != nil {
			return pages, err
		}
		once.Do(func() {
			log.Warn("published programs are looked through in the coordinator's own process, since none of their own can be started", "error", err)
		})
		return httpapi.InspectHere(ctx, module, meter, memory)
	}, nil
}

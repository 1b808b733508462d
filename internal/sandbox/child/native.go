package child

import (
	"io"
	"os"

	"github.com/sheafgrid/sheaf/task"
)

// StageVariable is the environment variable that tells a process to be the supervisor or the launcher of a
// native program.
const (
	StageVariable   = "SHEAF_NATIVE"
	StageSupervisor = "child"
	StageLauncher   = "program"
)

// ExitTerminated is the exit code of a supervisor that got SIGTERM from outside its namespace.
const ExitTerminated = 128 + 15

// InputVariable, followed by a number from 0 on, tells a supervisor the path of an input that stays on the disk.
const InputVariable = "SHEAF_INPUT"

// Spec describes a native program to run.
type Spec struct {
	Meter  uint16      // identifies the platform, and whether the program is an executable or an image
	Args   []string    // for an image, the whole command
	Limits task.Limits // the parent enforces Wall
	Seed   uint64
	Stdin  string   // the path of the input to use as standard input, if any
	Env    []string // NAME=value; set only for the confined program, never for the supervisor or the launcher
	Dirs   []string // to create under /out; they must have passed task.Setup.Check

	Workspace *task.Workspace // nil if the task has none

	ProgramBytes int    // the size of the executable, or of the image's manifest
	InputBytes   uint64 // the size of the inputs that AddInput will copy
}

// Result describes how a native program ended and what it wrote.
type Result struct {
	Exit       task.Exit
	Work       uint64          // CPU time in nanoseconds
	Memory     uint64          // the highest use that was observed, in bytes
	Left       int             // processes that were still running when an image's command exited
	Outputs    task.OutputList // without digests; after a trap, only the files for sandbox.Outcome.Rejected
	Diagnostic string          // the beginning of standard error
}

// Parent is how a supervisor talks to its parent while the program runs.
type Parent struct {
	Resume   io.Reader                       // a checkpoint to start from, or nil
	Started  func(landlock int) error        // is called once
	Progress func(work uint64, done float64) // takes the CPU time in nanoseconds, and the fraction that the program reports

	// Saves delivers requests for a checkpoint. The parent has paused the program, and will let it continue.
	Saves <-chan struct{}
	// Save answers such a request with what write writes, or with its error.
	Save func(write func(io.Writer) error)
}

// Container is the isolated environment of one native program, as its supervisor sees it.
type Container interface {
	// AddInput creates /in/path, and calls write to fill it. The path must have passed task.CheckPath.
	AddInput(path string, write func(io.Writer) (int64, error)) error
	// MountInput makes /in/path show the next of the files that InputVariable names.
	MountInput(path string, size int64) error
	// Run confines both the program and this process, and waits for the result.
	Run(Parent) (Result, error)
	// Tail fills b with the end of standard output or error, and returns the number of bytes and the stream's size. It
	// may be called while the program runs.
	Tail(stream string, b []byte) (n int, size int64)
	// OpenOutput opens one of Result.Outputs.
	OpenOutput(name string) (*os.File, error)
}

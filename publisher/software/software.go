// Package software declares what the publisher's planner asks of the add-ons for scripts, environments and images.
//
// The planner describes a job as a Job, and gets plain data back: a Bundle for each script, an Environment, or an Image.
// The add-ons cannot use the types of package publisher, because it imports them.
package software

import (
	"context"
	"io"
	"slices"

	"github.com/sheafgrid/sheaf/task"
)

// Scripts is an add-on's view of one job. Every job has one, even if none of its programs is a script.
type Scripts interface {
	// Module returns the name of the package whose __main__.py is the main program, if that needs python -m, or "".
	Module(ctx context.Context) string
	// Parser reads the arguments that the main program declares.
	Parser(ctx context.Context) Parser
	// FetchModels returns the job's models, and warns of others that its script loads.
	FetchModels(ctx context.Context) (Models, error)
	// BuildEnvironment returns the job's environment, or nil if it runs without one. tryWebAssembly returns the error
	// that planning the job for the WebAssembly runtime would give.
	BuildEnvironment(ctx context.Context, tryWebAssembly func(context.Context) error) (*Environment, error)
	// ChooseStack selects the WebAssembly runtime that all of the job's RuntimeScripts share.
	ChooseStack(ctx context.Context) (Stack, error)
	// RuntimePath finds or downloads the runtime of the job's stack.
	RuntimePath(ctx context.Context) (string, error)
	// InPackage reports whether a file belongs to a package that the job names by its path.
	InPackage(file string) bool
	// Bundle checks a program against a WebAssembly runtime, or against the job's environment if runtime is nil.
	Bundle(ctx context.Context, p Program, runtime []byte) (Bundle, error)

	// The next methods predict which paths and variables the script uses. inputs are paths under /in.

	// Literals returns the strings in the script.
	Literals(ctx context.Context) []string
	// OutputDirs returns the directories that tasks start with. It ignores the local ones for which skip is true.
	// The error says that the script would miss its data; the other results are valid nevertheless.
	OutputDirs(ctx context.Context, inputs []string, skip func(dir string) bool) (dirs, warnings []string, err error)
	// TaskEnv returns the variables that tasks start with.
	TaskEnv(ctx context.Context, inputs []string) []string
	// SetupWarnings reports what the script would find locally, but not in the tasks of spec.
	SetupWarnings(ctx context.Context, spec *task.JobSpec) []string
	// Outputs says where the script's files belong when they are gathered.
	Outputs(ctx context.Context) Outputs

	// OwnCodeAdvice says how to run a script that failed to import local code, or returns "".
	OwnCodeAdvice(ctx context.Context, stderr string) string
	// These two say how to get software that the WebAssembly runtime lacks, or return "".
	ImportAdvice(ctx context.Context, stderr string) string
	PackagesAdvice(err error) string
}

// Bundle is what tasks need in order to run a script. It is zero for any other program.
type Bundle struct {
	Command  []string          // goes before the program's arguments
	Files    map[string][]byte // the script, its modules and its packages, except those that are inputs already
	Sources  []string          // the local paths of the script and its modules
	Warnings []string
}

// Outputs describes a script in a subdirectory, which can write both beside itself and to the current directory.
type Outputs struct {
	Beside  string                   // the subdirectory, if the script writes there
	Only    bool                     // all of its files go there
	Place   func(name string) string // maps a task's file to its local path; nil keeps the path
	Warning string                   // set if Place cannot tell where some files belong
}

// Image is a container image that is ready to be uploaded.
type Image struct {
	Manifest []byte // signed as the job's program
	Meter    uint16
	Needs    task.Image
	Layers   []Layer
	Warnings []string
	Earlier  [][]byte // what earlier releases signed in place of Manifest

	Args []string // the tasks' whole command; set only for an image that the job names
}

// Layer is one blob of an image.
type Layer struct {
	Digest task.Digest
	Size   int64
	What   string // for people
	Public bool   // it holds nothing but public packages
	Open   func(context.Context) (io.ReadCloser, error)
}

// Environment is an image that was built from a job's requirements.
type Environment struct {
	Image
	Lock        []byte
	Python      string // the full version, or ""
	Packages    []Package
	Modules     []string // the top-level names that Python can import
	Commands    []string // the programs on its PATH
	ExtendsPath bool     // Python may find more modules than those listed
}

// Models are the pretrained models of a job.
type Models struct {
	Inputs []Input
	Env    []string // what makes libraries find them
	Pinned []Package
	Public []string                     // the digests that the public hub lists for their files; a local copy may have been changed
	OnHub  map[task.Digest]task.HubFile // those of them that volunteers may fetch from there

	// These are set if the main program is a file of requests.
	Engine        string                                        // the path of the module that answers them
	CheckRequests func(lines io.Reader) (verbose bool, _ error) // finds the mistakes that no single task can see
}

// Has reports whether a model is among them.
func (m *Models) Has(name string) bool {
	return slices.ContainsFunc(m.Pinned, func(p Package) bool { return p.Name == name })
}

// Package is a package in an Environment, or a model.
type Package struct {
	Name, Version string
	Private       string // the private index or local path that it comes from, or ""
}

package publisher

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/text/yamlfile"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/publisher/software"
	"github.com/sheafgrid/sheaf/task"
)

// MaxJobFile is the most bytes that a job file may have.
const MaxJobFile = 1 << 20

// JobFileName is the job file that Load takes when it is given a folder.
const JobFileName = "job.yaml"

// shortJobFileName is taken where there is none of the usual name.
const shortJobFileName = "job.yml"

// JobFile is one job as its author describes it. Load has checked all of it but what is in the files that it names.
type JobFile struct {
	Path    string // of the file itself, as it was given
	Dir     string // absolute: where paths in the file begin
	Name    string // for people
	Project string // "": the one that is named after the publisher's account
	App     string
	Program string   // path as written, as are all paths of files here
	Module  string   // if set, Program is this module's file, and is started as by python -m
	Image   string   // a container image, in the place of Program
	Command []string // what runs in it, before Args; empty: the image says
	Args    []string
	Inputs  []InputFile
	Stdin   string // the path under /in of the input, or of the lines, that tasks read as standard input
	Split   SplitFile
	Check   task.Check
	Proof   *ProofFile   // what checks each result; nil: hosts are compared
	Compare *CompareFile // what says whether results are equal; nil: their bytes are
	Checked bool         // the file says how results are checked; otherwise Plan chooses, by the number of tasks
	Limits  task.Limits
	Seed    uint64
	Reduce  *ReduceFile // nil without a reduction
	Collect task.Collect
	Columns []string      // names for the values that tasks print without names
	Regions *task.Regions // where its tasks may run; nil: anywhere
	Slack   task.Millis   // time that the job has, in which cleaner hours may be waited for; 0: none
	Keep    task.Millis   // after its end the cluster forgets it; 0: when its policy says
	Reuse   bool          // results of equal tasks of earlier jobs are taken over
	Step    *StepFile     // what makes it a step of a chain; nil: it is an ordinary job

	Public  bool          // everyone may read the job; otherwise it is private
	Private *task.Privacy // the terms of a private job, or nil for the default; submitting adds the salt

	Env   []string // NAME=value, with the same placeholders as Args
	Mkdir []string // empty directories that tasks start with, in addition to those that a script writes to

	Workspace task.Workspace // results, checkpoint, progress, limits.cores and limits.scratch
	BOINC     *task.BOINCApp // nil unless BOINC clients may run the project's own programs

	InheritsInputs bool // the plan is for Plan.InPlaceOf, so tasks get more inputs than are listed here

	Gather string // the absolute directory to pass to Gathering.Write, or ""; backends do not use it

	ChunkSize uint64 // calls in each task, or ChunkAuto; 0 means one. The program must support packing.

	Contract     wasm.Contract // of all its programs in WebAssembly; "": each gets the one that suits it
	ImageVersion int           // of an Image, an environment or a static executable; 0 means task.NewestImage

	Packages []string             // for its scripts: paths, or names as pip takes them
	Runtime  string               // for its scripts; "": the one that Python finds
	Python   software.PythonTools // what Plan prepares scripts with; the caller sets it

	Models []string // pretrained models, as NAME[@REVISION][:FILE]

	// Fits may refuse a language model for its size. It gets a lower bound before the model is read, and then the job.
	Fits func(*task.JobSpec) error
	// Tried says that tasks will be tried on this machine, so that those of a model must not be sized for a card.
	Tried bool

	Requirements software.Requirements
	Environments software.EnvironmentTools // for building an environment; the caller sets it
	ChosenLimits task.Limits               // where not zero, the caller has set that limit, so an environment's default does not apply
	OtherInputs  []string                  // with InheritsInputs: the paths of the other inputs, as far as they are known

	invocation []string // CommandLine.Invocation

	quoted    map[parameter]bool // the values of its grid that are text, even if they look like numbers
	lines     map[string]int
	inputKeys map[string]string  // from an input, such as inputs[2], to the key that added it, such as stdin
	doubts    []yamlfile.Mistake // what its author may have meant otherwise
	foreign   bool               // it is YAML about something else
	noDirs    bool               // mkdir is an empty list, so directories beside the script are ignored
	whole     *whole             // nil unless the split is only a path
	columns   []task.Column      // the input columns, as listed under inputs
}

// InputFile is a file that every task finds at /in/Path.
type InputFile = software.Input

// SplitFile says how the job becomes tasks. Only the field that Kind names counts.
type SplitFile struct {
	Kind  task.SplitKind
	Range task.Range
	Grid  []task.Axis
	Lines LinesFile
	Table *TableFile
}

// LinesFile is a file of which every task gets PerTask lines, at /in/Path, behind the first Header lines.
type LinesFile struct {
	Path    string
	File    string
	PerTask uint32
	Header  uint32
}

// ReduceFile is the second program, which is run as a tree over the outputs.
type ReduceFile struct {
	Program string
	Command []string // in the job's image, in the place of Program
	App     string
	Args    []string
	Inputs  []InputFile
	FanIn   uint32
	Limits  task.Limits
}

// ProofFile is the program that checks the results of a job that come with proofs.
type ProofFile struct {
	Program string
	App     string
	Limits  task.Limits
}

// Load reads the job file at path, or job.yaml or job.yml in the folder at path. Its error about what the file says is
// a *JobFileError with all mistakes found; what is in the files that it names is looked at by Plan.
func Load(path string) (*JobFile, error) { return loadWith(path, SplitFile{}) }

// loadWith is Load for a file that must have no split of its own, if one is given.
func loadWith(path string, split SplitFile) (*JobFile, error) {
	path = fsutil.Find(path)
	if fsutil.IsDir(path) {
		short := filepath.Join(path, shortJobFileName)
		if path = filepath.Join(path, JobFileName); !fsutil.Exists(path) && fsutil.Exists(short) {
			path = short
		}
	}
	f := &JobFile{Path: path, Split: split}
	if err := f.load(); err != nil {
		return nil, err
	}
	return f, nil
}

// load reads the file at f.Path.
func (f *JobFile) load() error {
	b, err := readJobFile(f.Path)
	if errors.Is(err, fsutil.ErrTooLarge) {
		return &JobFileError{Path: f.Path, Mistakes: []Mistake{{Text: notAJobFile(err.Error())}}}
	}
	if err == nil {
		f.Dir, err = filepath.Abs(filepath.Dir(f.Path))
	}
	if err != nil {
		return fmt.Errorf("%w: %w", ErrJobFile, err)
	}
	if string(b) == repeatFile {
		return errRepeatFile
	}
	mistakes := f.parse(b)
	_, err = f.unless(append(mistakes, f.missing()...))
	return err
}

func readJobFile(path string) ([]byte, error) {
	b, err := fsutil.ReadRegular(path, MaxJobFile)
	switch {
	case errors.Is(err, fs.ErrNotExist) && fsutil.Exists(path+".txt"):
		return nil, fmt.Errorf("%s does not exist, but %[1]s.txt does (Windows editors often add .txt); rename it", path)
	case errors.Is(err, fs.ErrNotExist):
		return nil, fmt.Errorf("%s does not exist; create it, starting like this:\n%s", path, exampleJob)
	}
	return b, err
}

// unless is the job file, or an error about its mistakes.
func (f *JobFile) unless(mistakes []Mistake) (*JobFile, error) {
	if len(mistakes) == 0 {
		return f, nil
	}
	slices.SortStableFunc(mistakes, func(a, b Mistake) int { return cmp.Compare(a.Line, b.Line) })
	return nil, &JobFileError{Path: f.Path, Mistakes: mistakes}
}

func (f *JobFile) local(name string) string { return software.Local(f.Dir, name) }

// Unreadable says of a file that cannot be read where it was looked for.
func (f *JobFile) Unreadable(key, name string, err error) error {
	if errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) {
		return err
	}
	path := f.local(name)
	if errors.Is(err, fs.ErrNotExist) {
		remedy := fmt.Sprintf("the path %q is relative to the job file's directory", clip(name))
		if filepath.IsAbs(filepath.FromSlash(name)) {
			remedy = "check the path"
		} else if f.Path == commandLine {
			remedy = "check the path, or run sheaf from the directory that it is relative to"
		}
		return f.Fail(key, "cannot find %s; %s (%w)", path, remedy, fs.ErrNotExist)
	}
	return f.Fail(key, "%q (%s) cannot be used: %w", clip(name), path, err)
}

package publisher

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"

	"github.com/sheafgrid/sheaf/addons/environments"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/sandbox/native"
	"github.com/sheafgrid/sheaf/internal/text/yamlfile"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher/cpython"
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
	Regions *task.Regions // where its tasks may run; nil: anywhere
	Slack   task.Millis   // time that the job has, in which cleaner hours may be waited for; 0: none
	Keep    task.Millis   // after its end the cluster forgets it; 0: when its policy says
	Reuse   bool          // results of equal tasks of earlier jobs are taken over
	Step    *StepFile     // what makes it a step of a chain; nil: it is an ordinary job

	Env   []string // NAME=value, with the same placeholders as Args
	Mkdir []string // empty directories that tasks start with, in addition to those that a script writes to

	InheritsInputs bool // the plan is for Plan.InPlaceOf, so tasks get more inputs than are listed here

	Gather string // the absolute directory to pass to Gathering.Write, or ""; backends do not use it

	ChunkSize uint64 // calls in each task, or ChunkAuto; 0 means one. The program must support packing.

	Contract     wasm.Contract // of all its programs in WebAssembly; "": each gets the one that suits it
	ImageVersion int           // 1 or 2, for a job with an Image; 0 lets Sheaf choose

	Packages []string      // for its scripts: paths, or names as pip takes them
	Runtime  string        // for its scripts; "": the one that Python finds
	Python   cpython.Tools // what Plan prepares scripts with; the caller sets it

	Requirements Requirements
	Environments EnvironmentTools // for building an environment; the caller sets it
	ChosenLimits task.Limits      // where not zero, the caller has set that limit, so an environment's default does not apply
	OtherInputs  []string         // with InheritsInputs: the paths of the other inputs, as far as they are known

	environment *environments.Environment // set by prepared
	invocation  []string                  // CommandLine.Invocation

	lines     map[string]int
	inputKeys map[string]string  // from an input, such as inputs[2], to the key that added it, such as stdin
	doubts    []yamlfile.Mistake // what its author may have meant otherwise
	foreign   bool               // it is YAML about something else
	noDirs    bool               // mkdir is an empty list, so directories beside the script are ignored
	memo      memo
	try       TryTask
}

// InputFile is a file that every task finds at /in/Path.
type InputFile struct {
	Path string
	File string
}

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
func Load(path string) (*JobFile, error) {
	path = fsutil.Find(path)
	if fsutil.IsDir(path) {
		short := filepath.Join(path, shortJobFileName)
		if path = filepath.Join(path, JobFileName); !fsutil.Exists(path) && fsutil.Exists(short) {
			path = short
		}
	}
	f := &JobFile{Path: path}
	if err := f.load(); err != nil {
		return nil, err
	}
	return f, nil
}

// load reads the file at f.Path.
func (f *JobFile) load() error {
	path := f.Path
	switch info, err := os.Stat(path); {
	case errors.Is(err, fs.ErrNotExist) && fsutil.Exists(path+".txt"):
		return fmt.Errorf("%w: %s does not exist, but %s.txt does (Windows editors often add .txt); rename it", ErrJobFile, path, path)
	case errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("%w: %s does not exist; create it, starting like this:\n%s", ErrJobFile, path, exampleJob)
	case err != nil:
		return fmt.Errorf("%w: %w", ErrJobFile, err)
	case !info.Mode().IsRegular():
		return fmt.Errorf("%w: %s is not a regular file", ErrJobFile, path)
	}
	absolute, err := filepath.Abs(path)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrJobFile, err)
	}
	file, err := os.Open(path)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrJobFile, err)
	}
	defer file.Close()
	b, err := io.ReadAll(io.LimitReader(file, MaxJobFile+1))
	if err != nil {
		return fmt.Errorf("%w: %w", ErrJobFile, err)
	}
	f.Dir = filepath.Dir(absolute)
	mistakes := f.parse(b)
	_, err = f.unless(append(mistakes, f.missing()...))
	return err
}

// unless is the job file, or an error about its mistakes.
func (f *JobFile) unless(mistakes []Mistake) (*JobFile, error) {
	if len(mistakes) == 0 {
		return f, nil
	}
	slices.SortStableFunc(mistakes, func(a, b Mistake) int { return cmp.Compare(a.Line, b.Line) })
	return nil, &JobFileError{Path: f.Path, Mistakes: mistakes}
}

// parseJobFile reads a job file in the folder dir. With mistakes, the job file is what could be read.
func parseJobFile(b []byte, path, dir string) (*JobFile, []Mistake) {
	f := &JobFile{Path: path, Dir: dir}
	return f, f.parse(b)
}

func (f *JobFile) parse(b []byte) []Mistake {
	r := &yamlReader{yamlfile.Reader{What: "job", Most: MaxJobFile, Lines: map[string]int{}, Empty: "the file is empty; a job file needs at least:\n" + exampleJob}}
	f.lines, f.inputKeys = r.Lines, map[string]string{}
	if native.Is(b) || bytes.HasPrefix(b, []byte("\x00asm")) {
		return []Mistake{{Text: "this is a program, not a job file. A job file refers to the program, like this:\n" + exampleJob}}
	}
	n := r.Document(b)
	if n != nil && n.Kind == yaml.MappingNode {
		f.read(r, n)
	} else if n != nil {
		r.Wrong("", n, "key-value pairs")
	}
	f.doubts = r.Doubts
	f.foreign = n != nil && f.lines["program"]+f.lines["command"]+f.lines["args"]+f.lines["split"]+f.lines["after"]+f.lines["rounds"] == 0
	var known []Mistake
	for _, m := range r.Mistakes() {
		known = append(known, Mistake{Line: m.Line, Text: m.Text})
	}
	if ext := filepath.Ext(f.Path); n == nil && (len(b) > MaxJobFile || ext != ".yaml" && ext != ".yml") || n != nil && n.Kind != yaml.MappingNode {
		known = known[:1] // most often, the user gave the job's data instead
		known[0].Text = "this is not a job file: " + known[0].Text + ". A job file refers to your data, either as an input or as a file to split by lines, and starts like this:\n" + exampleJob
	}
	return append(known, f.validate(known)...)
}

const exampleJob = `  project: my-project
  program: my-program.wasm
  args: ["{from}", "{to}"]
  split:
    range: {from: 0, to: 1000000, step: 10000}`

func (f *JobFile) read(r *yamlReader, n *yaml.Node) {
	k := r.keys("", n, "\n"+exampleJob, "name", "project", "app", "program", "image", "command", "args", "inputs", "stdin", "split", "chunksize", "check", "compare", "limits",
		"seed", "reduce", "collect", "regions", "slack", "keep", "packages", "runtime", "reuse", "rounds", "after", "partial", "contract", "image_version", "gather", "env", "mkdir", "requirements", "publish")
	f.Name = r.Name("name", k["name"], "digits")
	if k["name"] == nil {
		f.Name = nameOf(f.Path, f.Dir)
	} else if i := strings.IndexFunc(f.Name, func(c rune) bool { return !unicode.IsPrint(c) }); i >= 0 {
		odd, _ := utf8.DecodeRuneInString(f.Name[i:])
		r.Fail(k["name"], "name: %q contains the invisible character %U; remove it", clip(f.Name), odd)
	}
	f.Project = r.handle("project", k["project"])
	f.Requirements = r.requirements(k["requirements"])
	f.Requirements.Publish = r.Texts("publish", k["publish"], "[mylib]")
	r.program(k, f)
	f.Args = r.Texts("args", k["args"], `["{index}", "--fast"]`)
	f.Env = r.env(k["env"])
	f.Mkdir = r.Texts("mkdir", k["mkdir"], "[results, logs]")
	f.noDirs = k["mkdir"] != nil && len(f.Mkdir) == 0
	f.Inputs = r.inputFiles("inputs", k["inputs"], f, task.MaxArchiveFiles)
	r.step(k, f)
	f.Split = r.split(k["split"], f)
	f.ChunkSize = r.chunkSize(k["chunksize"], f)
	r.stdin(k["stdin"], f)
	f.Limits = r.limits("limits", k["limits"], f.defaultLimits())
	r.check(k["check"], f)
	f.Compare = r.compare(k["compare"], f)
	f.Seed = r.unsigned("seed", k["seed"], 0, 0, 1<<64-1, "1")
	if k["reduce"] != nil {
		f.Reduce = r.reduce(k["reduce"], f)
	}
	r.python(k, f)
	f.Contract = r.contract(k["contract"])
	f.ImageVersion = r.imageVersion(k["image_version"], f)
	f.Collect = r.collect(k["collect"])
	if dir := r.file("gather", k["gather"], "."); dir != "" {
		f.Gather = f.local(dir)
	}
	f.Regions = r.regions(k["regions"])
	f.Slack = r.duration("slack", k["slack"], 0)
	f.Keep = r.keep(k["keep"])
	r.Flag("reuse", k["reuse"], &f.Reuse)
}

// nameOf names a job without a name: by its folder if the file has the usual name, else by the file.
func nameOf(path, dir string) string {
	base := filepath.Base(path)
	if base == JobFileName || base == shortJobFileName {
		return filepath.Base(dir)
	}
	return cmp.Or(strings.TrimSuffix(base, filepath.Ext(base)), base)
}

// handle is a name that is unique in a cluster; a nil node has none.
func (r *yamlReader) handle(path string, n *yaml.Node) string {
	s := r.Text(path, n, "my-"+path)
	if n != nil && s != "" {
		if err := task.CheckHandle(s); err != nil {
			r.Fail(n, "%s: %v", path, err)
		}
	} else if n != nil && n.Kind == yaml.ScalarNode && n.Style != 0 {
		r.Fail(n, "%s: must not be empty", path)
	}
	return s
}

// file is the path of a file on this machine.
func (r *yamlReader) file(path string, n *yaml.Node, example string) string {
	s := r.Text(path, n, example)
	if n != nil && n.Kind == yaml.ScalarNode && (n.Style != 0 && s == "" || strings.ContainsRune(s, 0)) {
		r.Fail(n, "%s: %q is not a valid file path; expected a path such as %s", path, clip(s), example)
	}
	return s
}

// appName makes a handle of a program's file name, or "" where nothing is left.
func appName(program string) string {
	if cpython.IsScript(program) {
		return pythonApp
	}
	if environments.Interpreter(program) != "" {
		return environmentApp
	}
	base := strings.ToLower(filepath.Base(filepath.ToSlash(program)))
	base = strings.TrimSuffix(base, ".wasm")
	parts := strings.FieldsFunc(base, func(c rune) bool { return (c < 'a' || c > 'z') && (c < '0' || c > '9') })
	name := strings.Join(parts, "-")
	if len(name) > task.MaxHandleBytes {
		name = strings.TrimRight(name[:task.MaxHandleBytes], "-")
	}
	return name
}

func (r *yamlReader) collect(n *yaml.Node) task.Collect {
	switch {
	case n == nil || yamlfile.Is(n, string(task.CollectFiles)):
	case yamlfile.Is(n, string(task.CollectConcat)):
		return task.CollectConcat
	case yamlfile.Is(n, string(task.CollectTable)):
		return task.CollectTable
	default:
		r.Wrong("collect", n, "files (one directory per task), concat (every task's stdout in one file) or table (parameters and results side by side)")
	}
	return task.CollectFiles
}

// keep refuses 0, which some would take for "not at all" and others for "for good".
func (r *yamlReader) keep(n *yaml.Node) task.Millis {
	parse := func(s string) (uint64, error) {
		keep, err := ParseDuration(s)
		if err == nil && (keep < task.Millis(time.Hour.Milliseconds()) || keep > protocol.MaxKeep) {
			err = errors.New("out of range")
		}
		return uint64(keep), err
	}
	return task.Millis(r.amount("keep", n, parse, 0, "a duration from 1h to 100y, such as 30d or 2y"))
}

func (r *yamlReader) contract(n *yaml.Node) (c wasm.Contract) {
	if n != nil && c.UnmarshalText([]byte(n.Value)) != nil {
		r.Wrong("contract", n, "w1 (absolute paths only; supported by all volunteers) or w2 (adds a working directory, /tmp, freopen and realpath)")
		return ""
	}
	return c
}

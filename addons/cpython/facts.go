package cpython

import (
	"cmp"
	"context"
	"embed"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"time"

	"github.com/sheafgrid/sheaf/publisher/software"
	"github.com/sheafgrid/sheaf/task"
)

// Facts are what the program in the directory reader finds in the syntax trees of a script and its modules.
type Facts struct {
	Unread    error    `json:"-"` // why no Python could read the script, in which case only its files and imports are known
	Gaps      []string // for each file that could be parsed only in part, FILE:LINE of the first omission
	OldPython bool     // the reader was older than the runtime, which may have no gaps

	Reached   []string // the script and the files that it may import
	Imports   []Import
	Needed    []string // the modules of Imports that are imported without a condition, at the top level or in a call
	InPackage bool     // the script has a relative import, so it works only under python -m

	Arguments Arguments
	Paths     Paths
	Variables []Variable
	Literals  []string // the strings of the code that tasks can reach, with control characters escaped
	Models    []string // that it loads from the Hugging Face Hub; "" stands for those whose names are known only at run time
	Names     string   // all names in the code, in lower case

	Native      bool // it may need more than its imports show, or compute differently in WebAssembly
	UsesParent  bool // it seems to name a directory above its own, or above the current one
	ChangesPath bool // it may change where Python looks for modules
	UsesPath    bool // it mentions sys.path
	InsertsPath bool // it calls sys.path.insert

	Warnings struct{ Native, WebAssembly []string }
	Hazards  map[string]Place // the first place for each of the kinds in package pins, for "budget", a loop that runs for a given time, and for "date", a use of today's date
}

// Import is a script's use of a top-level module that is not among its own files.
type Import struct {
	Module  string
	Certain bool // every run executes the statement
}

// Place is a line of a script.
type Place struct {
	File string
	Line int
}

// Variable is a use of an environment variable.
type Variable struct {
	Name     string
	Set      bool // the script assigns to it
	Fallback bool // it only stands in for a missing argument
}

// Arguments are those that a script declares with argparse.
type Arguments struct {
	Options       map[string]Option // by each of their flags
	Flags         map[string]string // the flag for a parameter's name, such as --max-steps for max_steps
	Others        map[string]Option // the options that are declared for other parsers, such as click, by the names of parameters
	Positionals   []Positional
	Capacity      int  // the most positional arguments that are accepted, unless Unbounded is set
	Unbounded     bool // any number of positional arguments may be accepted
	Shared        bool // code that was not read may add declarations
	Authoritative bool // the script reads its arguments only through argparse
}

// Option is an argument that is introduced by a flag.
type Option struct {
	Flags    []string // such as -b and --beta
	Dest     string   // the name under which the script gets its value
	Required bool     // the script certainly fails without it
	Switch   bool     // it takes no value
	Numeric  bool     // it certainly takes a single int or float
}

// Positional is an argument without a flag.
type Positional struct {
	Name          string
	InPlace       bool // its index among the declarations is its position, if no argument is left out
	AfterOptional bool // it is required, and so moves up if an optional one before it is left out
}

// ScriptDir starts a template that is built from __file__, and stands for the directory at the top of Script.Files.
const ScriptDir = "\x01"

// Paths are the paths that a script uses. They are templates, in which {x} or %s is known only at run time.
// One that ends with /** stands for a whole tree.
type Paths struct {
	Read, Written []string
	Optional      []string            // those of Read that the script can do without
	Globbed       []string            // those of Read that find nothing, instead of failing, if their directory is missing
	Unprepared    []string            // those of Written whose directories the script does not make
	Created       []string            // directories that it makes
	Searched      []string            // directories that it adds to sys.path
	Loose         map[string]string   // strings whose use is unknown, with the names around them
	Given         []string            // strings that it passes to its own functions
	Defaults      map[string][]string // the default values of options and of functions' parameters, by their names

	// The variables that hold a path, or the start of one, such as an option's Dest, or argv1.
	Inputs  []string // it is read
	Outputs []string // it is created, or written and used for nothing else

	Places          []string // evidence of where files belong: what is written, most specific first, then what lies in ScriptDir
	Moves           bool     // it changes to its own directory
	Beside, Current bool     // it writes beside itself, and to the current directory
	UnnamedBeside   bool     // it writes beside itself under a name that is known only at run time
}

//go:embed reader/*.py
var readerSource embed.FS

func readerFiles() Files {
	files := Files{}
	names, _ := fs.Glob(readerSource, "reader/*") // embedded files cannot fail
	for _, name := range names {
		files[name], _ = readerSource.ReadFile(name)
	}
	return files
}

const (
	// startReader takes the archive with the request, and optionally another one from which to import the reader.
	startReader = "import sys; sys.path.insert(0, sys.argv[-1]); import reader; reader.main(sys.argv[1])"
	readerWait  = time.Minute
)

// facts reads the script main, and follows its imports and those of roots through the offered files.
func (t Tools) facts(ctx context.Context, main string, offered Files, roots ...string) (f Facts) {
	request, _ := json.Marshal(map[string]any{"Main": main, "Roots": append([]string{}, roots...), "Offered": slices.Sorted(maps.Keys(offered))})
	files := readerFiles()
	files["request.json"] = request
	for name, source := range offered {
		files["sources/"+name] = source
	}
	archive, err := stored(files)
	key := task.Sum(archive).String()
	if err != nil || json.Unmarshal(t.cached(key), &f) == nil {
		f.Unread = err
		return f
	}

	// Both readers give the same answer. This machine's Python is quicker, and needs neither downloading nor compiling.
	readers := []func(context.Context, []byte) ([]byte, error){readOnHost, t.readInSandbox}
	var failures []error
	for _, read := range readers {
		var found Facts
		answer, err := read(ctx, archive)
		if err := cmp.Or(err, json.Unmarshal(answer, &found)); err != nil {
			failures = append(failures, err)
			continue
		}
		f = found
		if len(f.Gaps) == 0 {
			t.keep(key, answer)
		}
		if len(f.Gaps) == 0 || !f.OldPython {
			break
		}
	}
	if len(failures) == len(readers) {
		f.Unread = fmt.Errorf("no Python could read %s (%w; %w)", main, failures[0], failures[1])
	}
	return f
}

// readOnHost runs the reader in isolated mode, in which it imports nothing from the user's directories or packages. It
// starts in another directory, because a project's .python-version can make pyenv and the like run any program.
func readOnHost(ctx context.Context, archive []byte) ([]byte, error) {
	python, err := exec.LookPath(hostPython())
	if err != nil {
		return nil, errors.New("python3 is not installed")
	}
	python, _ = filepath.Abs(python) // if these fail, so does what uses them
	temporary, _ := filepath.Abs(os.TempDir())
	file, err := os.CreateTemp(temporary, "sheaf-reader-*.zip")
	if err != nil {
		return nil, err
	}
	defer os.Remove(file.Name())
	_, err = file.Write(archive)
	if err := errors.Join(err, file.Close()); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, readerWait)
	defer cancel()
	cmd := exec.CommandContext(ctx, python, "-I", "-S", "-c", startReader, file.Name())
	cmd.Dir, cmd.WaitDelay = filepath.Dir(python), time.Second
	answer, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("%s failed or is older than 3.9: %w", python, cmp.Or(ctx.Err(), err))
	}
	return answer, nil
}

func (t Tools) readInSandbox(ctx context.Context, archive []byte) ([]byte, error) {
	if t.Run == nil {
		return nil, errors.New("no sandbox was given")
	}
	t.Stack = software.Numpy
	path, err := t.Runtime(ctx)
	if err != nil {
		return nil, err
	}
	module, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, 5*readerWait) // the runtime may have to be compiled first
	defer cancel()
	compiled, err := t.compile(ctx, module, task.Sum(module), "the reader", readerFiles()) // compiling it is slower than reading a script
	if err != nil {
		return nil, err
	}
	return t.Run(ctx, module, []string{"-c", startReader, "/in/request.zip", "/in/reader.zip"}, Files{"request.zip": archive, "reader.zip": compiled})
}

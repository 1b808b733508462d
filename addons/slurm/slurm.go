package slurm

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math"
	"path/filepath"
	"slices"
	"strings"

	"mvdan.cc/sh/v3/syntax"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/internal/text/textfile"
	"github.com/sheafgrid/sheaf/task"
)

const (
	maxScriptBytes = 64 << 10
	maxFileBytes   = 16 << 20 // of all files that the script reads
	maxTasks       = 100_000
	maxEffort      = 1 << 31 // for all tasks together, roughly in bytes processed
	maxTaskEffort  = 1 << 26 // for one task, which also bounds its memory
	stepEffort     = 64      // for a statement, word or line, in addition to its length
)

var errEffort = errors.New("the script takes too long to translate; import fewer tasks with --array, or list the parameters in a table")

// Source says what to import.
type Source struct {
	File     string   // the batch script
	Dir      string   // the directory in which sbatch would be run
	SlurmDir string   // the absolute path that Dir has on the Slurm cluster, or ""
	Array    string   // overrides the script's --array
	Args     []string // the script's $1, $2 and so on
}

// Import is a translated script.
type Import struct {
	Name    string   `json:"name"`
	Program string   `json:"program"` // relative to Source.Dir
	Tasks   int      `json:"tasks"`
	Notes   []string `json:"notes"` // how the job differs from the script

	root    string // Source.Dir as an absolute path
	command call   // with placeholders in its arguments and environment
	ids     []int
	table   []byte   // CSV; nil if the task ID is the only parameter
	inputs  []string // relative to command.dir
	dirs    []string // to create, relative to command.dir
	limits  limits

	software software
}

// Obstacles is the error that lists why a script cannot be imported.
type Obstacles []string

func (o Obstacles) Error() string { return strings.Join(o, "\n") }

// Read translates a script. If the job would not do what the script does, the error is of type Obstacles.
func Read(ctx context.Context, from Source) (*Import, error) {
	b, err := fsutil.ReadSmall(ctx, from.File, maxScriptBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%s: %w; give the path of the script that you pass to sbatch", from.File, fs.ErrNotExist)
	} else if err != nil {
		return nil, err
	}
	b, err = textfile.Decode(b)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", from.File, err)
	}
	from.Dir, err = filepath.Abs(from.Dir)
	if err != nil {
		return nil, err
	}
	root, err := fsutil.OpenFolder(from.Dir)
	if err != nil {
		return nil, err
	}
	defer root.Close()
	return newTranslator(from, root.FS()).translate(ctx, string(b))
}

// translator holds what all tasks share.
type translator struct {
	Source
	files     fs.FS               // below Dir
	contents  map[string][]string // the lines of the files read so far
	matches   map[string][]string // by wildcard pattern
	bytesRead int64
	effort    int64 // remaining
	options   map[string]option
	made      map[string]uint // the directories that the script creates, with the line
	software  software
	notes     findings
	obstacles findings
}

func newTranslator(from Source, files fs.FS) *translator {
	return &translator{
		Source: from, files: files, effort: maxEffort,
		contents: map[string][]string{}, matches: map[string][]string{}, options: map[string]option{}, made: map[string]uint{},
		notes: findings{}, obstacles: findings{},
	}
}

func (t *translator) translate(ctx context.Context, text string) (*Import, error) {
	text = strings.ReplaceAll(text, "\r\n", "\n")
	script, err := syntax.NewParser().Parse(strings.NewReader(text), "")
	if wrong, ok := errors.AsType[syntax.ParseError](err); ok {
		return nil, Obstacles{fmt.Sprintf("line %d: this is not valid Bash: %s", wrong.Pos.Line(), wrong.Text)}
	} else if err != nil {
		return nil, Obstacles{"this is not valid Bash: " + err.Error()}
	}
	t.readDirectives(text)
	t.checkSideEffects(script)
	m := &Import{Name: t.name(), root: t.Dir, limits: t.limits()}
	calls := t.evaluate(ctx, script)
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	if len(t.obstacles) == 0 {
		t.describe(ctx, m, calls)
	}
	if len(t.obstacles) > 0 {
		return nil, Obstacles(t.obstacles.list())
	}
	m.Notes = t.notes.list()
	return m, nil
}

// evaluate returns the call of each task that runs the program. It stops after the first task with an obstacle.
func (t *translator) evaluate(ctx context.Context, script *syntax.File) (calls []call) {
	ids, size := t.taskIDs(), 0
	vars := t.variables(ids)
	for _, id := range ids {
		s := newShell(t, id, vars)
		s.block(script.Stmts...)
		if s.call == nil {
			t.notes.addf(0, "Tasks that do not run the program, such as task %d, are left out.", id)
		} else {
			calls, size = append(calls, *s.call), size+s.call.size()
		}
		if size > task.MaxTableBytes {
			t.obstacles.addf(0, "The tasks' arguments are too large in total; import fewer tasks with --array.")
		}
		if len(t.obstacles) > 0 || ctx.Err() != nil {
			return nil
		}
	}
	if len(calls) == 0 {
		t.obstacles.addf(0, "No task runs a Python program; expected a line such as: python model.py $SLURM_ARRAY_TASK_ID")
	}
	return calls
}

// findings keeps the first message of each kind for each line, however many tasks produce it.
type findings map[topic]string

type topic struct {
	line   uint // 0 for the script as a whole
	format string
}

func (f findings) addf(line uint, format string, args ...any) {
	if f[topic{line, format}] == "" {
		f[topic{line, format}] = fmt.Sprintf(format, args...)
	}
}

// list returns the messages in the script's order, with the general ones last. Equal messages are merged.
func (f findings) list() []string {
	topics := slices.SortedFunc(maps.Keys(f), func(a, b topic) int {
		return cmp.Or(cmp.Compare(cmp.Or(a.line, math.MaxUint), cmp.Or(b.line, math.MaxUint)), cmp.Compare(a.format, b.format))
	})
	var texts []string
	lines := map[string][]string{}
	for _, t := range topics {
		if lines[f[t]] == nil {
			texts = append(texts, f[t])
		}
		if t.line > 0 {
			lines[f[t]] = append(lines[f[t]], fmt.Sprint(t.line))
		}
	}
	for i, text := range texts {
		switch at := lines[text]; {
		case len(at) == 1:
			texts[i] = "line " + at[0] + ": " + text
		case len(at) > 1:
			texts[i] = "lines " + strings.Join(at, ", ") + ": " + text
		}
	}
	return texts
}

// show prepares a value for a message.
func show(s string) string {
	return quantity.Clip(strings.ReplaceAll(s, submitDir, "$SLURM_SUBMIT_DIR"), 80)
}

// unsupported returns the error for syntax outside the subset.
func unsupported(n syntax.Node) error {
	var b strings.Builder
	_ = syntax.NewPrinter().Print(&b, n) // some kinds of nodes cannot be printed on their own
	first, _, _ := strings.Cut(b.String(), "\n")
	return fmt.Errorf("cannot translate %s; simplify it, or move it into the Python program", cmp.Or(show(first), "this expression"))
}

package publisher

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"unicode"

	"go.yaml.in/yaml/v3"

	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/internal/text/yamlfile"
	"github.com/sheafgrid/sheaf/publisher/software"
	"github.com/sheafgrid/sheaf/task"
)

// validate checks the whole job by the coordinators' rules before any file is read: nobody should wait for a terabyte
// to be hashed to hear of a misspelt argument. Lines with known mistakes are not looked at again.
func (f *JobFile) validate(known []Mistake) (more []Mistake) {
	if f.Split.Kind == task.SplitTable && f.Split.Table == nil {
		return nil // it could not be read, so no placeholder is known
	}
	spec := f.spec()
	stand := task.EmptyDigest                           // for every digest and size that only the files can tell
	spec.Program, spec.Meter = stand, task.MeterTensors // which allows every limit of WebAssembly
	if spec.Setup.HasWorkspace() && filepath.Ext(f.Program) != ".wasm" {
		spec.Meter = task.MeterLinuxAMD64 // only Plan can tell
	}
	listed, _ := f.splitInputs(0)
	for _, in := range listed {
		spec.Inputs = append(spec.Inputs, task.Input{Path: in.Path, Blob: stand, Size: 1})
	}
	spec.Split.Lines.Blob, spec.Split.Lines.Index, spec.Split.Lines.Size, spec.Split.Lines.Tasks = stand, stand, 1, 1
	if spec.Reduce != nil {
		spec.Reduce.Program, spec.Reduce.Meter = stand, task.MeterTensors
	}
	if spec.Prove != nil {
		spec.Prove.Program, spec.Prove.Meter = stand, task.MeterTensors
	}
	if spec.Compare != nil {
		spec.Compare.Program, spec.Compare.Meter = stand, task.MeterTensors
	}
	for err := range f.lastRound(&spec).Mistakes() {
		m := f.mistake(err)
		if len(known) == 0 || m.Line > 0 && !slices.ContainsFunc(known, func(k Mistake) bool { return k.Line == m.Line }) {
			more = append(more, m)
		}
	}
	return more
}

// eachFile calls visit with the key and the path of each program and input in the job file. Unset paths are empty.
func (f *JobFile) eachFile(visit func(key, name string)) {
	j := f.job()
	visit("program", f.Program)
	visit("image", f.Image)
	visit("requirements", f.Requirements.File)
	visit("runtime", f.Runtime)
	visit("reduce.program", j.Reduce.Name)
	for i, in := range j.Reduce.Inputs {
		visit(fmt.Sprintf("reduce.inputs[%d]", i), in.File)
	}
	visit("check.proof", j.Proof.Name)
	visit("compare.program", j.Compare.Name)
	for i, in := range f.Inputs {
		visit(fmt.Sprintf("inputs[%d]", i), in.File)
	}
	visit("split.lines.file", f.Split.Lines.File)
	for _, in := range cmp.Or(f.whole, &whole{}).files {
		visit("split", in.File)
	}
}

// missing reports the files that the job names but that do not exist. Plan checks the contents of the others.
func (f *JobFile) missing() (m []Mistake) {
	reported := map[string]bool{"": true}
	f.eachFile(func(key, name string) {
		var wrong *JobFileError
		_, err := os.Stat(f.local(name))
		if !reported[name] && errors.Is(err, fs.ErrNotExist) && errors.As(f.Unreadable(key, name, err), &wrong) {
			m, reported[name] = append(m, wrong.Mistakes...), true
		}
	})
	return m
}

// spec is the specification without what comes from files.
func (f *JobFile) spec() task.JobSpec {
	s := task.JobSpec{
		Name: f.Name, Args: slices.Concat(f.Command, f.Args), Check: f.Check, Limits: f.Limits, Seed: f.Seed, Collect: f.Collect, Regions: f.Regions, Slack: f.Slack,
		Split: f.Split.split(), Reuse: f.Reuse, Stdin: f.Stdin, Setup: f.setup(f.Env, f.Mkdir, "", false), BOINC: f.BOINC, Columns: f.Columns, Private: f.Private,
	}
	if p := f.Proof; p != nil {
		s.Prove = &task.Prove{Limits: p.Limits}
	}
	if c := f.Compare; c != nil {
		s.Compare = &task.Compare{Args: c.Args, Limits: c.Limits, Ignore: c.Ignore}
	}
	if d := f.Reduce; d != nil {
		s.Reduce = &task.Reduce{Args: slices.Concat(d.Command, d.Args), FanIn: d.FanIn, Limits: d.Limits}
	}
	return s
}

// mistake is an error of task.JobSpec.Validate, or one like it, with the line that it is about.
func (f *JobFile) mistake(err error) Mistake {
	text := err.Error()
	if errors.Is(err, task.ErrBadJob) {
		text = f.namingVariable(f.inCommand(strings.TrimPrefix(text, task.ErrBadJob.Error()+": ")))
	}
	if at, _, unknown := strings.Cut(text, "{round} is not known"); unknown && f.Path != commandLine {
		text = at + "{round} is the round number, but this job has no rounds; add a line such as\n  rounds: 100"
	}
	key := text
	if i := strings.IndexAny(key, `: "`); i >= 0 {
		key = key[:i]
	}
	return Mistake{Line: f.line(key), Text: text, err: err}
}

// invalid returns the error for a job whose specification did not pass validation.
func (f *JobFile) invalid(err error) error {
	return &JobFileError{Path: f.Path, Mistakes: []Mistake{f.mistake(err)}}
}

// line is where a key is, or else what it is part of; 0 where nothing of it is in the file.
func (f *JobFile) line(key string) int {
	key = f.written(key)
	for key != "" {
		if n := f.lines[key]; n > 0 {
			return n
		}
		key = key[:max(0, strings.LastIndexAny(key, ".["))]
	}
	return 0
}

// written is a key as the file has it: an input that stdin or a directory added has none of its own.
func (f *JobFile) written(key string) string {
	return cmp.Or(f.inputKeys[key], key)
}

// Fail is an error about one key of the file. A %w in the format makes errors.Is find what is behind it.
func (f *JobFile) Fail(key, format string, args ...any) error {
	err := fmt.Errorf(format, args...)
	return f.Reject(key, err, f.written(key)+": "+err.Error())
}

// inputColumns takes the entries that name a column out of the list of inputs.
func (r *yamlReader) inputColumns(n *yaml.Node, f *JobFile) {
	if n == nil || n.Kind != yaml.SequenceNode {
		return
	}
	n.Content = slices.DeleteFunc(n.Content, func(entry *yaml.Node) bool {
		if entry.Kind != yaml.MappingNode || !hasKey(entry, "column") {
			return false
		}
		k := r.keys("inputs", entry, "{path: ligand.pdbqt, column: ligand}", "path", "column")
		name := r.Text("inputs.column", k["column"], "ligand")
		switch t := f.Split.Table; {
		case f.Split.Kind != task.SplitTable:
			r.Fail(entry, "inputs: the column %q needs a table; add split.table, or --table on the command line", clip(name))
		case t != nil && (!slices.Contains(t.read.Names(), name) || slices.ContainsFunc(f.columns, func(c task.Column) bool { return c.Name == name })):
			r.Fail(entry, "inputs: the column %q is unknown or named twice; the table has %s", clip(name), strings.Join(t.read.Names(), ", "))
		case t != nil:
			f.columns = append(f.columns, task.Column{Name: name, Input: cmp.Or(r.Text("inputs.path", k["path"], "ligand.pdbqt"), name)})
			t.read.MarkInputs(f.columns)
		}
		return true
	})
}

func hasKey(mapping *yaml.Node, name string) bool {
	for pair := range slices.Chunk(mapping.Content, 2) {
		if pair[0].Value == name {
			return true
		}
	}
	return false
}

// splitPaths returns the paths under /in of the files that differ between tasks. Some may be empty.
func (f *JobFile) splitPaths() []string {
	paths := []string{f.Split.Lines.Path}
	for _, in := range cmp.Or(f.whole, &whole{}).files {
		paths = append(paths, in.Path)
	}
	for _, c := range f.columns {
		paths = append(paths, c.Input)
	}
	return paths
}

// inputs takes each input as a path, which is also its name under /in, or as a mapping of both.
func (r *yamlReader) inputs(key string, n *yaml.Node) []InputFile {
	var out []InputFile
	for i, c := range r.List(key, n, "a list, such as [digits.csv, {path: more.csv, file: ../data/more.csv}]") {
		at := fmt.Sprintf("%s[%d]", key, i)
		if c.Kind == yaml.MappingNode {
			k := r.keys(at, c, "{path: more.csv, file: ../data/more.csv}", "path", "file")
			in := InputFile{Path: r.Text(at+".path", k["path"], "more.csv"), File: r.file(at+".file", k["file"], "../data/more.csv")}
			if k["file"] == nil {
				r.Fail(c, "%s: the file key is missing; write {path: name-under-in, file: local/path}", at)
			} else if k["path"] == nil {
				in.Path = r.inPath(at, c, in.File)
			}
			out = append(out, in)
			continue
		}
		file := r.file(at, c, "digits.csv")
		out = append(out, InputFile{Path: r.inPath(at, c, file), File: file})
	}
	return out
}

// stdin finds the input or the lines that a name means, by path or by file. Any other file becomes an input.
func (r *yamlReader) stdin(n *yaml.Node, f *JobFile) {
	name := r.file("stdin", n, "records.txt")
	if name == "" {
		return
	}
	f.Stdin = strings.TrimPrefix(name, "/in/")
	if slices.Contains(f.splitPaths(), f.Stdin) {
		return
	}
	known := append([]InputFile{{Path: f.Split.Lines.Path, File: f.Split.Lines.File}}, f.Inputs...)
	i := slices.IndexFunc(known, func(in InputFile) bool { return in.Path == strings.TrimPrefix(name, "/in/") })
	if i < 0 {
		i = slices.IndexFunc(known, func(in InputFile) bool { return filepath.Clean(in.File) == filepath.Clean(name) })
	}
	if i >= 0 {
		f.Stdin = known[i].Path
		return
	}
	if f.Stdin = path.Clean(filepath.ToSlash(name)); task.CheckPath(f.Stdin) != nil {
		f.Stdin = nameFor(f.Stdin)
	}
	f.inputKeys[fmt.Sprintf("inputs[%d]", len(f.Inputs))] = "stdin"
	f.Inputs = append(f.Inputs, InputFile{Path: f.Stdin, File: name})
}

// inPath is the name under /in of a file for which none is given: its path, if that leads nowhere but down.
func (r *yamlReader) inPath(at string, n *yaml.Node, file string) string {
	if file == "" {
		return ""
	}
	p := path.Clean(filepath.ToSlash(file))
	if err := task.CheckPath(p); err != nil && p != "." {
		if slashes := strings.ReplaceAll(p, `\`, "/"); task.CheckPath(slashes) == nil {
			r.Fail(n, "%s: %s contains a backslash; write %s if it separates directories, or otherwise {path: %s, file: %s}",
				at, clip(file), clip(slashes), nameFor(p), yamlfile.Quote(clip(file)))
			return p
		}
		r.Fail(n, "%s: %q cannot be used as a path under /in; set the path explicitly, as in {path: %s, file: %s}",
			at, clip(file), nameFor(p), yamlfile.Quote(clip(file)))
	}
	return p
}

// nameFor is a name that tasks may find a file by whose own cannot be one.
func nameFor(p string) string {
	name := strings.Map(func(c rune) rune {
		if !unicode.IsPrint(c) || strings.ContainsRune(`:*?"<>|`, c) {
			return -1
		}
		return c
	}, path.Base(strings.ReplaceAll(p, `\`, "/")))
	name = strings.Trim(name, " .")
	for _, s := range []string{name, "input-" + name} {
		if task.CheckPath(s) == nil && name != "" {
			return yamlfile.Quote(s)
		}
	}
	return "input"
}

// ParseMemory is quantity.Bytes for a program's memory, which is rounded up to whole pages of 64 KiB.
func ParseMemory(s string) (uint64, error) { return quantity.Memory(s, task.WasmPage) }

// ParseDuration reads a time, such as 10m, 1h 30m or 2d.
func ParseDuration(s string) (task.Millis, error) {
	d, err := quantity.Duration(s)
	return task.Millis(d.Milliseconds()), err
}

func clip(s string) string { return software.Clip(s) }

// ErrJobFile is wrapped by every error about what a job file says.
var ErrJobFile = errors.New("job file cannot be used")

// Mistake is one thing that is wrong with a job file, with what to do about it.
type Mistake struct {
	Line int // from 1; 0 where it is about no line
	Text string
	err  error // behind it; nil where the file itself is wrong
}

// JobFileError is everything that is wrong with a job file.
type JobFileError struct {
	Path     string
	Mistakes []Mistake // in the order of their lines
}

// Error lists all mistakes, one a line, in the form path:line: text.
func (e *JobFileError) Error() string {
	var b strings.Builder
	for i, m := range e.Mistakes {
		if i > 0 {
			b.WriteByte('\n')
		}
		if i == yamlfile.MaxMistakes {
			fmt.Fprintf(&b, "%s: and %d more", e.Path, len(e.Mistakes)-i)
			break
		}
		b.WriteString(e.Path)
		if m.Line > 0 {
			fmt.Fprintf(&b, ":%d", m.Line)
		}
		b.WriteString(": " + m.Text)
	}
	return b.String()
}

// Unwrap makes errors.Is find ErrJobFile, and what is behind single mistakes.
func (e *JobFileError) Unwrap() []error {
	errs := []error{ErrJobFile}
	for _, m := range e.Mistakes {
		if m.err != nil {
			errs = append(errs, m.err)
		}
	}
	return errs
}

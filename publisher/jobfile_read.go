package publisher

import (
	"bytes"
	"cmp"
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"

	"github.com/sheafgrid/sheaf/internal/sandbox/native"
	"github.com/sheafgrid/sheaf/internal/text/yamlfile"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher/software"
	"github.com/sheafgrid/sheaf/task"
)

// yamlReader reads a job file. Values with mistakes are zero, or what holds where nothing is said.
type yamlReader struct{ yamlfile.Reader }

// parse fills in f from the text of its file. If there are mistakes, f has whatever could be read.
func (f *JobFile) parse(b []byte) []Mistake {
	r := &yamlReader{yamlfile.Reader{What: "job", Most: MaxJobFile, Lines: map[string]int{}, Empty: "the file is empty; a job file needs at least:\n" + exampleJob}}
	if f.Path == commandLine { // it may name thousands of inputs
		r.Most = len(b)
	}
	f.lines, f.inputKeys = r.Lines, map[string]string{}
	if native.Is(b) || bytes.HasPrefix(b, []byte("\x00asm")) {
		return []Mistake{{Text: "this is a program, not a job file. A job file refers to the program, like this:\n" + exampleJob}}
	}
	n := r.Document(b)
	if n != nil && n.Kind == yaml.MappingNode {
		r.job(n, f)
	} else if n != nil {
		r.Wrong("", n, "key-value pairs")
	}
	f.doubts = r.Doubts
	f.foreign = n != nil && f.lines["program"]+f.lines["module"]+f.lines["command"]+f.lines["args"]+f.lines["split"]+f.lines["after"]+f.lines["rounds"] == 0
	if name := filepath.Base(f.Path); (n == nil || f.foreign) && slices.Contains([]string{"pyproject.toml", "requirements.txt", "environment.yml"}, name) {
		return []Mistake{{Text: "this is a list of packages, not a job file. A job file refers to the list, like this:\n" +
			"  program: my-script.py\n  requirements: " + name + "\n  split: {grid: {seed: 1..10}}"}}
	}
	var known []Mistake
	for _, m := range r.Mistakes() {
		known = append(known, Mistake{Line: m.Line, Text: m.Text})
	}
	if ext := filepath.Ext(f.Path); n == nil && (len(b) > MaxJobFile || ext != ".yaml" && ext != ".yml") || n != nil && n.Kind != yaml.MappingNode {
		known = known[:1] // most often, the user gave the job's data instead
		known[0].Text = notAJobFile(known[0].Text)
	}
	return append(known, f.validate(known)...)
}

func notAJobFile(why string) string {
	return "this is not a job file: " + why + ". A job file refers to your data, either as an input or as a file to split by lines, and starts like this:\n" + exampleJob
}

const exampleJob = `  project: my-project
  program: my-program.wasm
  args: ["{from}", "{to}"]
  split:
    range: {from: 0, to: 1000000, step: 10000}`

func (r *yamlReader) job(n *yaml.Node, f *JobFile) {
	k := r.keys("", n, "\n"+exampleJob, "name", "project", "app", "program", "module", "image", "command", "args", "inputs", "stdin", "split", "chunksize", "check", "compare", "limits",
		"seed", "reduce", "collect", "regions", "slack", "keep", "packages", "runtime", "reuse", "rounds", "after", "partial", "contract", "image_version", "gather", "env", "mkdir", "requirements", "publish",
		"results", "checkpoint", "progress", "boinc", "models", "columns", "private", "public", "public_after")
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
	f.Models = r.Texts("models", k["models"], "[openai/whisper-tiny]")
	r.program(k, f)
	f.Args = r.Texts("args", k["args"], `["{index}", "--fast"]`)
	f.Env = r.env(k["env"])
	f.Mkdir = r.Texts("mkdir", k["mkdir"], "[results, logs]")
	f.noDirs = k["mkdir"] != nil && len(f.Mkdir) == 0
	r.step(k, f)
	if software.IsRequests(f.Program) {
		f.Split = r.requests(k, f)
	} else {
		f.Split = r.split(k["split"], f)
	}
	r.inputColumns(k["inputs"], f)
	f.Inputs = r.inputFiles("inputs", k["inputs"], f, task.MaxArchiveFiles)
	f.ChunkSize = r.chunkSize(k["chunksize"], f)
	f.Inputs = slices.DeleteFunc(f.Inputs, f.isSplit)
	r.stdin(k["stdin"], f)
	limits := r.limitKeys("limits", k["limits"], "cores", "scratch")
	f.Limits, f.Workspace = r.limitValues("limits", k["limits"], limits, f.defaultLimits()), r.workspace(k, limits)
	f.BOINC = r.boinc(k["boinc"], f)
	r.check(k["check"], f)
	f.Compare = r.compare(k["compare"], f)
	f.Seed = r.unsigned("seed", k["seed"], 0, 0, 1<<64-1, "1")
	if k["reduce"] != nil {
		f.Reduce = r.reduce(k["reduce"], f)
	}
	r.python(k, f)
	f.Contract = r.contract(k["contract"])
	f.ImageVersion = int(r.unsigned("image_version", k["image_version"], 0, 1, task.NewestImage, "1"))
	f.Collect = r.collect(k["collect"])
	f.Columns = r.Texts("columns", k["columns"], "[peak, final]")
	if dir := r.file("gather", k["gather"], "."); dir != "" {
		f.Gather = f.local(dir)
	}
	f.Regions = r.regions(k["regions"])
	f.Slack = r.duration("slack", k["slack"], 0)
	f.Keep = r.period("keep", k["keep"])
	r.audience(k, f)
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
	if software.IsScript(program) {
		return pythonApp
	}
	if software.IsRequests(program) {
		return llamaApp
	}
	if software.Interpreter(program) != "" {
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
	for _, way := range []task.Collect{task.CollectFiles, task.CollectConcat, task.CollectTable} {
		if n == nil || yamlfile.Is(n, string(way)) {
			return way
		}
	}
	r.Wrong("collect", n, "files (one directory per task), concat (every task's stdout in one file) or table (parameters and results side by side)")
	return task.CollectFiles
}

// keep refuses 0, which some would take for "not at all" and others for "for good".
func (r *yamlReader) period(key string, n *yaml.Node) task.Millis {
	parse := func(s string) (uint64, error) {
		keep, err := ParseDuration(s)
		if err == nil && (keep < task.Millis(time.Hour.Milliseconds()) || keep > protocol.MaxKeep) {
			err = errors.New("out of range")
		}
		return uint64(keep), err
	}
	return task.Millis(r.amount(key, n, parse, 0, "a duration from 1h to 100y, such as 30d or 2y"))
}

func (r *yamlReader) contract(n *yaml.Node) (c wasm.Contract) {
	if n != nil && c.UnmarshalText([]byte(n.Value)) != nil {
		r.Wrong("contract", n, "w1 (absolute paths only; supported by all volunteers) or w2 (adds a working directory, /tmp, freopen and realpath)")
		return ""
	}
	return c
}

// python reads the keys that all scripts of a job share.
func (r *yamlReader) python(k map[string]*yaml.Node, f *JobFile) {
	f.Packages = r.Texts("packages", k["packages"], "[./mylib, sympy]")
	f.Runtime = r.file("runtime", k["runtime"], software.RuntimeName)
	for _, key := range []string{"packages", "runtime"} {
		if k[key] != nil && (key != "runtime" || !software.IsRequests(f.Program)) && (f.Program != "" || f.Requirements.Given()) && len(f.job().RuntimeScripts()) == 0 {
			r.Fail(k[key], "%s: this key applies only to Python, but none of the job's programs is a .py file", key)
		}
	}
}

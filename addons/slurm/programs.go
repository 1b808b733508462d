package slurm

import (
	"context"
	_ "embed"
	"fmt"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/addons/cpython"
	"github.com/sheafgrid/sheaf/addons/environments/pins"
)

// A job has one program, one list of arguments and one directory. Where that is not enough, the job runs a launcher,
// which takes a task's commands as its argument. The real programs then travel as inputs.

const (
	launcherName     = "slurm_task.py"
	commandSeparator = "&&"
	maxPrograms      = 100
	maxImportDirs    = 16
)

//go:embed launch.py
var launcherText string

// program is a file or module that tasks run, with the first call of it.
type program struct {
	call
	*cpython.Script
	file  string   // relative to Source.Dir; "" for an installed module
	home  string   // the first directory in which it looks for modules, relative to Source.Dir
	paths []string // of its files, relative to Source.Dir
	plain bool     // a job file can name it, and its modules are found beside it
}

// words returns the start of the call's command line, given the program's name.
func (c *call) words(name string) []string {
	if c.module {
		return []string{"-m", name}
	}
	return []string{name}
}

// readPrograms returns the programs of the calls, followed by those that they start.
func (t *translator) readPrograms(ctx context.Context, calls []call) (programs []program) {
	seen := map[string]bool{}
	for queue := slices.Clip(calls); len(queue) > 0; queue = queue[1:] {
		c := queue[0]
		if seen[c.program] {
			continue
		}
		seen[c.program] = true
		if len(seen) > maxPrograms {
			t.obstacles.addf(c.line, "the tasks run more than %d different programs; import fewer tasks with --array", maxPrograms)
			break
		}
		switch p, err := t.readProgram(ctx, c); {
		case c.started && (err != nil || !t.mayTravel(ctx, p)):
		case err != nil:
			t.obstacles.addf(c.line, "%v", err)
		default:
			t.findOwnCode(ctx, &p)
			programs, queue = append(programs, p), append(queue, p.startedCalls()...)
		}
	}
	return programs
}

func (t *translator) readProgram(ctx context.Context, c call) (p program, err error) {
	p = program{call: c, file: c.program, home: path.Dir(c.program)}
	name := ""
	if c.module {
		p.home, name = t.findModule(c)
		p.file = path.Join(p.home, name)
	}
	switch {
	case c.module && name == "" && !t.software.given():
		return p, fmt.Errorf("the module %s was not found; import the script from the directory in which you run sbatch, or install the module with pip in the script", show(c.program))
	case c.module && name == "": // it comes from the requirements
		top, _, _ := strings.Cut(c.program, ".")
		return program{call: c, Script: &cpython.Script{Facts: cpython.Facts{Imports: []cpython.Import{{Module: top}}}}, plain: true}, nil
	case c.module:
		p.Script, err = t.Python.Read(ctx, t.local(p.home), name, nil)
	case !isFile(t.local(p.file)):
		return p, fmt.Errorf("%s was not found; import the script from the directory in which you run sbatch, and give its path on the cluster with --slurm-dir", show(c.program))
	default:
		p.Script, err = t.Python.ReadScript(ctx, t.local(p.file), nil)
	}
	if err != nil {
		return p, err
	}
	dirs, beside := []string{t.local(p.home)}, len(p.Files)
	for _, dir := range t.importDirs {
		dirs = append(dirs, t.local(dir))
	}
	if len(dirs) > 1 && cpython.IsScript(p.file) {
		err = t.Python.AddModules(ctx, p.Script, dirs, nil)
	}
	p.plain, p.paths = len(p.Files) == beside, []string{p.file}
	for name := range p.Files {
		if i := slices.IndexFunc(dirs, func(dir string) bool { return isFile(filepath.Join(dir, name)) }); i >= 0 {
			p.paths = append(p.paths, path.Join(append([]string{p.home}, t.importDirs...)[i], name))
		}
	}
	return p, err
}

// findModule returns the directory in which python -m finds a module, and the module's file below it, or "".
func (t *translator) findModule(c call) (root, name string) {
	base := strings.ReplaceAll(c.program, ".", "/")
	for _, root := range append([]string{c.dir}, t.importDirs...) {
		for _, name := range []string{base + "/__main__.py", base + ".py"} {
			if isFile(t.local(path.Join(root, name))) {
				return root, name
			}
		}
	}
	return "", ""
}

func isFile(name string) bool {
	info, err := os.Stat(name)
	return err == nil && info.Mode().IsRegular()
}

func needsLauncher(m *Import, programs []program, calls []call) bool {
	return len(programs) > 1 || !programs[0].plain || len(calls) > m.Tasks || slices.ContainsFunc(calls, func(c call) bool {
		return c.dir != m.command.dir || len(c.values) != len(calls[0].values) || !slices.Equal(c.names, calls[0].names)
	})
}

// useLauncher adds the launcher and the programs' files to the job, and returns the call of the launcher for each task.
func (t *translator) useLauncher(m *Import, programs []program, calls []call) (launches []call) {
	imports := map[string]bool{}
	for _, p := range programs {
		m.inputs = append(m.inputs, p.paths...)
		for _, file := range p.paths {
			t.reach(m, file)
		}
		warnings := p.Warnings.WebAssembly // running the job cannot give them, because it reads only the launcher
		if t.software.given() {
			warnings = append(pins.Warnings(p.Script, nil), p.Warnings.Native...)
		}
		for _, warning := range warnings {
			t.notes[topic{0, warning}] = warning
		}
		for _, i := range p.Imports {
			imports[i.Module] = imports[i.Module] || i.Certain
		}
	}
	var dirs []string
	for _, dir := range t.importDirs {
		dirs = append(dirs, t.relative(m.command.dir, dir))
	}
	m.launcher = launcherText + "\n\nmain(" + yamlList(dirs) + ")\n\n# The rest is never reached. It tells Sheaf what the programs import, so that it can choose a runtime.\n"
	for _, module := range slices.Sorted(maps.Keys(imports)) {
		if !imports[module] {
			m.launcher += "if sys.argv:\n    "
		}
		m.launcher += "import " + module + "\n"
	}
	t.notes.addf(0, "Each task starts %s, which runs that task's command line. The programs and their modules are listed under inputs:.", launcherName)
	if len(calls) > m.Tasks {
		t.notes.addf(0, "A task runs its programs in turn, and stops at the first that fails. In WebAssembly they share one process, so a library's settings and random state carry over.")
	}
	shared := slices.Clone(calls[0].names) // the variables that all calls have, with one value in each task
	for i, c := range calls {
		before := calls[max(i-1, 0)]
		shared = slices.DeleteFunc(shared, func(name string) bool {
			k := slices.Index(c.names, name)
			return k < 0 || c.id == before.id && c.values[k] != before.values[slices.Index(before.names, name)]
		})
	}
	var made, words []string
	for i, c := range calls {
		launch := call{id: c.id, program: launcherName, names: shared}
		if c.dir != m.command.dir {
			c.made = append(slices.Clip(c.made), c.dir)
		}
		if fresh := slices.DeleteFunc(t.below(m.command.dir, c.made), func(dir string) bool { return slices.Contains(made, dir) }); len(fresh) > 0 {
			made, words = append(made, fresh...), slices.Concat(words, []string{"mkdir"}, fresh, []string{commandSeparator})
		}
		if c.dir != m.command.dir {
			words = append(words, "PWD="+t.relative(m.command.dir, c.dir))
		}
		for k, name := range c.names {
			if slices.Contains(shared, name) {
				launch.values = append(launch.values, c.values[k])
			} else {
				words = append(words, name+"="+c.values[k])
			}
		}
		if !c.module {
			c.program = t.relative(c.dir, c.program)
		}
		words = slices.Concat(words, c.words(c.program), c.values[len(c.names):], []string{commandSeparator})
		if i+1 == len(calls) || calls[i+1].id != c.id {
			launch.values = append(launch.values, commandLine(words[:len(words)-1]))
			launches, made, words = append(launches, launch), nil, nil
		}
	}
	return launches
}

// commandLine joins words for shlex.split, which knows only quotes and backslashes.
func commandLine(words []string) string {
	for i, w := range words {
		if w == "" || strings.ContainsAny(w, ` "'\`) {
			words[i] = "'" + strings.ReplaceAll(w, "'", `'\''`) + "'"
		}
	}
	return strings.Join(words, " ")
}

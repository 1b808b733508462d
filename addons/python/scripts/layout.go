package scripts

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/addons/containers/image"
	"github.com/sheafgrid/sheaf/addons/cpython"
	"github.com/sheafgrid/sheaf/addons/models"
	"github.com/sheafgrid/sheaf/addons/python/scriptdirs"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/publisher/software"
	"github.com/sheafgrid/sheaf/task"
)

// A task has a single directory, which holds the script, its modules and the inputs. Projects often have several: a
// script in src reads ../data and adds ../lib to sys.path. This file makes such scripts work in an environment.

// roots returns the local directories that a task's working directory stands for.
func (j *Job) roots() []string { return []string{j.Dir, j.Local(j.Main.Root())} }

// usesParent reports whether a script or the job's arguments seem to lead through "..".
func (j *Job) usesParent(script *cpython.Script) bool {
	texts := j.Values
	if !software.IsScript(script.Name) {
		texts = append(slices.Clip(texts), string(script.Files[script.Name]))
	}
	return script.UsesParent || slices.ContainsFunc(texts, func(text string) bool {
		return slices.Contains(strings.FieldsFunc(text, func(c rune) bool { return strings.ContainsRune("\"'/= \t\r\n", c) }), "..")
	})
}

// TaskEnv returns the variables of the job's tasks, given the paths of their inputs. They keep Hugging Face's libraries
// from waiting for a network.
func (j *Job) TaskEnv(ctx context.Context, inputs []string) []string {
	env := j.withParent(ctx, inputs)
	if j.Environment != nil && slices.Contains(j.Environment.Modules, "huggingface_hub") && !j.Sets("HF_HUB_OFFLINE") {
		return append(slices.Clip(env), models.Offline)
	}
	return env
}

// withParent returns the job's variables. For a script in an environment that reaches inputs through "..", it adds the
// variable that makes them appear there.
func (j *Job) withParent(ctx context.Context, inputs []string) []string {
	if !j.IsNative() || j.Sets(image.ParentVariable) {
		return j.Env
	}
	script, err := j.readScript(ctx, j.Main, nil)
	if err != nil || !j.usesParent(script) {
		return j.Env
	}
	sources, names := map[string]string{}, map[string]bool{}
	for _, in := range j.Main.Inputs {
		sources[in.Path] = j.Local(in.File)
	}
	for _, input := range inputs {
		top, _, _ := strings.Cut(input, "/")
		if names[top] || script.Files[input] != nil || input == "" || input == task.LockInput {
			continue
		}
		for _, root := range j.roots() {
			above := filepath.Join(root, "..", input)
			if fsutil.SameFile(above, cmp.Or(sources[input], above)) {
				names[top] = true
			}
		}
	}
	env := append(slices.Clip(j.Env), image.ParentVariable+"="+strings.Join(slices.Sorted(maps.Keys(names)), ":"))
	if len(names) == 0 || task.NewSetup(env, nil, "").Check() != nil { // the list may be too long
		return j.Env
	}
	return env
}

// home returns the local directory in which a program's imports are found.
func (j *Job) home(p software.Program) string {
	if p.Module != "" {
		return j.Local(p.Root())
	}
	return filepath.Dir(fsutil.Follow(j.Local(p.Name)))
}

// importDirs returns a script's home, followed by the directories that it may add to sys.path.
func (j *Job) importDirs(p software.Program, paths cpython.Paths) []string {
	return append([]string{j.home(p)}, scriptdirs.ImportDirs(paths, j.home(p), j.Dir)...)
}

// layoutWarnings reports names that stand for two things locally, but for only one in a task with the given variables.
func (j *Job) layoutWarnings(ctx context.Context, env []string) (warnings []string) {
	if j.Environment == nil {
		return nil
	}
	for _, variable := range env {
		names, found := strings.CutPrefix(variable, image.ParentVariable+"=")
		for name := range strings.SplitSeq(names, ":") {
			if found && slices.ContainsFunc(j.roots(), func(root string) bool {
				return len(distinctFiles(filepath.Join(root, name), filepath.Join(root, "..", name))) > 1
			}) {
				warnings = append(warnings, fmt.Sprintf("in a task, %s and ../%[1]s are the same; if %s uses both, rename one of them", name, j.Main.Name))
			}
		}
	}
	for _, p := range j.ownPrograms() {
		warnings = append(warnings, j.shadowWarnings(ctx, p)...)
	}
	return warnings
}

// shadowWarnings reports modules that a script may find in several places, since tasks always get the same copy.
func (j *Job) shadowWarnings(ctx context.Context, program software.Program) (warnings []string) {
	script, err := j.readScript(ctx, program, nil)
	if err != nil || !script.ChangesPath {
		return nil
	}
	dirs, modules := j.importDirs(program, script.Paths), map[string]bool{}
	for _, imported := range script.Imports {
		modules[imported.Module] = true
	}
	for name := range script.Files {
		modules[cpython.TopModule(name)] = true
	}
	delete(modules, cpython.TopModule(script.Name))
	for _, module := range slices.Sorted(maps.Keys(modules)) {
		var paths []string
		for _, dir := range dirs {
			paths = append(paths, filepath.Join(dir, module+".py"), filepath.Join(dir, module, "__init__.py"))
		}
		copies := distinctFiles(paths...)
		installed, beside := slices.Contains(j.Environment.Modules, module), len(distinctFiles(paths[:2]...)) > 0
		if !script.InsertsPath && (installed || beside) { // Python prefers these to an appended directory, too
			continue
		}
		if installed && !beside {
			copies = slices.Insert(copies, 0, "the environment")
		}
		if len(copies) > 1 {
			warnings = append(warnings, fmt.Sprintf("tasks import %s from %s, although sys.path may prefer %s; remove or rename the copy that you do not want", module, copies[0], copies[1]))
		}
	}
	return warnings
}

// distinctFiles returns the paths that exist, with only the first path to each file.
func distinctFiles(paths ...string) (found []string) {
	for _, path := range paths {
		if fsutil.Exists(path) && !slices.ContainsFunc(found, func(other string) bool { return fsutil.SameFile(path, other) }) {
			found = append(found, path)
		}
	}
	return found
}

package publisher

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/text/yamlfile"
	"github.com/sheafgrid/sheaf/task"
)

// ChainFile is job files that go on from each other's results, as their author describes them.
type ChainFile struct {
	Name    string
	Project string     // "": the one that is named after the publisher's account
	Steps   []*JobFile // each behind those that it comes after

	names    map[*JobFile]string // of the steps
	folder   []string            // the names of all job files beside them
	warnings []string
	fetched  string // the directory whose job or chain is to be repeated, if any
}

// Job is the ordinary job that was loaded; nil where it is a chain.
func (c *ChainFile) Job() *JobFile {
	if c.Steps[0].Step == nil {
		return c.Steps[0]
	}
	return nil
}

// Chain returns an ordinary job as a chain of one step. Use LoadChain for a job file with rounds or after.
func (f *JobFile) Chain() *ChainFile {
	return &ChainFile{Name: f.Name, Project: f.Project, Steps: []*JobFile{f}}
}

// LoadChain is Load for whatever can be submitted: a folder of job files without job.yaml, a job file with rounds or
// after, or an ordinary one (ChainFile.Job). A job file brings along those of its folder that it comes after.
func LoadChain(path string) (*ChainFile, error) {
	path = fsutil.Find(path)
	hasJob := fsutil.Exists(filepath.Join(path, JobFileName)) || fsutil.Exists(filepath.Join(path, shortJobFileName))
	if paths := jobFilesIn(path); len(paths) > 0 && !hasJob {
		return loadFolder(path, paths)
	}
	file, err := Load(path)
	if errors.Is(err, errRepeatFile) {
		return loadRepeat(path)
	} else if err != nil {
		return nil, err
	}
	if file.Step == nil {
		return file.Chain(), nil
	}
	s := newSorter(file.Name, jobFilesIn(filepath.Dir(file.Path)))
	s.loaded[filepath.Clean(file.Path)] = file
	return s.chain, s.visit(filepath.Clean(file.Path))
}

// cutEnding is a job file's name without .yaml or .yml.
func cutEnding(file string) (name string, found bool) {
	if ext := filepath.Ext(file); strings.EqualFold(ext, ".yaml") || strings.EqualFold(ext, ".yml") {
		return strings.TrimSuffix(file, ext), true
	}
	return file, false
}

// jobFilesIn are the paths of a folder's YAML files in the order of their names, without what is hidden. Those that an
// editor on Windows has called .yaml.txt are among them, so that no step is left out unnoticed.
func jobFilesIn(dir string) (paths []string) {
	entries, _ := os.ReadDir(dir) // Load says what is wrong with a path
	for _, e := range entries {
		if _, yaml := cutEnding(strings.TrimSuffix(e.Name(), ".txt")); yaml && !e.IsDir() && !strings.HasPrefix(e.Name(), ".") {
			paths = append(paths, filepath.Join(dir, e.Name()))
		}
	}
	return paths
}

func stepName(path string) string {
	name, _ := cutEnding(strings.TrimSuffix(filepath.Base(path), ".txt"))
	return name
}

// loadStep reads a job file that is a step whatever it says. With mistakes, it is what could be read.
func loadStep(path string) (*JobFile, error) {
	f := &JobFile{Path: path, Step: &StepFile{}}
	if name, renamed := strings.CutSuffix(path, ".txt"); renamed {
		return f, fmt.Errorf("%w: %s does not exist, but %s does (Windows editors often add .txt); rename it", ErrJobFile, name, path)
	}
	return f, f.load()
}

// loadFolder takes each YAML file for a step, but for those that steps read, and those that are about something else.
func loadFolder(dir string, paths []string) (*ChainFile, error) {
	absolute, err := filepath.Abs(dir)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrJobFile, err)
	}
	files, wrong, inputs := map[string]*JobFile{}, map[string]error{}, map[string]bool{}
	for _, path := range paths {
		f, err := loadStep(path)
		files[path], wrong[path] = f, err
		for _, in := range slices.Concat(f.Inputs, cmp.Or(f.Reduce, &ReduceFile{}).Inputs) {
			inputs[f.local(in.File)] = true
		}
	}
	var steps, warnings []string
	var errs []error
	for _, path := range paths {
		switch {
		case wrong[path] != nil && inputs[filepath.Join(absolute, filepath.Base(path))]:
		case files[path].foreign:
			warnings = append(warnings, path+" does not specify a program, so it is left out of the chain")
		default:
			steps, errs = append(steps, path), append(errs, wrong[path])
		}
	}
	if len(steps) == 0 {
		_, err := Load(dir) // which says what to write
		return nil, err
	}
	if errs = slices.DeleteFunc(errs, func(err error) bool { return err == nil }); len(errs) > 0 {
		return nil, errors.Join(errs[:min(len(errs), yamlfile.MaxMistakes)]...)
	}
	s := newSorter(filepath.Base(absolute), steps)
	s.loaded, s.chain.warnings = files, warnings
	for _, path := range steps {
		if err := s.visit(path); err != nil {
			return nil, err
		}
	}
	return s.chain, nil
}

// sorter puts each step of a chain behind those that it comes after.
type sorter struct {
	chain   *ChainFile
	paths   map[string][]string // of the folder's job files, by their names as file systems without case see them
	loaded  map[string]*JobFile // by path
	waiting []string            // the paths of steps that wait for the one that is visited, each for the next
	project *JobFile            // the first that names one
}

func newSorter(name string, paths []string) *sorter {
	s := &sorter{chain: &ChainFile{Name: name, names: map[*JobFile]string{}}, paths: map[string][]string{}, loaded: map[string]*JobFile{}}
	for _, path := range paths {
		name := stepName(path)
		s.paths[task.FoldName(name)], s.chain.folder = append(s.paths[task.FoldName(name)], path), append(s.chain.folder, name)
	}
	return s
}

// visit adds a step, and before it those that it comes after.
func (s *sorter) visit(path string) (err error) {
	f := s.loaded[path]
	if f == nil {
		if f, err = loadStep(path); err != nil {
			return err
		}
		s.loaded[path] = f
	}
	if _, added := s.chain.names[f]; added {
		return nil
	}
	s.waiting = append(s.waiting, path)
	for _, l := range f.Step.After {
		if err := s.follow(f, l); err != nil {
			return err
		}
	}
	s.waiting = s.waiting[:len(s.waiting)-1]
	return s.add(f)
}

// follow visits the job file that a link names, if it names one.
func (s *sorter) follow(f *JobFile, l AfterFile) error {
	paths := s.paths[task.FoldName(l.Job)]
	if len(paths) == 0 {
		return nil
	}
	path := paths[0]
	switch name, at := stepName(path), slices.Index(s.waiting, path); {
	case len(paths) > 1:
		return namesakes(paths)
	case name != l.Job:
		return f.Fail(l.key, "the job file is called %s, so write %s instead of %s", filepath.Base(path), name, l.Job)
	case name != l.Name:
		return f.Fail(l.key, "a job file in the same directory cannot be given an alias; write after: %s, and read its results from /in/%s/%s", name, task.ResultsDir, name)
	case at == len(s.waiting)-1:
		return f.Fail(l.key, "%s depends on itself, so it can never start. To continue from its own result, use rounds; to refer to an earlier job with this name, use that job's ID", name)
	case at >= 0:
		circle := stepName(f.Path) + " comes after " + name
		for _, next := range s.waiting[at+1:] {
			circle += ", which comes after " + stepName(next)
		}
		return f.Fail(l.key, "the chain has a dependency cycle: %s. Remove one of these `after` entries; to repeat a job, use rounds", circle)
	}
	return s.visit(path)
}

func namesakes(paths []string) error {
	return fmt.Errorf("%w: %s and %s would have the same step name; rename one of them", ErrJobFile, paths[0], paths[1])
}

func (s *sorter) add(f *JobFile) error {
	name := stepName(f.Path)
	if paths := s.paths[task.FoldName(name)]; len(paths) > 1 {
		return namesakes(paths)
	}
	if own := task.FoldName(f.Name); name == stepName(JobFileName) && len(s.waiting) == 0 && s.paths[own] == nil && task.CheckStepName(f.Name) == nil {
		name = f.Name // "job" would tell nobody anything
	}
	if err := task.CheckStepName(name); err != nil {
		return fmt.Errorf("%w: %s: %w; rename the file", ErrJobFile, f.Path, err)
	}
	if f.Project != "" {
		if s.project = cmp.Or(s.project, f); f.Project != s.project.Project {
			return f.Fail("project", "set to %s here but to %s in %s; a chain belongs to one project, so set it in only one file, or use the same value in all of them", f.Project, s.project.Project, s.project.Path)
		}
		s.chain.Project = f.Project
	}
	s.chain.Steps, s.chain.names[f] = append(s.chain.Steps, f), name
	return nil
}

package boincimport

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/internal/sandbox/native"
	"github.com/sheafgrid/sheaf/internal/text/lazyregexp"
	"github.com/sheafgrid/sheaf/task"
)

// Obstacles are why an application cannot be imported as it is. Each says what would help.
type Obstacles []string

func (o Obstacles) Error() string { return strings.Join(o, " ") }

// Import is a job, ready to be written.
type Import struct {
	App     string   `json:"app"`
	Program string   `json:"program"`     // its path
	InImage bool     `json:"in_image"`    // it needs a folder like BOINC's slot, which only an image has
	Tasks   int      `json:"tasks"`       // one for each of BOINC's jobs
	Notes   []string `json:"differences"` // what is not carried over, or works otherwise

	project    *project
	step       *element // the wrapper's task; nil without a wrapper
	executable []byte
	inputs     map[string]string // paths, by their names under /in
	stdin      string
	lines      [][]string // the arguments of each task
	obstacles  []string
}

// Read reads an application. Where its files are good and it cannot run in Sheaf, the error is Obstacles.
func Read(ctx context.Context, from Source) (*Import, error) {
	p, err := read(ctx, from)
	if err != nil {
		return nil, err
	}
	m := &Import{App: p.App, Tasks: len(p.jobs), Notes: []string{}, project: p, inputs: map[string]string{}}
	m.readWrapper()
	if len(m.obstacles) == 0 {
		if err := m.readProgram(ctx); err != nil {
			return nil, err
		}
		m.readCommandLines()
		m.placeFiles()
		m.reviewTemplates()
	}
	if len(m.obstacles) > 0 {
		return nil, Obstacles(m.obstacles)
	}
	return m, nil
}

func addOnce(list *[]string, format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(*list, text) {
		*list = append(*list, text)
	}
}

func (m *Import) note(format string, args ...any) { addOnce(&m.Notes, format, args...) }

func (m *Import) refuse(format string, args ...any) {
	addOnce(&m.obstacles, format, args...)
}

const useContainer = "Put it into a container image (docs/use/containers.md)."

// wrapperParts says what becomes of each element of job.xml that has no counterpart.
var wrapperParts = map[string]struct {
	obstacle bool
	text     string
}{
	"unzip_input":             {true, "unpacks an archive first. List the archive's files as inputs of the application instead."},
	"exec_dir":                {true, "runs the program in a different directory. " + useContainer},
	"setenv":                  {true, "sets an environment variable, which tasks do not support. Pass the value as an argument, or remove it if it is not needed."},
	"daemon":                  {true, "runs a program in the background. " + useContainer},
	"zip_output":              {false, "is ignored: you get the output files unzipped."},
	"checkpoint_filename":     {false, "is ignored: an interrupted native task restarts from the beginning."},
	"fraction_done_filename":  {false, "is ignored: native tasks do not report progress."},
	"enable_graphics_support": {false, "is ignored: there is no screensaver."},
	"stdout_filename":         {false, "is now each task's stdout."},
	"stderr_filename":         {false, "is now each task's stderr."},
}

// carriedOver are the elements of job.xml that are translated, or that mean nothing here.
var carriedOver = []string{"task", "application", "command_line", "append_cmdline_args", "stdin_filename", "time_limit", "multi_process", "weight", "priority", "forward_slashes"}

// isIdle reports whether an element of job.xml changes nothing: a switch that is off, or a name that was left blank.
func (e *element) isIdle() bool {
	text := strings.TrimSpace(string(e.content))
	if e.name == "daemon" || e.name == "enable_graphics_support" {
		return text == "0"
	}
	return text == "" && len(e.children) == 0 && wrapperParts[e.name].text != "" || e.name == "exec_dir" && (text == "." || text == "$PWD")
}

func (m *Import) readWrapper() {
	p := m.project
	switch steps := p.wrapper.all("task"); {
	case p.files["vbox_job.xml"] != "":
		m.refuse("The application runs in VirtualBox, but Sheaf does not support virtual machines. %s", useContainer)
	case p.files["Dockerfile"] != "":
		m.refuse("The application runs in Docker. Build its image and use that in a job file (docs/use/containers.md).")
	case p.wrapper == nil && p.main == "":
		m.refuse("%s has neither a job.xml nor a version.xml that names a main program. Specify the directory of the project or the application.", p.version)
	case p.wrapper == nil:
	case len(steps) == 0:
		m.refuse("%s has no <task>. Add one that names the program.", p.files["job.xml"])
	case len(steps) > 1:
		m.refuse("job.xml runs %d programs, but a task can run only one. Put them into a container image, with a script that calls them (docs/use/containers.md).", len(steps))
	default:
		m.step = steps[0]
		for _, e := range slices.Concat(p.wrapper.children, m.step.children) {
			part, known := wrapperParts[e.name]
			switch {
			case slices.Contains(carriedOver, e.name), e.isIdle():
			case !known:
				m.note("<%.40s> in job.xml is not recognized and is ignored.", e.name)
			case part.obstacle:
				m.refuse("<%s> in job.xml %s", e.name, part.text)
			default:
				m.note("<%s> in job.xml %s", e.name, part.text)
			}
		}
	}
}

const maxProgram = 1 << 30 // bytes

func (m *Import) readProgram(ctx context.Context) (err error) {
	p := m.project
	name := cmp.Or(strings.TrimPrefix(m.step.text("application"), "./"), p.main)
	m.Program = cmp.Or(p.files[name], filepath.Join(p.version, filepath.Base(name)))
	if m.executable, err = fsutil.ReadSmall(ctx, m.Program, maxProgram); err != nil {
		return fmt.Errorf("the application's program: %w", err)
	}
	maps.DeleteFunc(p.files, func(file, path string) bool {
		return path == m.Program || file == p.main || file == "job.xml" || file == "graphics_app"
	})
	switch _, err := native.Meter(m.executable); {
	case bytes.HasPrefix(m.executable, []byte("#!")):
		m.refuse("%s is a script, which needs an interpreter. %s", m.Program, useContainer)
	case err != nil:
		m.refuse("%s: %v.", m.Program, err)
	case bytes.Contains(m.executable, []byte("boinc_lockfile")):
		m.refuse("%s is linked with the BOINC library, which writes timestamps to files, so no two results would agree. "+
			"Build the program without the calls to that library; then it may also compile to WebAssembly (docs/use/porting.md).", m.Program)
	}
	m.InImage = len(m.executable) > sandbox.MaxModule || m.step.has("multi_process")
	return nil
}

var resolved = lazyregexp.New(`boinc_resolve\(([^)]*)\)`)

func (m *Import) readCommandLines() {
	for _, j := range m.project.jobs {
		line := cmp.Or(j.commandLine, m.project.workunit.text("command_line"))
		if m.step != nil && line != "" && !m.step.has("append_cmdline_args") {
			m.note("The jobs' own command lines are ignored, as they are by the wrapper without <append_cmdline_args/>.")
			line = ""
		}
		line = resolved.ReplaceAllString(m.step.text("command_line")+" "+line, "$1")
		line = strings.NewReplacer("$NTHREADS", "1", "$PWD/", "").Replace(line)
		for _, macro := range []string{"$PROJECT_DIR", "$GPU_DEVICE_NUM", "$PWD"} {
			if strings.Contains(line, macro) {
				m.refuse("The command line uses %s, which is not available to tasks. Refer to files by their logical names, and do not use a GPU.", macro)
			}
		}
		args := words(line)
		m.lines = append(m.lines, args)
		if len(args) != len(m.lines[0]) {
			m.refuse("The jobs' command lines have different numbers of arguments. Give all jobs the same flags, or import each kind of job separately.")
		}
	}
}

// inputsOf is the physical name of each of a job's inputs, by the name under which the program opens it. As in
// create_work, the order in the template counts, and not <number> or <file_number>.
func (m *Import) inputsOf(j job) map[string]string {
	infos, given, names := m.project.input.all("file_info"), j.files, map[string]string{}
	for i, ref := range m.project.workunit.all("file_ref") {
		name, physical := ref.text("open_name"), ""
		switch {
		case i < len(infos) && infos[i].text("physical_name") != "":
			physical = infos[i].text("physical_name")
		case m.project.Jobs == "":
			physical = name
		case len(given) == 0:
			m.refuse("%s lists fewer files for a job than the input template expects. End each line with the job's input files.", m.project.Jobs)
			continue
		default:
			physical, given = given[0], given[1:]
		}
		names[cmp.Or(name, physical)] = physical
	}
	if len(given) > 0 {
		m.refuse("%s lists more files for a job than the input template expects. Put the program's own arguments in --command_line \"...\".", m.project.Jobs)
	}
	return names
}

// placeFiles decides where the program finds each file. A native program has no current folder, so it does only if its
// arguments name all its files.
func (m *Import) placeFiles() {
	first, varies := m.inputsOf(m.project.jobs[0]), map[string]bool{}
	for _, j := range m.project.jobs[1:] {
		for name, physical := range m.inputsOf(j) {
			varies[name] = varies[name] || physical != first[name]
		}
	}
	m.stdin = m.step.text("stdin_filename")
	maps.Copy(m.inputs, m.project.files)
	for _, name := range slices.Sorted(maps.Keys(first)) {
		if varies[name] {
			m.placeVarying(name)
		} else {
			m.addInput(name, first[name])
		}
	}
	if _, known := m.inputs[m.stdin]; m.stdin != "" && !known && !varies[m.stdin] {
		m.refuse("Standard input is %q, but neither the input template nor the application has such a file. "+
			"Add it to the template, or remove <stdin_filename> from job.xml.", m.stdin)
	}
	paths := map[string]string{}
	for name := range m.inputs {
		if !strings.HasPrefix(name, varyingDir) && (name != m.stdin || m.named(name)) {
			paths[name] = "/in/" + name
		}
	}
	for _, ref := range m.project.output.first("result").all("file_ref") {
		if name := ref.text("open_name"); name != m.step.text("stdout_filename") && name != m.step.text("stderr_filename") {
			paths[name] = "/out/" + name
		}
	}
	m.InImage = m.InImage || m.step.text("checkpoint_filename") != "" || m.step.text("fraction_done_filename") != ""
	for name := range paths {
		m.InImage = m.InImage || !m.named(name)
	}
	if m.InImage {
		m.note("Every file that the program leaves in its working directory is returned as a result, not just the files in the output template.")
		return
	}
	for _, line := range m.lines {
		rename(line, paths)
	}
}

// varyingDir is the folder under /in for files that differ from job to job.
const varyingDir = "jobs/"

// placeVarying gives every task the files of all jobs, and names its own in its arguments.
func (m *Import) placeVarying(name string) {
	if name == m.stdin || !m.named(name) {
		m.refuse("Each job has its own file %q, but all tasks of a Sheaf job see the same files. "+
			"Pass the file name on the program's command line, or import a single job and split its input with split.lines (docs/use/jobs.md).", name)
		return
	}
	for i, j := range m.project.jobs {
		physical := m.inputsOf(j)[name]
		m.addInput(varyingDir+filepath.Base(physical), physical)
		rename(m.lines[i], map[string]string{name: "/in/" + varyingDir + filepath.Base(physical)})
	}
	m.note("Each task receives every job's %q file, but reads only its own.", name)
}

func (m *Import) addInput(name, physical string) {
	switch path, known := m.inputs[name]; {
	case known && !strings.HasSuffix(path, filepath.Clean(physical)):
		m.refuse("Two different inputs are called %q. Rename one of them.", filepath.Base(name))
	case known:
	case len(m.inputs) >= task.MaxInputs:
		m.refuse("The jobs have more than %d input files. Import them in batches, or concatenate the files and use split.lines (docs/use/jobs.md).", task.MaxInputs)
	default:
		path = m.project.locate(physical)
		m.inputs[name] = cmp.Or(path, physical)
		if path == "" {
			m.refuse("The input %q was not found in %s or its download directory. Put it there, or list each job's files with --jobs.", physical, m.project.Dir)
		}
	}
}

// fileOf splits an argument such as --output=./best.txt before the file that it may name.
func fileOf(word string) (flag, name string) {
	at := strings.IndexByte(word, '=') + 1
	return word[:at], strings.TrimPrefix(word[at:], "./")
}

// named reports whether every task's arguments name a file.
func (m *Import) named(file string) bool {
	return !slices.ContainsFunc(m.lines, func(line []string) bool {
		return !slices.ContainsFunc(line, func(word string) bool { _, name := fileOf(word); return name == file })
	})
}

func rename(line []string, paths map[string]string) {
	for i, word := range line {
		if flag, name := fileOf(word); paths[name] != "" {
			line[i] = flag + paths[name]
		}
	}
}

func (m *Import) reviewTemplates() {
	bound := m.project.workunit.number("rsc_memory_bound")
	if bound > float64(task.MaxMemory) {
		m.note("A task is limited to 4 GiB of memory, but the template asks for %.1f GiB.", bound/(1<<30))
	}
	if bound > 0 {
		m.note("BOINC lets a job exceed rsc_memory_bound, but Sheaf enforces the limit. If tasks run out of memory, raise limits.memory.")
	}
	if m.project.unlisted {
		m.note("There is no version.xml, so the program gets only the files of the input template. If it reads other files, add them under inputs.")
	}
	if _, class, _ := strings.Cut(filepath.Base(m.project.version), "__"); class != "" {
		m.note("The plan class %s is ignored: a task gets one core and no GPU.", class)
	}
	m.note("Your validator is not imported. Results must match byte for byte, including stdout and stderr; see docs/use/checking.md for alternatives.")
}

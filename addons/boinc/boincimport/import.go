package boincimport

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/sheafgrid/sheaf/internal/text/lazyregexp"
	"github.com/sheafgrid/sheaf/task"
)

// Obstacles are why an application cannot be imported as it is. Each says what would help.
type Obstacles []string

func (o Obstacles) Error() string { return strings.Join(o, " ") }

// Import is a job, ready to be written.
type Import struct {
	App     string   `json:"app"`
	Program string   `json:"program"`     // the path of the main program, which may be the wrapper
	InImage bool     `json:"in_image"`    // always true
	Tasks   int      `json:"tasks"`       // one for each of BOINC's jobs
	Notes   []string `json:"differences"` // what is not carried over, or works otherwise

	*project
	arch      string
	linked    bool                // the main program uses BOINC's library
	libraries map[string]string   // paths, by the names that programs ask for
	inputs    map[string][]string // each job's path, by the name under which the program opens it
	lines     [][]string          // the arguments of each task
	results   []string
	ignored   []string // those results that the validator does not compare
	dirs      []string // of the results
	resumes   bool
	obstacles []string
}

// Read reads an application. Where its files are good and it cannot run in Sheaf, the error is Obstacles.
func Read(ctx context.Context, from Source) (*Import, error) {
	p, err := read(ctx, from)
	if err != nil {
		return nil, err
	}
	m := &Import{App: p.App, Program: p.files[p.main], InImage: true, Tasks: len(p.jobs), project: p, inputs: map[string][]string{}}
	switch {
	case p.files["vbox_job.xml"] != "":
		m.refuse("The application runs in VirtualBox, but Sheaf does not support virtual machines. %s", useContainer)
	case p.files["Dockerfile"] != "":
		m.refuse("The application runs in Docker. Build its image and use that in a job file (docs/use/containers.md).")
	case p.wrapper != nil && !isFile(m.Program):
		m.refuse("job.xml needs BOINC's wrapper. Put it into %s, under the name in version.xml or else a name that contains \"wrapper\".", p.version)
	case p.main == "":
		m.refuse("%s has neither a job.xml nor a version.xml that names a main program. Specify the directory of the project or the application.", p.version)
	default:
		if err := m.readPrograms(ctx); err != nil {
			return nil, err
		}
		m.readCommandLines()
		m.findInputs()
		m.chooseResults()
		m.review()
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

func (m *Import) readCommandLines() {
	for _, j := range m.jobs {
		args := words(cmp.Or(j.commandLine, m.workunit.text("command_line")))
		if m.class.Threads {
			args = append(args, "--nthreads", strconv.Itoa(m.Cores))
		}
		m.lines = append(m.lines, args)
		if len(args) != len(m.lines[0]) {
			m.refuse("The jobs' command lines have different numbers of arguments. Give all jobs the same flags, or import each kind of job separately.")
		}
	}
}

// findInputs locates each job's files. As in create_work, the order in the template counts, and not <number> or
// <file_number>.
func (m *Import) findInputs() {
	infos := m.input.all("file_info")
	for _, j := range m.jobs {
		given := j.files
		for i, ref := range m.workunit.all("file_ref") {
			name, physical := ref.text("open_name"), ""
			switch {
			case i < len(infos) && infos[i].text("physical_name") != "":
				physical = infos[i].text("physical_name")
			case m.Jobs == "":
				physical = name
			case len(given) == 0:
				m.refuse("%s lists fewer files for a job than the input template expects. End each line with the job's input files.", m.Jobs)
				return
			default:
				physical, given = given[0], given[1:]
			}
			name, file := cmp.Or(name, physical), m.locate(physical)
			if file == "" {
				m.refuse("The input %q was not found in %s or its download directory. Put it there, or list each job's files with --jobs.", physical, m.Dir)
				return
			}
			m.inputs[name] = append(m.inputs[name], file)
		}
		if len(given) > 0 {
			m.refuse("%s lists more files for a job than the input template expects. Put the program's own arguments in --command_line \"...\".", m.Jobs)
		}
	}
	for name, files := range m.inputs {
		if len(files) != len(m.jobs) {
			m.refuse("Not every job has exactly one input called %q. Give each file its own <open_name> in the input template.", name)
			return
		}
	}
}

var (
	// literal turns a file's name into a pattern that matches nothing else, not even a task's standard output.
	literal = strings.NewReplacer("*", "[*]", "?", "[?]", "[", "[[]", "stdout", "[s]tdout", "stderr", "[s]tderr")
	// glob turns the usual regular expressions of <zip_output>, each between two stars, into patterns.
	glob  = strings.NewReplacer("*^", "", "$*", "", ".*", "*", ".+", "?*", `\.`, ".", ".", "?")
	stars = lazyregexp.New(`\*+`)
)

// chooseResults lists the output template's files. A program that ignores BOINC writes no logs of BOINC's, so all that it
// writes is compared.
func (m *Import) chooseResults() {
	if !m.linked && !m.ForBOINC {
		m.note("The program does not use BOINC's library, so it has no checkpoints or progress, and everything that it writes or prints is a result.")
		return
	}
	zip, infos := m.wrapper.first("zip_output"), m.output.all("file_info")
	for i, ref := range m.output.first("result").all("file_ref") {
		switch name := ref.text("open_name"); name {
		case "", "stderr.txt":
		case zip.text("zipfilename"):
			for _, file := range zip.all("filename") {
				m.results = append(m.results, stars.ReplaceAllString(glob.Replace("*"+strings.TrimSpace(string(file.content))+"*"), "*"))
			}
			m.note("%s would contain timestamps, so you get its files unzipped. Check their patterns under results.", name)
		default:
			m.results = append(m.results, literal.Replace(path.Clean(name)))
			if ref.has("no_validate") || i < len(infos) && infos[i].has("no_validate") {
				m.ignored = append(m.ignored, m.results[len(m.results)-1])
			}
			if dir := path.Dir(name); dir != "." {
				addOnce(&m.dirs, "%s", dir)
			}
			if ref.has("optional") || i < len(infos) && infos[i].has("optional") {
				m.note("%s is optional, but sheaf app check reports an error if the tasks that it tries do not write it.", name)
			}
		}
	}
	if len(m.results) == 0 {
		m.results = []string{task.OutputStdout}
	}
}

// review decides whether tasks resume, and lists the remaining differences.
func (m *Import) review() {
	// The wrapper restarts an interrupted step. That helps only if something was saved, and repeats what the step printed.
	steps := m.wrapper.all("task")
	m.resumes = m.linked && (len(steps) != 1 || steps[0].has("checkpoint_filename")) && !slices.ContainsFunc(steps, func(step *element) bool {
		return !step.has("checkpoint_filename") && slices.Contains(m.results, literal.Replace(step.text("stdout_filename")))
	})
	if m.resumes && slices.Contains(m.results, task.OutputStdout) {
		m.resumes = false
		m.note("An interrupted task starts again, because its only result is what it prints. To resume it, name its output files in the output template.")
	} else if m.linked && !m.resumes {
		m.note("An interrupted task starts again, because job.xml has a task without <checkpoint_filename>. If its program can resume, add checkpoint: files.")
	}
	m.note("BOINC lets a job exceed rsc_memory_bound, but Sheaf enforces the limit. If tasks run out of memory, raise limits.memory.")
	if m.unlisted {
		m.note("There is no version.xml, so the program gets only the files of the input template. If it reads other files, add them under inputs.")
	}
	if m.class.name != "" {
		m.note("Under the plan class %s, each task gets limits.cores: %d (see --cores) and no GPU. CPU features are not checked.", m.class.name, m.Cores)
	}
	m.note("Your validator is not imported. Results must match exactly, whichever machine computes them; to allow a tolerance, see docs/use/checking.md.")
}

package slurm

import (
	_ "embed"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/publisher"
)

// The files beside the job file.
const (
	taskName   = "slurm-task.sh"
	guardName  = "slurm-guard.sh"
	scriptName = "batch-script"
	tableName  = "tasks.csv"
)

var (
	//go:embed task.sh
	taskText string
	//go:embed guard.sh
	guardText string

	escapeBraces = strings.NewReplacer("{", "{{", "}", "}}")
)

// fromJob returns the path by which the job file refers to a local file.
func (m *importer) fromJob(file string) string { return fsutil.Relative(m.flags.Out, file) }

// jobTemplate is a job file up to its variables.
const jobTemplate = `# Imported from Slurm. If you change the batch script, import it again.
name: %q
requirements: %s
command: %s
split: {table: ` + tableName + `}
limits: %s
mkdir: %s
gather: %q
inputs:
  - {path: .slurm/task.sh, file: ` + taskName + `}
  - {path: .slurm/guard.sh, file: ` + guardName + `}
  - {path: %q, file: ` + scriptName + `}
`

// jobFile returns a job whose tasks get the project, with the imported script in place of the original.
func (m *importer) jobFile() string {
	p := m.project
	script := fsutil.Relative(p.top, m.Program)
	if !slices.Contains(p.files, script) {
		script = ".slurm/script"
	}
	command := append([]string{"bash", "/in/.slurm/task.sh", m.interpreter(), p.inTask(script)}, m.flags.Args...)
	empty := slices.DeleteFunc(p.dirs, func(dir string) bool {
		inside := func(name string) bool { return strings.HasPrefix(name+"/", dir+"/") }
		return slices.ContainsFunc(p.files, inside) || slices.ContainsFunc(p.omitted, inside) && !m.writes("/"+path.Base(dir)+"/")
	})
	b := fmt.Appendf(nil, jobTemplate, m.Name, m.requirements(), escapeBraces.Replace(yamlList(command)), m.limits, yamlList(empty), m.fromJob(p.top), script)
	for _, file := range p.files {
		if file != script {
			b = fmt.Appendf(b, "  - {path: %q, file: %q}\n", file, m.fromJob(p.local(file)))
		}
	}
	b = append(b, "env:\n  SLURM_ARRAY_TASK_ID: '{task}'\n"...)
	for _, name := range slices.Sorted(maps.Keys(m.env)) {
		b = fmt.Appendf(b, "  %q: %q\n", name, escapeBraces.Replace(m.env[name]))
	}
	m.noteList("Volunteers can read the inputs, so remove any that are secret, old results or not needed: %s.", p.files)
	m.noteList("Tasks do not get links, unusual names, keys, other clones, or what Git ignores. If they need any of these, add them under inputs: %s.", p.omitted)
	return string(b)
}

// write creates the job's directory. The project's files stay where they are.
func (m *importer) write() error {
	dir := m.flags.Out
	if entries, _ := fsutil.Contents(dir); len(entries) > 0 {
		return fmt.Errorf("%s is not empty; choose a new directory with --out", dir)
	}
	if err := os.MkdirAll(dir, 0o755); err != nil { // first, so that fromJob can resolve links in its path
		return err
	}
	m.generated[publisher.JobFileName] = m.jobFile()
	m.setWarnings()
	m.generated[scriptName] = m.script
	for name, text := range m.generated {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
			return err
		}
	}
	return nil
}

func yamlList(items []string) string {
	b, _ := json.Marshal(append([]string{}, items...)) // strings cannot fail
	return string(b)
}

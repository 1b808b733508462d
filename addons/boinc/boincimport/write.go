package boincimport

import (
	"bytes"
	"cmp"
	"encoding/csv"
	"errors"
	"fmt"
	"maps"
	"math"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/sheafgrid/sheaf/addons/boinc/formats"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/text/lazyregexp"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/task"
)

// What Write makes beside the job file.
const (
	tableName = "jobs.csv"
	imageName = "image"
)

// Write makes the job file in a folder, which must be new or empty, and returns its path. The inputs stay where they are.
func (m *Import) Write(dir string) (string, error) {
	if entries, _ := fsutil.Contents(dir); len(entries) > 0 {
		return "", fmt.Errorf("%s is not empty; choose a new directory with --out", dir)
	}
	if err := m.writeImage(filepath.Join(dir, imageName)); err != nil {
		return "", err
	}
	t := table{{"workunit"}}
	for _, j := range m.jobs {
		t = append(t, []string{j.name})
	}
	job := fmt.Appendf(nil, "# Imported from BOINC.\nname: %q\napp: %q\nimage: %s\n", m.App, m.Handle(), imageName)
	job = m.appendChecks(m.appendFiles(m.appendCommand(job, t), t, dir))
	var rows bytes.Buffer
	_ = csv.NewWriter(&rows).WriteAll(t) // memory takes everything
	file := filepath.Join(dir, publisher.JobFileName)
	return file, errors.Join(fsutil.WriteFileAtomic(filepath.Join(dir, tableName), rows.Bytes(), 0o644), fsutil.WriteFileAtomic(file, job, 0o644))
}

// table has the names of the parameters, and then a row for each job.
type table [][]string

// addColumn adds a column and reports true, unless all jobs have the same value.
func (t table) addColumn(name string, value func(job int) string) bool {
	column := []string{name}
	for job := range len(t) - 1 {
		column = append(column, value(job))
	}
	if slices.Min(column[1:]) == slices.Max(column[1:]) {
		return false
	}
	for i := range t {
		t[i] = append(t[i], column[i])
	}
	return true
}

var braces = strings.NewReplacer("{", "{{", "}", "}}")

// appendCommand uses a placeholder for each argument in which jobs differ.
func (m *Import) appendCommand(b []byte, t table) []byte {
	command := []string{braces.Replace("/project/" + filepath.Base(m.Program))}
	if m.linked {
		// The application's checkpoints go to memory, so they can be more frequent than under BOINC.
		initData := fmt.Sprintf("<checkpoint_period>10</checkpoint_period> <ncpus>%[1]d</ncpus> <host_info><p_ncpus>%[1]d</p_ncpus></host_info> "+
			"<app_name>%s</app_name> <wu_name>{workunit}</wu_name> <project_dir>/project</project_dir>", m.Cores, braces.Replace(m.App))
		command = append([]string{"/launcher", initData}, command...)
	}
	var args []string
	for k, word := range m.lines[0] {
		name := "argument" + strconv.Itoa(k+1)
		if flag := flagName.FindStringSubmatch(m.lines[0][max(k-1, 0)]); k > 0 && flag != nil && flag[1] != "index" && !slices.Contains(t[0], flag[1]) {
			name = flag[1]
		}
		args = append(args, braces.Replace(word))
		if t.addColumn(name, func(job int) string { return m.lines[job][k] }) {
			args[k] = "{" + name + "}"
		}
	}
	return appendList(appendList(b, "command", command), "args", args)
}

func appendList(b []byte, key string, list []string) []byte {
	if len(list) > 0 {
		b = fmt.Appendf(b, "%s:\n", key)
	}
	for _, item := range list {
		b = fmt.Appendf(b, "  - %q\n", item)
	}
	return b
}

// appendFiles adds what tasks read and write, with paths relative to dir. Inputs that differ between jobs get a column.
func (m *Import) appendFiles(b []byte, t table, dir string) []byte {
	if len(m.inputs) > 0 {
		b = append(b, "inputs:\n"...)
	}
	for i, name := range slices.Sorted(maps.Keys(m.inputs)) {
		file := func(job int) string { return fsutil.Relative(dir, m.inputs[name][job]) }
		if column := "input_file" + strconv.Itoa(i+1); t.addColumn(column, file) {
			b = fmt.Appendf(b, "  - {path: %q, column: %s}\n", name, column)
		} else {
			b = fmt.Appendf(b, "  - {path: %q, file: %q}\n", name, file(0))
		}
	}
	b = appendList(appendList(b, "mkdir", m.dirs), "results", m.results)
	if m.resumes {
		b = append(b, "checkpoint: files\n"...)
	}
	if m.linked {
		b = append(b, "progress: boinc_fraction_done\n"...)
	}
	return fmt.Appendf(b, "split: {table: %s}\n", tableName)
}

var (
	flagName = lazyregexp.New(`^--?([a-zA-Z][a-zA-Z0-9_]{0,30})$`)
	noHandle = lazyregexp.New(`[^a-z0-9]+`)
)

// Handle is the application's name as Sheaf allows it, also for a folder.
func (m *Import) Handle() string {
	name := noHandle.ReplaceAllString(strings.ToLower(m.App), "-")
	return cmp.Or(strings.Trim(name[:min(len(name), task.MaxHandleBytes)], "-"), "imported")
}

// appendChecks adds the checks and the limits. It takes the defaults of create_work where the templates say nothing.
func (m *Import) appendChecks(b []byte) []byte {
	const mebibyte, day = 1 << 20, 24 * 3600
	unit := m.workunit
	quorum := min(math.Ceil(cmp.Or(unit.number("min_quorum"), 2)), task.MaxReplicate)
	b = fmt.Appendf(b, "check:\n  replicate: %.0f # min_quorum, or else 2\n", quorum)
	if most := unit.number("max_total_results"); most > 0 {
		b = fmt.Appendf(b, "  max_attempts: %.0f # max_total_results\n", min(max(most, quorum), task.MaxAttempts))
	}
	if len(m.ignored) > 0 && quorum > 1 {
		b = appendList(append(b, "compare:\n"...), "  ignore", m.ignored)
	}
	if m.ForBOINC {
		work := cmp.Or(unit.number("credit")*formats.Cobblestone, unit.number("rsc_fpops_est"), 3600e9)
		b = fmt.Appendf(b, "boinc:\n  app: %q\n  work: %.0fM # credit, or else rsc_fpops_est; a cobblestone is 432G\n", m.App, math.Ceil(work/1e6))
	}
	deadline := math.Ceil(min(cmp.Or(unit.number("delay_bound"), 7*day), float64(task.MaxDeadline)/1000))
	cpu := math.Ceil(min(cmp.Or(unit.number("rsc_fpops_bound")/1e9, day), deadline*float64(m.Cores)))
	output := float64(16 * mebibyte)
	for _, f := range m.output.all("file_info") {
		output += f.number("max_nbytes")
	}
	size := func(bytes float64, limit uint64) float64 { return math.Ceil(min(bytes, float64(limit)) / mebibyte) }
	return fmt.Appendf(b, `limits:
  cores: %d
  work: %.0fG # nanoseconds of CPU time: rsc_fpops_bound at 1 GFLOPS
  memory: %.0fMiB # rsc_memory_bound
  scratch: %.0fMiB # rsc_disk_bound, which volunteers provide from memory
  output: %.0fMiB # all max_nbytes, and 16 MiB for what it prints
  wall: %.0[6]fs
  deadline: %.0[6]fs # delay_bound
`, m.Cores, cpu, size(cmp.Or(unit.number("rsc_memory_bound"), 5e8), task.MaxNativeMemory),
		size(cmp.Or(unit.number("rsc_disk_bound"), 1e9), task.MaxNativeMemory), size(output, task.MaxOutput), deadline)
}

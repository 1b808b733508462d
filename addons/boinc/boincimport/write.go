package boincimport

import (
	"archive/tar"
	"bytes"
	"cmp"
	"encoding/csv"
	"errors"
	"fmt"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/text/lazyregexp"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/task"
)

// What Write may make beside the job file.
const (
	tableName = "jobs.csv"
	imageName = "image.tar"
	inImage   = "bin/program"
)

// Write makes the job file in a folder, which must be new or empty, and returns its path. The program and the inputs
// stay where they are.
func (m *Import) Write(dir string) (path string, err error) {
	if entries, _ := fsutil.Contents(dir); len(entries) > 0 {
		return "", fmt.Errorf("%s is not empty; choose a new directory with --out", dir)
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", err
	}
	args, table := m.parameters()
	if table != nil {
		err = fsutil.WriteFileAtomic(filepath.Join(dir, tableName), table, 0o644)
	}
	if m.InImage {
		err = errors.Join(err, m.writeImage(filepath.Join(dir, imageName)))
	}
	if err != nil {
		return "", err
	}
	path = filepath.Join(dir, publisher.JobFileName)
	return path, fsutil.WriteFileAtomic(path, m.jobFile(dir, args, table != nil), 0o644)
}

// parameters has a placeholder for each argument in which jobs differ, and the table of their values; nil for one job.
func (m *Import) parameters() (args []string, table []byte) {
	rows := [][]string{{"workunit"}}
	for _, j := range m.project.jobs {
		rows = append(rows, []string{j.name})
	}
	for k, word := range m.lines[0] {
		if !slices.ContainsFunc(m.lines, func(line []string) bool { return line[k] != word }) {
			args = append(args, strings.NewReplacer("{", "{{", "}", "}}").Replace(word))
			continue
		}
		column := "argument" + strconv.Itoa(k+1)
		if flag := flagName.FindStringSubmatch(m.lines[0][max(k-1, 0)]); k > 0 && flag != nil && flag[1] != "index" && !slices.Contains(rows[0], flag[1]) {
			column = flag[1]
		}
		args, rows[0] = append(args, "{"+column+"}"), append(rows[0], column)
		for i, line := range m.lines {
			rows[i+1] = append(rows[i+1], line[k])
		}
	}
	if len(m.lines) == 1 {
		return args, nil
	}
	var b bytes.Buffer
	_ = csv.NewWriter(&b).WriteAll(rows) // memory takes everything
	return args, b.Bytes()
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

// jobFile returns the text of the job file, with paths relative to dir. table says whether the jobs come from a table.
func (m *Import) jobFile(dir string, args []string, table bool) []byte {
	var b []byte
	write := func(format string, args ...any) { b = fmt.Appendf(b, format, args...) }
	write("# Imported from BOINC.\nname: %q\napp: %q\n", m.App, m.Handle())
	if m.InImage {
		write("image: %s\ncommand: [/%s]\n", imageName, inImage)
	} else {
		write("program: %q\n", fsutil.Relative(dir, m.Program))
	}
	for i, a := range args {
		args[i] = strconv.Quote(a)
	}
	if len(args) > 0 {
		write("args: [%s]\n", strings.Join(args, ", "))
	}
	if len(m.inputs) > 0 {
		write("inputs:\n")
	}
	for _, name := range slices.Sorted(maps.Keys(m.inputs)) {
		write("  - {path: %q, file: %q}\n", name, fsutil.Relative(dir, m.inputs[name]))
	}
	if m.stdin != "" {
		write("stdin: %q\n", m.stdin)
	}
	if table {
		write("split: {table: %s}\n", tableName)
	} else {
		write("split: {range: {to: 1, step: 1}} # one task\n")
	}
	unit := m.project.workunit
	quorum := min(math.Ceil(cmp.Or(unit.number("min_quorum"), 2)), task.MaxReplicate)
	write("check:\n  replicate: %.0f # min_quorum, or else 2\n", quorum)
	if most := unit.number("max_total_results"); most > 0 {
		write("  max_attempts: %.0f # max_total_results\n", min(max(most, quorum), task.MaxAttempts))
	}
	return m.appendLimits(b)
}

// appendLimits takes the defaults of create_work where the templates say nothing.
func (m *Import) appendLimits(b []byte) []byte {
	const mebibyte, day = 1 << 20, 24 * 3600
	unit := m.project.workunit
	longest := float64(task.MaxDeadline) / 1000
	deadline := math.Ceil(min(cmp.Or(unit.number("delay_bound"), 7*day), longest))
	cpu := math.Ceil(min(cmp.Or(unit.number("rsc_fpops_bound")/1e9, day), deadline))
	wall := math.Ceil(min(cmp.Or(m.step.number("time_limit"), deadline), deadline))
	memory := min(cmp.Or(unit.number("rsc_memory_bound"), 5e8), float64(task.MaxMemory))
	output := float64(mebibyte)
	for _, f := range m.project.output.all("file_info") {
		output += f.number("max_nbytes")
	}
	return fmt.Appendf(b, `limits:
  work: %.0fG # nanoseconds of CPU time: rsc_fpops_bound at 1 GFLOPS
  memory: %.0fMiB # rsc_memory_bound
  output: %.0fMiB # all max_nbytes, and 1 MiB for what it prints
  wall: %.0fs # time_limit, or else the deadline
  deadline: %.0fs # delay_bound
`, cpu, math.Ceil(memory/mebibyte), math.Ceil(min(output, float64(task.MaxOutput))/mebibyte), wall, deadline)
}

// writeImage makes a root folder that holds the program alone.
func (m *Import) writeImage(path string) error {
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	err := errors.Join(
		w.WriteHeader(&tar.Header{Name: "bin/", Typeflag: tar.TypeDir, Mode: 0o755}),
		w.WriteHeader(&tar.Header{Name: inImage, Mode: 0o755, Size: int64(len(m.executable))}),
	)
	_, written := w.Write(m.executable)
	if err := errors.Join(err, written, w.Close()); err != nil {
		return err
	}
	return fsutil.WriteFileAtomic(path, b.Bytes(), 0o644)
}

package slurm

import (
	"bytes"
	"cmp"
	"context"
	"encoding/csv"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"mvdan.cc/sh/v3/syntax"

	"github.com/sheafgrid/sheaf/publisher/params"
	"github.com/sheafgrid/sheaf/task"
)

const idParameter = "task"

var escapeBraces = strings.NewReplacer("{", "{{", "}", "}}")

// describe combines the tasks' calls into one job.
func (t *translator) describe(ctx context.Context, m *Import, calls []call) {
	first := calls[0]
	t.findRequirements(first.program)
	programs := t.readPrograms(ctx, calls)
	if len(t.obstacles) > 0 {
		return
	}
	t.chooseVariables(programs, calls)
	for i, c := range calls {
		again := i > 0 && c.id == calls[i-1].id
		if c.stdin != first.stdin || c.stdin != "" && again {
			t.obstacles.addf(c.line, "a job has one standard input for all tasks, which only one program can read; pass the file as an argument")
		}
		if !again {
			m.ids = append(m.ids, c.id)
		}
	}
	m.Tasks, m.command = len(m.ids), first
	t.addArguments(m, calls)
	var names []string
	for i, p := range programs {
		t.followPaths(ctx, m, &programs[i], calls)
		t.noteUnfollowed(&programs[i], programs)
		if !p.started {
			names = append(names, strings.Join(p.words(p.program), " "))
			continue
		}
		for _, file := range p.paths {
			t.addInput(m, file)
		}
	}
	t.inferRequirements(first.program)
	m.Program, m.software = strings.Join(names, ", "), t.software
	t.noteInputs(m)
	dirs := m.dirs
	for _, c := range calls {
		dirs = append(dirs, c.made...)
	}
	if needsLauncher(m, programs, calls) || task.NewSetup(nil, t.below(first.dir, dirs), "").Check() != nil {
		calls = t.useLauncher(m, programs, calls)
	} else {
		m.file, m.dirs = programs[0].file, dirs
	}
	for _, dir := range first.made {
		if !filepath.IsLocal(t.relative(m.command.dir, dir)) {
			t.notes.addf(first.line, "%s is not created, because it is outside the program's working directory", show(dir))
		}
	}
	m.dirs, m.inputs = t.below(m.command.dir, m.dirs), t.below(m.command.dir, m.inputs)
	t.limitDirs(m)
	var rows [][]string
	m.command.names = calls[0].names
	m.command.values, rows = parameters(calls)
	if len(rows[0]) > 1 || stride(m.ids) == 0 {
		m.table = t.encodeTable(first.line, rows)
	}
}

// parameters returns a template for each of a call's values, and the table, with its header, that fills them in.
func parameters(calls []call) (templates []string, rows [][]string) {
	rows = [][]string{{idParameter}}
	for _, c := range calls {
		rows = append(rows, []string{strconv.Itoa(c.id)})
	}
	for k := range calls[0].values {
		template, ok := idTemplate(calls, k)
		if !ok {
			name := columnName(&calls[0], k, rows[0])
			template, rows[0] = "{"+name+"}", append(rows[0], name)
			for i, c := range calls {
				rows[i+1] = append(rows[i+1], c.values[k])
			}
		}
		templates = append(templates, template)
	}
	return templates, rows
}

// idTemplate returns a template for the kth value, if the values differ by nothing but the task ID.
func idTemplate(calls []call, k int) (string, bool) {
	last := calls[len(calls)-1]
	for _, parts := range [][]string{{last.values[k]}, strings.Split(last.values[k], strconv.Itoa(last.id))} {
		if !slices.ContainsFunc(calls, func(c call) bool { return strings.Join(parts, strconv.Itoa(c.id)) != c.values[k] }) {
			for i := range parts {
				parts[i] = escapeBraces.Replace(parts[i])
			}
			return strings.Join(parts, "{"+idParameter+"}"), true
		}
	}
	return "", false
}

// columnName names the kth value after its variable, the flag before it, or its position.
func columnName(c *call, k int, taken []string) string {
	name := fmt.Sprint("argument", k-len(c.names)+1)
	if k < len(c.names) {
		name = c.names[k]
	} else if c.program == launcherName {
		name = "command"
	} else if k > len(c.names) && strings.HasPrefix(c.values[k-1], "-") {
		flag := strings.ReplaceAll(strings.TrimLeft(c.values[k-1], "-"), "-", "_")
		if syntax.ValidName(flag) && flag[0] != '_' && len(flag) < 32 {
			name = flag
		}
	}
	for name == "index" || slices.Contains(taken, name) {
		name += "_"
	}
	return name
}

// encodeTable returns the rows as CSV, after checking that Sheaf reads exactly the same values back.
func (t *translator) encodeTable(line uint, rows [][]string) []byte {
	var b bytes.Buffer
	_ = csv.NewWriter(&b).WriteAll(rows) // writing to memory cannot fail
	want := params.NewTable(rows[0])
	for _, row := range rows[1:] {
		want.Add(row)
	}
	want.Seal()
	switch got, err := params.ReadTable(tableName, b.Bytes()); {
	case err != nil:
		t.obstacles.addf(line, "the arguments do not fit into a table of parameters: %v", err)
	case got.Index != want.Index:
		t.obstacles.addf(line, "a table of parameters would change some arguments; remove spaces at their ends, and typographic characters in numbers")
	}
	return b.Bytes()
}

// below returns those of the paths that lie below a directory, relative to it, sorted and each once.
func (t *translator) below(dir string, names []string) (inside []string) {
	for _, name := range names {
		if p := t.relative(dir, name); p != "." && filepath.IsLocal(p) {
			inside = append(inside, p)
		}
	}
	slices.Sort(inside)
	return slices.Compact(inside)
}

// chooseVariables removes the optional variables that no program mentions, and adds those of Slurm that one does.
func (t *translator) chooseVariables(programs []program, calls []call) {
	missing := map[string]uint{} // with the line of a program that mentions it
	for _, p := range programs {
		for _, source := range p.Files {
			for quoted := range bytes.FieldsFuncSeq(source, func(c rune) bool { return c == '"' || c == '\'' }) {
				name := string(quoted)
				if wrong, ok := errors.AsType[lineError](t.optional[name]); ok {
					t.obstacles.addf(wrong.line, "%v", wrong)
				} else if strings.HasPrefix(name, "SLURM_") && syntax.ValidName(name) && !slices.Contains(p.names, name) {
					missing[name] = p.line
				}
				delete(t.optional, name)
			}
		}
	}
	for name, line := range missing {
		t.addSlurmVariable(name, line, calls)
	}
	own := map[string]bool{} // the variables that do not come from Slurm
	for i := range calls {
		c := &calls[i]
		for k, name := range slices.Backward(c.names) {
			if _, ok := t.optional[name]; ok {
				c.names, c.values = slices.Delete(c.names, k, k+1), slices.Delete(c.values, k, k+1)
				t.notes[topic{c.line, name}] = "$" + show(name) + " is left out, because its value depends on the cluster and the program does not mention it"
			} else if !strings.HasPrefix(name, "SLURM_") {
				own[name] = true
			}
		}
	}
	if len(own) > 0 {
		t.notes.addf(0, "Jobs on a cluster are public, so check that these variables hold no secrets: %s.", strings.Join(slices.Sorted(maps.Keys(own)), ", "))
	}
}

// addSlurmVariable gives the calls the value that the script would see for a variable, if there is one.
func (t *translator) addSlurmVariable(name string, line uint, calls []call) {
	if t.unexported[name] == "" && !slices.Contains(jobIDVariables, name) {
		t.notes[topic{line, name}] = "the program mentions " + show(name) + ", which is not set; add it under env: if the program needs it"
		return
	}
	if slices.Contains(jobIDVariables, name) {
		t.notes.addf(line, jobIDNote)
	}
	for i := range calls {
		c := &calls[i]
		value := cmp.Or(t.unexported[name], strconv.Itoa(c.id))
		if name == "SLURM_SUBMIT_DIR" {
			value = t.relative(c.dir, ".")
		}
		if k, set := slices.BinarySearch(c.names, name); !set {
			c.names, c.values = slices.Insert(c.names, k, name), slices.Insert(c.values, k, value)
		}
	}
}

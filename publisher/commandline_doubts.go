package publisher

import (
	"fmt"
	"path"
	"slices"
	"strings"
	"unicode"

	"github.com/sheafgrid/sheaf/addons/python/argparse"
	"github.com/sheafgrid/sheaf/addons/python/pysource"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/text/yamlfile"
	"github.com/sheafgrid/sheaf/publisher/params"
)

func (f *JobFile) doubtf(format string, args ...any) {
	f.doubts = append(f.doubts, yamlfile.Mistake{Text: fmt.Sprintf(format, args...)})
}

// placeholders spells out parameters as arguments for a shell.
func placeholders(names []string) string { return "'{" + strings.Join(names, "}' '{") + "}'" }

// checkPositions warns if parameters may reach the program in the wrong positions. kept are those that are passed by
// position, and all also has those that lost their position to a placeholder. args are the leading arguments.
func (f *JobFile) checkPositions(script argparse.Parser, all, kept, args []string) {
	for i, name := range kept {
		if name != all[i] && !script.Authoritative() {
			f.doubtf("%s is not passed by position, because {%[1]s} is used elsewhere, so %s takes its place; to pass both, write: -- %s; otherwise, put %[1]s last", all[i], name, placeholders(all))
			break
		}
	}
	given := slices.DeleteFunc(slices.Clone(kept), func(name string) bool { return !script.HasPositional(name) })
	if want := script.InOrder(given); !slices.Equal(given, want) {
		f.doubtf("%s declares its arguments in the order %s, but gets them in the order %s; reorder the parameters, or write: -- %s",
			f.Program, strings.Join(want, ", "), strings.Join(given, ", "), placeholders(want))
		return
	}
	args = slices.DeleteFunc(slices.Clone(args), func(arg string) bool { return strings.HasPrefix(arg, "-") && strings.Contains(arg, "=") })
	if slices.ContainsFunc(args, params.IsFlag) {
		return // any later word may be the value of a flag
	}
	for _, name := range given {
		at := slices.Index(args, "{"+name+"}")
		if want, known := script.Position(name, len(args)); known && at != want {
			f.doubtf("%s declares %s as argument %d, but gets it as argument %d; list all of its arguments in order after --, with '{%[2]s}' in its place", f.Program, name, want+1, at+1)
			return
		}
	}
}

// checkTakenFlags warns about Sheaf's flags that were probably meant for the script.
func (c CommandLine) checkTakenFlags(f *JobFile, script argparse.Parser, code string) {
	taken := [][2]string{{"out", c.Out}, {"table", c.Table}}
	if len(c.Inputs) == 1 && !strings.Contains(code, `"`+path.Clean(c.Inputs[0])) { // otherwise it may be the option's default
		taken = append(taken, [2]string{"input", c.Inputs[0]})
	}
	for _, t := range taken {
		name, value := t[0], t[1]
		option, flag := script.Option(name)
		namesFile := strings.Contains(value, "{") || path.Ext(value) != ""
		if value != "" && flag == "--"+name && !option.Switch && !script.Sets(f.Args, option) && (option.Required || namesFile) {
			f.doubtf("%s is read by Sheaf, so %s does not get its own %[1]s; to pass it, end the command with: -- %[1]s %[3]s", flag, f.Program, terminal.ShellWord(value))
		}
	}
}

// checkHeader warns if a table may be a plain list of words, whose first entry was taken for the header.
func (c CommandLine) checkHeader(f *JobFile, script argparse.Parser, code string) {
	t := f.Split.Table
	if t == nil || len(t.read.Columns) != 1 {
		return
	}
	name := t.read.Columns[0].Name
	_, flag := script.Option(name)
	used := flag != "" || script.HasPositional(name) || usesParameter(slices.Concat(c.Args, c.Flags, c.Env), name) ||
		strings.Contains(strings.ToLower(pysource.Literal.ReplaceAllString(code, "")), strings.ToLower(name))
	isWord := func(value string) bool { return !strings.ContainsFunc(value, unicode.IsDigit) }
	if !used && slices.ContainsFunc(t.firstValues(), isWord) {
		f.doubtf("the first row of %s is read as the column name %s, so it gets no task; if it is a value, add a header above it", c.Table, name)
	}
}

package publisher

import (
	"slices"
	"strings"
	"unicode"

	"github.com/sheafgrid/sheaf/publisher/params"
	"github.com/sheafgrid/sheaf/publisher/software"
)

// placeParameters decides how each parameter reaches the program. On entry, f.Args has one word for each of c.Args and
// c.Flags, or else one for each column of the table.
func (c CommandLine) placeParameters(f *JobFile, script software.Parser) error {
	flags := f.Args[len(f.Args)-len(c.Flags):]
	leading, rest := c.leadingArguments(f)
	commandFirst := f.Image != "" && len(flags) > 0 && len(leading) > 0 && leading[0].Parameter != ""
	for i := range leading {
		if a := &leading[i]; a.Parameter != "" {
			a.InEnv, a.ValueOf = usesParameter(c.Env, a.Parameter), flagOf(flags, a.Text)
			a.Used = a.InEnv || usesParameter(flags, a.Parameter)
		}
	}
	if err := script.Match(leading, rest, len(flags) > 0); err != nil {
		return err
	}
	var args []string
	var kept, all []string // the parameters that are passed by position, without and with those that lost theirs
	for _, a := range leading {
		switch {
		case a.Unused, a.Used && slices.Contains(flags, a.Text):
		case a.Parameter == "":
			args = append(args, a.Text)
		case !a.Used || a.Positional:
			args, kept, all = append(args, a.Text), append(kept, a.Parameter), append(all, a.Parameter)
		case a.ValueOf == "":
			all = append(all, a.Parameter)
		}
	}
	for i, name := range kept {
		if name != all[i] && !script.Authoritative() {
			f.Doubt("%s is not passed by position, because {%[1]s} is used elsewhere, so %s takes its place; to pass both, write: -- %s; otherwise, put %[1]s last", all[i], name, software.Placeholders(all))
			break
		}
	}
	script.CheckOrder(kept, args)
	if commandFirst {
		args, rest = rest, args
	}
	f.Args = slices.Concat(args, rest)
	return nil
}

// leadingArguments splits f.Args before the program's first flag, since any later word may be the value of a flag.
func (c CommandLine) leadingArguments(f *JobFile) (leading []software.Argument, rest []string) {
	grid := f.Split.Grid
	for i, text := range f.Args[:len(f.Args)-len(c.Flags)] {
		a, values := software.Argument{Text: text}, []string{text}
		if len(c.Args) == 0 {
			a.Parameter = strings.Trim(text, "{}")
		} else if text != c.Args[i] && len(grid) > 0 {
			if text == "{"+grid[0].Name+"}" {
				a.Parameter, values = grid[0].Name, grid[0].Values
			}
			grid = grid[1:]
		}
		a.IsFlag = slices.ContainsFunc(values, params.IsFlag)
		if len(c.Flags) == 0 && a.IsFlag {
			break
		}
		leading = append(leading, a)
	}
	rest = f.Args[len(leading):]
	if t := f.Split.Table; t != nil {
		for _, column := range t.read.Columns {
			if !usesParameter(f.Args, column.Name) {
				leading = append(leading, software.Argument{Text: "{" + column.Name + "}", Parameter: column.Name, Unused: true})
			}
		}
	}
	return leading, rest
}

// usesParameter reports whether any of the arguments contains the parameter's placeholder.
func usesParameter(args []string, name string) bool {
	return slices.ContainsFunc(args, func(arg string) bool { return strings.Contains(strings.ReplaceAll(arg, "{{", " "), "{"+name+"}") })
}

// flagOf returns the flag among the arguments that has the given value, or "".
func flagOf(args []string, value string) string {
	for i, arg := range args {
		if flag, joined := strings.CutSuffix(arg, "="+value); params.IsFlag(flag) && (joined || i+1 < len(args) && args[i+1] == value) {
			return flag
		}
	}
	return ""
}

// checkHeader warns if a table may be a plain list of words, whose first entry was taken for the header.
func (c CommandLine) checkHeader(f *JobFile, script software.Parser) {
	t := f.Split.Table
	if t == nil || len(t.read.Columns) != 1 {
		return
	}
	name := t.read.Columns[0].Name
	used := script.Mentions(name) || usesParameter(slices.Concat(c.Args, c.Flags, c.Env), name)
	isWord := func(value string) bool { return !strings.ContainsFunc(value, unicode.IsDigit) }
	if !used && slices.ContainsFunc(t.firstValues(), isWord) {
		f.Doubt("the first row of %s is read as the column name %s, so it gets no task; if it is a value, add a header above it", c.Table, name)
	}
}

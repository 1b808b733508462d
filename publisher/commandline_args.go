package publisher

import (
	"fmt"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/addons/python/argparse"
	"github.com/sheafgrid/sheaf/publisher/params"
)

// argument is a word of a program's command line.
type argument struct {
	text      string // with placeholders
	parameter string // the parameter that this word defines, if it may be passed in another way
	unused    bool   // a table's column that is passed only if it becomes an option
	isFlag    bool   // at least one of its values is a flag
}

const switchAdvice = "%s takes no value, so the parameter %s cannot set it; run one job with -- %[1]s and one without, or declare it with type=int in place of its action and write %[2]s=0,1"

// withSweptOptions turns a range or a list into a parameter if it is the value of an option that takes a single number.
func (c CommandLine) withSweptOptions(script argparse.Parser) (_ CommandLine, notes []string) {
	var more []string
	c.Args, notes = params.SweepOptions(c.Args, script.TakesNumber)
	c.Flags, more = params.SweepOptions(c.Flags, script.TakesNumber)
	return c, append(notes, more...)
}

// placeParameters decides how each parameter reaches the program. On entry, f.Args has one word for each of c.Args and
// c.Flags, or else one for each column of the table.
func (c CommandLine) placeParameters(f *JobFile, script argparse.Parser) error {
	flags := f.Args[len(f.Args)-len(c.Flags):]
	leading, rest := c.leadingArguments(f)
	// A script that accepts the values by position keeps getting them that way.
	asOptions := len(flags) > 0 || script.Rejects(len(f.Args)-len(rest)) || slices.ContainsFunc(leading, func(a argument) bool {
		option, _ := script.Option(a.parameter)
		return a.parameter != "" && (usesParameter(c.Env, a.parameter) || option.Required && !script.Sets(rest, option))
	})
	var args, positions, kept []string
	for _, a := range leading {
		option, flag := script.Option(a.parameter)
		set, used := script.Sets(rest, option), usesParameter(flags, a.parameter) || usesParameter(c.Env, a.parameter)
		switch takesValue := flag != "" && !set && !option.Switch; {
		case a.parameter == "":
		case option.Switch && !a.isFlag && (asOptions && !set && !used || len(flags) > 0 && script.Rejects(1) && flagOf(flags, a.text) == flag):
			return fmt.Errorf(switchAdvice, flag, a.parameter)
		case option.Switch && !a.isFlag && !set && !used:
			f.doubtf(switchAdvice, flag, a.parameter)
		case takesValue && asOptions:
			a = argument{text: flag + "=" + a.text}
		case takesValue:
			f.doubtf("%s has the option %s, but this command does not set it; to pass the parameter %s as that option, end the command with: -- %[2]s '%[4]s'", f.Program, flag, a.parameter, a.text)
		case set && len(flags) > 0 && !used:
			return fmt.Errorf("%s is a parameter, but %s is also set after --; remove one of them, or write %[2]s '%s'", a.parameter, flag, a.text)
		case used && (!script.HasPositional(a.parameter) || slices.Contains(flags, a.text)):
			if !a.unused && !slices.Contains(flags, a.text) && flagOf(flags, a.text) == "" {
				positions = append(positions, a.parameter)
			}
			continue
		}
		if !a.unused && a.parameter != "" {
			positions, kept = append(positions, a.parameter), append(kept, a.parameter)
		}
		if !a.unused {
			args = append(args, a.text)
		}
	}
	f.checkPositions(script, positions, kept, args)
	if f.Image != "" && len(flags) > 0 && len(leading) > 0 && leading[0].parameter != "" {
		args, rest = rest, args // the image's command comes first
	}
	f.Args = slices.Concat(args, rest)
	return nil
}

// leadingArguments splits f.Args before the program's first flag, since any later word may be the value of a flag.
func (c CommandLine) leadingArguments(f *JobFile) (leading []argument, rest []string) {
	grid := f.Split.Grid
	for i, text := range f.Args[:len(f.Args)-len(c.Flags)] {
		a, values := argument{text: text}, []string{text}
		if len(c.Args) == 0 {
			a.parameter = strings.Trim(text, "{}")
		} else if text != c.Args[i] && len(grid) > 0 {
			if text == "{"+grid[0].Name+"}" {
				a.parameter, values = grid[0].Name, grid[0].Values
			}
			grid = grid[1:]
		}
		a.isFlag = slices.ContainsFunc(values, params.IsFlag)
		if len(c.Flags) == 0 && a.isFlag {
			break
		}
		leading = append(leading, a)
	}
	rest = f.Args[len(leading):]
	if t := f.Split.Table; t != nil {
		for _, column := range t.read.Columns {
			if !usesParameter(f.Args, column.Name) {
				leading = append(leading, argument{text: "{" + column.Name + "}", parameter: column.Name, unused: true})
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

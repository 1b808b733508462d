package scripts

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/addons/python/argparse"
	"github.com/sheafgrid/sheaf/addons/python/pysource"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/publisher/params"
	"github.com/sheafgrid/sheaf/publisher/software"
)

const switchAdvice = "%s takes no value, so the parameter %s cannot set it; run one job with -- %[1]s and one without, or declare it with type=int in place of its action and write %[2]s=0,1"

// parser matches a command line with a script's argparse declarations.
type parser struct {
	argparse.Parser
	job  *Job
	code string
}

// Parser reads the declarations of the job's script. Any other program has none.
func (j *Job) Parser(ctx context.Context) software.Parser {
	source, modules := j.sources(ctx)
	return parser{argparse.Read(source, modules, len(j.Packages) > 0), j, pysource.Code(source, modules)}
}

func (p parser) Mentions(name string) bool {
	_, flag := p.Option(name)
	return flag != "" || p.HasPositional(name) ||
		strings.Contains(strings.ToLower(pysource.Literal.ReplaceAllString(p.code, "")), strings.ToLower(name))
}

func (p parser) Match(leading []software.Argument, rest []string, hasFlags bool) error {
	asOptions := hasFlags || p.needsOptions(leading, rest)
	for i, a := range leading {
		option, flag := p.Option(a.Parameter)
		set := p.Sets(rest, option)
		switch takesValue := flag != "" && !set && !option.Switch; {
		case a.Parameter == "":
		case option.Switch && !a.IsFlag && (asOptions && !set && !a.Used || hasFlags && p.Rejects(1) && a.ValueOf == flag):
			return fmt.Errorf(switchAdvice, flag, a.Parameter)
		case option.Switch && !a.IsFlag && !set && !a.Used:
			p.job.Doubt(switchAdvice, flag, a.Parameter)
		case takesValue && asOptions:
			leading[i] = software.Argument{Text: flag + "=" + a.Text}
		case takesValue:
			p.job.Doubt("%s has the option %s, but this command does not set it; to pass the parameter %s as that option, end the command with: -- %[2]s '%[4]s'", p.job.Main.Name, flag, a.Parameter, a.Text)
		case set && hasFlags && !a.Used:
			return fmt.Errorf("%s is a parameter, but %s is also set after --; remove one of them, or write %[2]s '%s'", a.Parameter, flag, a.Text)
		default:
			leading[i].Positional = p.HasPositional(a.Parameter)
		}
	}
	return nil
}

// needsOptions reports whether parameters must be passed as options. A script that accepts them by position gets them
// that way.
func (p parser) needsOptions(leading []software.Argument, rest []string) bool {
	passed := 0
	for _, a := range leading {
		option, _ := p.Option(a.Parameter)
		if a.Parameter != "" && (a.InEnv || option.Required && !p.Sets(rest, option)) {
			return true
		}
		if !a.Unused {
			passed++
		}
	}
	return p.Rejects(passed)
}

func (p parser) CheckOrder(parameters, args []string) {
	given := slices.DeleteFunc(slices.Clone(parameters), func(name string) bool { return !p.HasPositional(name) })
	if want := p.InOrder(given); !slices.Equal(given, want) {
		p.job.Doubt("%s declares its arguments in the order %s, but gets them in the order %s; reorder the parameters, or write: -- %s",
			p.job.Main.Name, strings.Join(want, ", "), strings.Join(given, ", "), software.Placeholders(want))
		return
	}
	args = slices.DeleteFunc(slices.Clone(args), func(arg string) bool { return strings.HasPrefix(arg, "-") && strings.Contains(arg, "=") })
	if slices.ContainsFunc(args, params.IsFlag) {
		return // any later word may be the value of a flag
	}
	for _, name := range given {
		at := slices.Index(args, "{"+name+"}")
		if want, known := p.Position(name, len(args)); known && at != want {
			p.job.Doubt("%s declares %s as argument %d, but gets it as argument %d; list all of its arguments in order after --, with '{%[2]s}' in its place", p.job.Main.Name, name, want+1, at+1)
			return
		}
	}
}

func (p parser) CheckTakenFlags(args []string, out, table string, inputs []string) {
	taken := [][2]string{{"out", out}, {"table", table}}
	if len(inputs) == 1 && !strings.Contains(p.code, `"`+path.Clean(inputs[0])) { // otherwise it may be the option's default
		taken = append(taken, [2]string{"input", inputs[0]})
	}
	for _, t := range taken {
		name, value := t[0], t[1]
		option, flag := p.Option(name)
		namesFile := strings.Contains(value, "{") || path.Ext(value) != ""
		if value != "" && flag == "--"+name && !option.Switch && !p.Sets(args, option) && (option.Required || namesFile) {
			p.job.Doubt("%s is read by Sheaf, so %s does not get its own %[1]s; to pass it, end the command with: -- %[1]s %[3]s", flag, p.job.Main.Name, terminal.ShellWord(value))
		}
	}
}

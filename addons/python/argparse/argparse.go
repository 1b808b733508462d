// Package argparse finds the command-line arguments that a Python script declares with the argparse module. It reads
// the source and never runs it, so it reports only what is written out literally.
package argparse

import (
	"slices"
	"strconv"
	"strings"

	"github.com/sheafgrid/sheaf/addons/python/pysource"
	"github.com/sheafgrid/sheaf/internal/text/lazyregexp"
)

// Parser describes the arguments that a script accepts. The zero value stands for a program without declarations.
type Parser struct {
	options       []Option
	positionals   []string
	slots         []slot // one for each positional declaration, if there is only one parser
	capacity      int    // the most positional arguments that are accepted, unless unbounded is set
	unbounded     bool   // any number of positional arguments may be accepted
	authoritative bool
}

// slot is the declaration of a positional argument.
type slot struct {
	name  string // empty if it is computed
	nargs string
}

// Option is an argument that is introduced by a flag.
type Option struct {
	Flags    []string // such as -b and --beta
	Required bool     // the script certainly fails without it
	Switch   bool     // it takes no value

	dest    string
	numeric bool // it certainly takes a single int or float
}

var (
	word         = lazyregexp.New(`^[\w?*+-]+$`)
	literal      = lazyregexp.New(`^[ru]?"([^"]+)"$`)
	newParser    = lazyregexp.New(`(?:(\w+)\s*=\s*)?[\w.]*ArgumentParser\s*\(`)
	switchAction = lazyregexp.New(`^"(store_(true|false)|\w+_const|count)"$|BooleanOptionalAction$`)
	passedName   = lazyregexp.New(`(\w+)\s*[,)]`)

	// plainArgv matches the uses of argv that leave the arguments to argparse.
	plainArgv = lazyregexp.New(`argv\[0\]|(?:parse_args|main|len|print|join)\((?:args=)?(?:sys\.)?argv(?:\[1:\])?\)|def \w+\(argv\b`)
	// otherReader matches signs that the declarations do not describe the real command line.
	otherReader = lazyregexp.New(`argv\b|prefix_chars|SystemExit *:|exit_on_error|parse_args\((?:args *= *)?[\["]|(?:import|from) +(?:click|typer|fire|docopt|optparse|absl|fileinput)\b`)
)

// Read finds the declarations in a script and in the modules that it imports. hasPackages says that the script can also
// import code that is not among modules.
func Read(script []byte, modules [][]byte, hasPackages bool) Parser {
	code := pysource.Literal.ReplaceAllStringFunc(pysource.Code(script, modules), keepWord)
	parsers, subcommands := newParser.FindAllStringSubmatch(code, -1), strings.Count(code, ".add_subparsers")
	bypassed := len(parsers) == 0 || otherReader.MatchString(plainArgv.ReplaceAllString(code, ""))
	p := Parser{authoritative: !bypassed, capacity: subcommands, unbounded: bypassed || strings.Contains(code, "parse_known_") || hasPackages && sharesParser(code, parsers)}
	for _, call := range strings.Split(code, ".add_argument")[1:] {
		if !strings.HasPrefix(call, "_group") {
			p.declare(callArguments(call), !bypassed && len(parsers) == 1 && subcommands == 0)
		}
	}
	return p
}

// keepWord empties a string literal, unless it is a single word.
func keepWord(s string) string {
	if word.MatchString(strings.Trim(s, `"`)) {
		return s
	}
	return `""`
}

// sharesParser reports whether a parser inherits arguments, or is passed to a function that may add some.
func sharesParser(code string, parsers [][]string) bool {
	passed := map[string]bool{}
	for _, m := range passedName.FindAllStringSubmatch(code, -1) {
		passed[m[1]] = true
	}
	return strings.Contains(code, "parents=[") || slices.ContainsFunc(parsers, func(m []string) bool { return m[1] == "" || passed[m[1]] })
}

// callArguments splits the parenthesized list at the start of simplified code. It returns nil if there is no such list.
func callArguments(code string) (args []string) {
	code, isCall := strings.CutPrefix(strings.TrimLeft(code, " "), "(")
	for i, start, depth := 0, 0, 0; isCall && i < len(code); i++ {
		switch c := code[i]; {
		case depth == 0 && c == ')':
			return append(args, code[start:i])
		case depth == 0 && c == ',':
			args, start = append(args, code[start:i]), i+1
		case c == '(' || c == '[' || c == '{':
			depth++
		case c == ')' || c == ']' || c == '}':
			depth--
		}
	}
	return nil
}

// text returns the value of a string literal, or "" for any other expression.
func text(expression string) string {
	if m := literal.FindStringSubmatch(strings.TrimSpace(expression)); m != nil {
		return m[1]
	}
	return ""
}

// declare records a call of add_argument. onlyParser says that every command line goes through this declaration.
func (p *Parser) declare(args []string, onlyParser bool) {
	var names []string
	keywords, computed := map[string]string{}, false
	for _, arg := range args {
		switch key, value, isKeyword := strings.Cut(strings.TrimSpace(arg), "="); {
		case isKeyword:
			keywords[strings.TrimSpace(key)] = strings.TrimSpace(value)
		case text(key) != "":
			names = append(names, text(key))
		case key != "":
			computed = true
		}
	}
	if len(names) > 0 && names[0][0] == '-' {
		numeric := onlyParser && !computed && slices.Contains([]string{"int", "float"}, keywords["type"]) && keywords["nargs"] == ""
		p.options = append(p.options, Option{Flags: names, Required: onlyParser && keywords["required"] == "True", dest: text(keywords["dest"]), numeric: numeric, Switch: switchAction.MatchString(keywords["action"])})
		return
	}
	nargs := keywords["nargs"]
	if onlyParser {
		p.slots = append(p.slots, slot{strings.Join(names, ""), nargs})
	}
	if nargs == "" || nargs == `"?"` {
		nargs = "1"
	}
	n, err := strconv.ParseUint(nargs, 10, 8)
	p.positionals = append(p.positionals, names...)
	p.capacity += int(n)
	p.unbounded = p.unbounded || err != nil || computed || len(names) == 0
}

// Option returns the option for a parameter, and the flag to pass it with, which is "" if there is no such option. The
// name max_steps matches --max_steps, --max-steps, and an option with dest="max_steps".
func (p Parser) Option(name string) (_ Option, flag string) {
	if p.HasPositional(name) {
		return Option{}, ""
	}
	dashed := strings.ReplaceAll(name, "_", "-")
	for _, flag := range []string{"--" + name, "--" + dashed, "-" + name, "-" + dashed} {
		for _, o := range p.options {
			if slices.Contains(o.Flags, flag) {
				return o, flag
			}
		}
	}
	for _, o := range p.options {
		if o.dest == name {
			return o, o.Flags[0]
		}
	}
	return Option{}, ""
}

// TakesNumber reports whether the script certainly rejects anything but a single number after the flag.
func (p Parser) TakesNumber(flag string) bool {
	return slices.ContainsFunc(p.options, func(o Option) bool { return o.numeric && slices.Contains(o.Flags, flag) })
}

// HasPositional reports whether the script declares a positional argument with this name.
func (p Parser) HasPositional(name string) bool { return slices.Contains(p.positionals, name) }

// InOrder sorts the names of positional arguments as the script declares them.
func (p Parser) InOrder(names []string) []string {
	return slices.SortedFunc(slices.Values(names), func(a, b string) int { return slices.Index(p.positionals, a) - slices.Index(p.positionals, b) })
}

// Position returns the index that a value needs among n positional arguments in order to reach the named one.
func (p Parser) Position(name string, n int) (index int, known bool) {
	skipsOptional := false
	for i, s := range p.slots {
		switch {
		case s.name == name: // argparse fills required arguments first
			return i, s.nargs == `"?"` || s.nargs == "" && !skipsOptional
		case s.name == "" || s.nargs != "" && s.nargs != `"?"`:
			return 0, false
		}
		skipsOptional = skipsOptional || s.nargs != "" && (n < p.capacity || p.unbounded)
	}
	return 0, false
}

// Authoritative reports whether the script reads its arguments only through argparse.
func (p Parser) Authoritative() bool { return p.authoritative }

// Rejects reports whether n positional arguments are certainly too many.
func (p Parser) Rejects(n int) bool { return !p.unbounded && n > p.capacity }

// Sets reports whether one of the arguments is a flag of the option, possibly abbreviated or joined to its value.
func (p Parser) Sets(args []string, o Option) bool {
	return slices.ContainsFunc(args, func(arg string) bool {
		arg, _, _ = strings.Cut(arg, "=")
		exact := slices.ContainsFunc(p.options, func(other Option) bool { return slices.Contains(other.Flags, arg) })
		return slices.ContainsFunc(o.Flags, func(flag string) bool {
			return arg == flag || !exact && len(arg) > 2 && (strings.HasPrefix(flag, arg) || arg[:2] == flag)
		})
	})
}

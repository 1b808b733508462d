package scriptdirs

import (
	"cmp"
	"path"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/internal/text/lazyregexp"
	"github.com/sheafgrid/sheaf/task"
)

var (
	token       = lazyregexp.New(`[fr]{0,2}"[^"]*"|\.?\w+|[=!<>]=|\S|\n`)
	operand     = lazyregexp.New(`^[\w"(\[{]`)
	placeholder = lazyregexp.New(`\{[^{}]*\}`)
	writeMode   = lazyregexp.New(`^[wax][bt+]{0,2}$`)
	writer      = lazyregexp.New(`^(save(txt|z|z_compressed|fig|mat)?|im(save|write)|to_(csv|json|pickle|parquet|feather|hdf|excel|netcdf)|tofile|write_(text|bytes)|touch|\w*FileHandler)$`)
	reader      = lazyregexp.New(`^(open|l?exists|is_?file|is_?dir|access|getsize|getlines?|load(txt)?|genfromtxt|fromfile|read(_text|_bytes|_csv)?|ZipFile)$`)
)

const (
	unknown  = "{}"
	maxDepth = 100
)

// parser follows strings through assignments and path operations to the calls that use them. It reads the code once from
// top to bottom, and ignores scopes and control flow.
type parser struct {
	*Script
	tokens    []string
	variables map[string]string // templates by name, also for attributes and the results of functions
	defined   map[string]bool   // see definedFunctions
	function  string            // the most recently defined one
	output    bool              // the current statement has a word that suggests output
	depth     int
}

// definedFunctions returns the script's own functions whose names suggest reading or writing. It leaves out methods, and
// also open, since one module's definition does not hide the built-in from the others.
func (p *parser) definedFunctions() map[string]bool {
	defined := map[string]bool{}
	for i, t := range p.tokens {
		if name, first := p.peek(i+1), p.peek(i+3); t == "def" && name != "open" && first != "self" && first != "cls" {
			defined[name] = name == "write" || writer.MatchString(name) || reader.MatchString(name)
		}
	}
	return defined
}

func (p *parser) peek(n int) string {
	if n >= len(p.tokens) {
		return ""
	}
	return p.tokens[n]
}

func (p *parser) next() string {
	t := p.peek(0)
	p.tokens = p.tokens[min(1, len(p.tokens)):]
	p.output = t != "\n" && t != ";" && (p.output || outputWord.MatchString(t))
	return t
}

func (p *parser) lookup(name string) string { return cmp.Or(p.variables[name], "{"+name+"}") }

// statement reads an assignment, or the next expression of any other statement.
func (p *parser) statement() {
	target := ""
	if strings.HasPrefix(p.peek(1), ".") && p.peek(2) == "=" {
		p.next()
	}
	switch t := p.peek(0); {
	case p.peek(1) == "=":
		target = strings.TrimPrefix(p.next(), ".")
		p.next()
	case t == "return":
		target = p.function
		p.next()
	case t == "def":
		p.function = p.peek(1)
		for i := 2; i < maxDepth && p.peek(i) != ")"; i++ {
			if p.peek(i) == "(" || p.peek(i) == "," {
				delete(p.variables, p.peek(i+1))
			}
		}
		p.tokens = p.tokens[min(2, len(p.tokens)):]
	}
	value := p.expression()
	p.mention(value, p.output)
	if value == unknown || p.peek(0) == "if" || p.peek(0) == "or" {
		delete(p.variables, target)
	} else if target != "" {
		p.variables[target] = value
	}
}

func (p *parser) expression() string {
	value := p.term()
	for len(value) <= task.MaxPathBytes {
		switch p.peek(0) {
		case "+", "/":
			value += strings.TrimPrefix(p.next(), "+") + p.term()
		case "%":
			p.next()
			p.term()
		default:
			return value
		}
	}
	return unknown
}

// term reads an operand with its attributes, calls and subscripts.
func (p *parser) term() string {
	name, receiver := p.next(), unknown
	value := p.lookup(name)
	switch _, text, isString := strings.Cut(strings.TrimSuffix(name, `"`), `"`); {
	case !operand.MatchString(name) || name == "in" || name == "if" || name == "not" || name == "with":
		return unknown
	case name == "for":
		delete(p.variables, p.peek(0))
	case p.defined[name] && p.peek(0) == "(":
		p.next()
		for _, arg := range p.items() {
			p.mention(arg, outputWord.MatchString(arg))
		}
		value = cmp.Or(p.variables[name], unknown)
	case isString:
		value = placeholder.ReplaceAllStringFunc(text, func(s string) string {
			return p.lookup(strings.ReplaceAll(s[strings.LastIndexAny(s, "{.")+1:len(s)-1], "/", ""))
		})
	case strings.Contains("([{", name):
		value = p.call(name, unknown, p.items())
	}
	for len(value) <= task.MaxPathBytes {
		switch t := p.peek(0); {
		case t == ".parent":
			p.next()
			value = parent(value)
		case strings.HasPrefix(t, "."):
			name, receiver = p.next()[1:], value
			value = p.lookup(name)
		case t == "(":
			p.next()
			value = p.call(name, receiver, p.items())
		case t == "[":
			p.next()
			p.items()
			value = unknown
		default:
			return value
		}
	}
	return unknown
}

// items reads up to a closing bracket. It returns the first expression of each item, without keywords and dictionary keys.
func (p *parser) items() (values []string) {
	p.depth++
	for first := true; p.depth < maxDepth && !strings.Contains(")]}", p.peek(0)); {
		switch t := p.peek(0); {
		case t == "," || t == "\n":
			first, p.tokens = first || t == ",", p.tokens[1:]
		case t != "parents" && p.peek(1) == "=" || p.peek(1) == ":" && strings.HasSuffix(t, `"`):
			p.next()
			p.next()
		case first:
			first, values = false, append(values, p.expression())
		default:
			p.mention(p.expression(), false)
		}
	}
	p.depth--
	p.next()
	return values
}

// call records what a function or a method does with a path, and returns the template of its result.
func (p *parser) call(name, receiver string, args []string) string {
	if len(args) == 0 || isPathMethod(name, receiver, args[0]) {
		args = append([]string{receiver}, args...)
	}
	if receiver == p.lookup("path") && (name == "append" || name == "insert") || name == "addsitedir" {
		p.searched = append(p.searched, args[len(args)-1])
	}
	switch file := args[0]; name {
	case "join", "joinpath", "Path":
		return strings.Join(args, "/")
	case "str", "abspath", "realpath", "normpath", "resolve", "absolute":
		return file
	case "format":
		p.use(name, args)
		return receiver
	case "dirname":
		return parent(file)
	case "getcwd", "cwd":
		return "."
	case "chdir":
		p.moves = p.moves || file == scriptDir
		p.mention(file, p.output)
	case "listdir", "scandir", "iterdir", "walk", "rglob":
		p.read = append(p.read, file+"/*")
	case "glob", "iglob":
		if file == receiver {
			file = strings.Join(args, "/")
		}
		file, _, deep := strings.Cut(strings.TrimPrefix(file, "**/"), "/**")
		if deep {
			file += "/*"
		}
		p.read = append(p.read, file)
	case "mkdir", "makedirs":
		p.create(path.Clean(file), name == "makedirs" || slices.Contains(args, "{parents}"))
	case "print", "write", "writerow":
	default:
		if name == "(" && len(args) == 1 {
			return file
		}
		p.use(name, args)
	}
	return cmp.Or(p.variables[name], unknown)
}

// isPathMethod reports whether a call with arguments works on its receiver, as the methods of pathlib.Path do.
func isPathMethod(name, receiver, first string) bool {
	switch name {
	case "joinpath", "rglob", "read_text", "write_text", "write_bytes", "touch":
		return true
	case "glob", "mkdir":
		return receiver != unknown && receiver != "{glob}" && receiver != "{os}"
	}
	return name == "open" && (hasName(receiver) || writeMode.MatchString(first))
}

// use records the arguments of a call that may open a file.
func (p *parser) use(name string, args []string) {
	switch {
	case writer.MatchString(name) || slices.ContainsFunc(args[1:], writeMode.MatchString) && reader.MatchString(name):
		p.written = append(p.written, args[0])
		args = args[1:]
	case reader.MatchString(name):
		p.read = append(p.read, args[0])
		return
	case slices.Contains([]string{"copy", "copyfile", "move", "rename", "dump"}, name) && len(args) == 2 && hasName(args[1]):
		p.written = append(p.written, args[1])
	}
	givesDefault := name == "add_argument" || name == "get" || name == "getenv"
	for _, arg := range args {
		p.mention(arg, givesDefault && p.output || outputWord.MatchString(arg))
	}
}

func (p *parser) create(dir string, withParents bool) {
	p.created = append(p.created, dir)
	if !withParents {
		p.written = append(p.written, dir)
	} else if strings.LastIndex(dir, "/") > 0 {
		p.create(path.Dir(dir), true)
	}
}

// parent returns the template of the directory that holds a path.
func parent(template string) string {
	switch {
	case template == scriptDir:
		return ".."
	case unknownStart.FindString(template) == template:
		return "{parent of " + strings.Trim(template, "{}") + "}"
	}
	return path.Join(template, "..")
}

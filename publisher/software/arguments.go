package software

import "strings"

// Parser knows which arguments a script declares. It reports doubts through the job's Reporter.
type Parser interface {
	// TakesNumber reports whether the script accepts only a single number after the flag.
	TakesNumber(flag string) bool
	// Authoritative reports whether the declarations describe all that the script accepts.
	Authoritative() bool
	// Mentions reports whether the script declares or uses a name.
	Mentions(name string) bool
	// Match turns leading parameters into the script's options where it expects that, and marks its positional ones.
	// rest are the remaining words, and hasFlags says whether some of them followed a "--".
	Match(leading []Argument, rest []string, hasFlags bool) error
	// CheckOrder warns if the parameters that are passed by position among args are not where the script expects them.
	CheckOrder(parameters, args []string)
	// CheckTakenFlags warns if Sheaf's --out, --table or --input was probably meant for the script, which gets args.
	CheckTakenFlags(args []string, out, table string, inputs []string)
}

// Argument is a word of a program's command line.
type Argument struct {
	Text      string // with placeholders
	Parameter string // the parameter that this word defines, if it may be passed in another way
	Unused    bool   // a table's column that is passed only if it becomes an option
	IsFlag    bool   // at least one of its values is a flag

	InEnv      bool   // a variable uses the parameter
	Used       bool   // a variable, or a word after "--", uses the parameter
	ValueOf    string // the flag after "--" that has this word as its value, or ""
	Positional bool   // the script declares a positional argument with the parameter's name
}

// Placeholders spells out parameters as arguments for a shell.
func Placeholders(names []string) string { return "'{" + strings.Join(names, "}' '{") + "}'" }

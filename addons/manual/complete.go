package manual

import (
	"cmp"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/sheafgrid/sheaf/addons/desktop/settings"
	"github.com/sheafgrid/sheaf/examples"
)

// CompletionScripts holds the script for each shell. The scripts get their candidates from sheaf itself, so they stay
// correct after an update. If there is no candidate, the shell completes file names.
var CompletionScripts = map[string]string{
	"bash": `_sheaf() { COMPREPLY=($(sheaf completion bash -- "${COMP_WORDS[@]:1:COMP_CWORD}" 2>/dev/null)); }
complete -o default -F _sheaf sheaf`,
	"zsh": `#compdef sheaf
_sheaf() { compadd -- $(sheaf completion zsh -- "${(@)words[2,CURRENT]}" 2>/dev/null) || _files; }
if [[ $funcstack[1] == _sheaf ]]; then _sheaf; else compdef _sheaf sheaf; fi`,
	"fish": `function __sheaf_complete
    set -l words (commandline -opc)
    set -e words[1]
    set -l current (commandline -ct)
    sheaf completion fish -- $words "$current" 2>/dev/null
end
complete -c sheaf -f -n 'count (__sheaf_complete) >/dev/null' -a '(__sheaf_complete)'`,
}

// Complete returns the subcommands, arguments or flags that could replace the last of words, which must not be empty.
func Complete(command *kong.Node, words []string) (candidates []string) {
	before, partial := words[:len(words)-1], words[len(words)-1]
	takesValue := false
	for _, word := range before {
		if word == "--" {
			return nil // the remaining words belong to the user's program
		}
		i := slices.IndexFunc(command.Children, func(n *kong.Node) bool { return n.Name == word })
		if i >= 0 && word != "help" && !takesValue { // the arguments of help are commands too
			command = command.Children[i]
		}
		takesValue = slices.ContainsFunc(flagsOf(command), func(f *kong.Flag) bool { return "--"+f.Name == word && !f.IsBool() && !f.IsCounter() })
	}
	for _, child := range subcommands(command) {
		candidates = append(candidates, child.Name)
	}
	if len(command.Positional) > 0 && command.Positional[0].Enum != "" {
		candidates = command.Positional[0].EnumSlice()
	}
	switch command.FullPath() {
	case "sheaf example":
		candidates = examples.Names()
	case "sheaf client set":
		candidates = settings.Names()
	}
	if partial != "" {
		for _, f := range flagsOf(command) {
			candidates = append(candidates, "--"+f.Name)
		}
	}
	return slices.DeleteFunc(candidates, func(c string) bool { return takesValue || !strings.HasPrefix(c, partial) })
}

// flagsOf returns the visible flags of a command, including those of its parents and its default subcommand.
func flagsOf(command *kong.Node) []*kong.Flag {
	return slices.Concat(cmp.Or(command.DefaultCmd, command).AllFlags(true)...)
}

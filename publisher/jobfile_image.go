package publisher

import (
	"fmt"
	"path/filepath"
	"strings"

	"go.yaml.in/yaml/v3"
)

// imageMemory is what a task in an image may take, in bytes, where its job file does not say: libraries for linear
// algebra reserve hundreds of MiB as they begin.
const imageMemory = 1 << 30

// program reads what the job runs: a program, or a command in an image.
func (r *yamlReader) program(k map[string]*yaml.Node, f *JobFile) {
	f.Program, f.Image = r.file("program", k["program"], "train.wasm"), r.file("image", k["image"], "analysis.tar")
	f.Command = r.command("command", k["command"], f)
	if k["module"] != nil {
		r.module(k["module"], f)
	}
	key, file, name := "program", f.Program, appName(f.Program)
	switch {
	case k["program"] != nil && k["image"] != nil:
		r.Fail(k["program"], "program: a job with an image uses command instead of program; add %s to inputs and run it with command", clip(f.Program))
	case k["image"] != nil:
		base, _, _ := strings.Cut(filepath.Base(f.Image), ".t") // .tar.gz, .tgz
		key, file, name = "image", f.Image, appName(base)
	case k["program"] != nil && len(f.Command) > 0:
		r.Fail(k["command"], "command: program and command cannot both be set; put the script's arguments under args")
	case len(f.Command) > 0:
		key, file, name = "command", f.Command[0], environmentApp
	case k["program"] == nil && k["command"] == nil && k["module"] == nil:
		r.Fail(nil, "no program is specified; add a line such as\n  program: train.wasm")
	}
	if f.App = r.handle("app", k["app"]); k["app"] == nil && file != "" {
		if f.App = name; name == "" {
			r.FailAt(r.Lines[key], "%s: cannot derive an app name from %q; add a line such as\n  app: train", key, clip(file))
		}
	}
}

// command is a list of words, or a text of plain ones. No shell reads it, so that no parameter is taken for code.
func (r *yamlReader) command(key string, n *yaml.Node, f *JobFile) (words []string) {
	switch {
	case n == nil:
		return nil
	case r.Lines["image"] == 0 && !f.Requirements.Given():
		r.Fail(n, "%s: this key requires an image; add a line such as\n  image: analysis.tar\nor have Sheaf build one with\n  requirements: environment.yml\nor use the program and args keys instead", key)
		return nil
	case n.Kind != yaml.ScalarNode:
		words = r.Texts(key, n, `[Rscript, fit.R, "{seed}"]`)
	case strings.ContainsAny(n.Value, "|&;<>$`\\\"'*?(") || strings.Contains(strings.TrimSpace(n.Value), "\n"):
		r.Fail(n, "%s: the command is not run by a shell; write a list of arguments, or call a shell explicitly: [sh, -c, 'prepare \"$1\" | sort', sh, \"{index}\"]", key)
		return nil
	default:
		words = strings.Fields(r.Text(key, n, "Rscript fit.R"))
	}
	if len(words) == 0 && (n.Kind == yaml.ScalarNode || n.Kind == yaml.SequenceNode && len(n.Content) == 0) {
		r.Fail(n, "%s: must not be empty; expected a command such as [Rscript, fit.R]", key)
	}
	return words
}

// inCommand rewrites a mistake in an argument as the file has it: tasks get command and args as one list.
func (f *JobFile) inCommand(text string) string {
	command, prefix := f.Command, ""
	if strings.HasPrefix(text, "reduce.") && f.Reduce != nil {
		command, prefix = f.Reduce.Command, "reduce."
	}
	var i int
	if _, err := fmt.Sscanf(text, prefix+"args[%d]", &i); err != nil {
		return text
	}
	key := "command"
	if i >= len(command) {
		key, i = "args", i-len(command)
	}
	_, rest, _ := strings.Cut(text, "]")
	return fmt.Sprintf("%s%s[%d]%s", prefix, key, i, rest)
}

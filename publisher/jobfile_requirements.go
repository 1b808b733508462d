package publisher

import (
	"path/filepath"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/sheafgrid/sheaf/publisher/software"
)

const examplePackages = `[scipy, "numba>=0.60"]`

// requirements reads a file name, a list of packages, or the long form.
func (r *yamlReader) requirements(n *yaml.Node) (q software.Requirements) {
	switch {
	case n == nil:
		return q
	case n.Kind == yaml.ScalarNode:
		return software.Requirements{File: r.file("requirements", n, "requirements.txt")}
	case n.Kind == yaml.SequenceNode:
		return software.Requirements{Packages: append([]string{}, r.Texts("requirements", n, examplePackages)...)}
	}
	k := r.keys("requirements", n, "{file: requirements.txt, native: true}", "file", "packages", "python", "prefer", "native")
	q = software.Requirements{
		File:     r.file("requirements.file", k["file"], "requirements.txt"),
		Packages: append([]string{}, r.Texts("requirements.packages", k["packages"], examplePackages)...),
		Python:   r.Text("requirements.python", k["python"], `"3.12"`),
		Prefer:   r.Texts("requirements.prefer", k["prefer"], "[numpy==2.1.3]"),
	}
	r.Flag("requirements.native", k["native"], &q.Native)
	for _, pin := range q.Prefer {
		if !strings.Contains(pin, "==") {
			r.Fail(k["prefer"], "requirements.prefer: %q has no version; write it like numpy==2.1.3", clip(pin))
		}
	}
	return q
}

// isCommand reports whether a program on the command line names a command of the environment, rather than a file.
func isCommand(r software.Requirements, program string) bool {
	return r.Given() && software.Interpreter(program) == "" && filepath.Base(program) == program && filepath.Ext(program) != ".wasm" && !isImage(program)
}

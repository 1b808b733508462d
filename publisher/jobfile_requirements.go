package publisher

import (
	"cmp"
	"path/filepath"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/sheafgrid/sheaf/publisher/software"
)

// Requirements describes the software that a job needs. The zero value means that the job names none.
type Requirements struct {
	File     string   // a requirements.txt, pyproject.toml, environment.yml, lock, or script with a PEP 723 header
	Packages []string // more packages, as pip takes them; for an R script, as conda does
	Lock     []byte   // the lock of an earlier job, instead of File
	Python   string   // a minor version, such as 3.12; implies Native
	Prefer   []string // NAME==VERSION, used if the package is needed and the requirements allow that version
	Native   bool     // use an environment even if the WebAssembly runtime would do
	Upgrade  bool     // resolve again, instead of keeping the versions of the last run
	Publish  []string // the private packages that may be uploaded
}

// Given reports whether the job asks for particular software.
func (r Requirements) Given() bool {
	return software.Requirements(r).Given()
}

// With returns r combined with other, which takes precedence. A file in other replaces r's file and packages.
func (r Requirements) With(other Requirements) Requirements {
	if other.File != "" || other.Lock != nil {
		r.File, r.Lock, r.Packages = other.File, other.Lock, nil
	}
	r.Packages = append(slices.Clip(r.Packages), other.Packages...)
	r.Prefer, r.Publish = slices.Concat(r.Prefer, other.Prefer), slices.Concat(r.Publish, other.Publish)
	r.Python, r.Native, r.Upgrade = cmp.Or(other.Python, r.Python), r.Native || other.Native, r.Upgrade || other.Upgrade
	return r
}

const examplePackages = `[scipy, "numba>=0.60"]`

// requirements reads a file name, a list of packages, or the long form.
func (r *yamlReader) requirements(n *yaml.Node) (q Requirements) {
	switch {
	case n == nil:
		return q
	case n.Kind == yaml.ScalarNode:
		return Requirements{File: r.file("requirements", n, "requirements.txt")}
	case n.Kind == yaml.SequenceNode:
		return Requirements{Packages: append([]string{}, r.Texts("requirements", n, examplePackages)...)}
	}
	k := r.keys("requirements", n, "{file: requirements.txt, native: true}", "file", "packages", "python", "prefer", "native")
	q = Requirements{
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

// IsCommand reports whether a program on the command line names a command of the environment, rather than a file.
func (r Requirements) IsCommand(program string) bool {
	return r.Given() && software.Interpreter(program) == "" && filepath.Base(program) == program && filepath.Ext(program) != ".wasm" && !isImage(program)
}

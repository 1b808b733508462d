package slurm

import (
	"fmt"
	"maps"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/addons/environments"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/text/lazyregexp"
)

const environmentName = "environment.yml"

// sameName lists the common commands that an environment lacks by default, and that conda-forge has under their own names.
var sameName = strings.Fields("python julia perl ruby octave gnuplot gcc gfortran make bc jq parallel rsync zip unzip xz bzip2 git")

// condaPackages has the packages for other commands, and for the extensions of programs.
var condaPackages = map[string]string{
	"R": "r-base", "Rscript": "r-base", "java": "openjdk", "g++": "gxx", "gmx": "gromacs", "lmp": "lammps", "diff": "diffutils",
	".py": "python", ".r": "r-base", ".jl": "julia", ".pl": "perl",
}

var (
	commandName  = lazyregexp.New(`(?:^|[\s(|;&"\x60]|bin/)(g\+\+|[a-zA-Z]+2?)[\d.]*(?:\b|\B\s)`)
	pythonImport = lazyregexp.New(`(?m)^\s*(?:from|import)[ \t]+([\w.]+(?: as \w+)?(?:, *[\w.]+(?: as \w+)?)*)`)
	topModule    = lazyregexp.New(`(?:^|,) *(\w+)`)
	pipPackage   = lazyregexp.New(` "?([a-zA-Z][^ "]*)`)
	pipInstall   = lazyregexp.New(`(?m)\bpip3? install((?: +(?:-q|-U|--(?:quiet|upgrade|user|no-index|no-cache-dir)|"?[a-zA-Z][\w.,=<>\[\]-]*"?))+) *$`)
	packageFile  = lazyregexp.New(`(?:pip3? install|conda env \w+).* (?:-r|-f|--file|--requirement)[ =]([\w./-]+)`)
	rLibrary     = lazyregexp.New(`\b(?:library|require|requirenamespace)\(\s*["']?([a-z][\w.]+)["']?\s*(?:\)|,\s*(?:quiet|warn|lib))|\b([a-z][\w.]+)::`)
	moduleLoad   = lazyregexp.New(`(?m)^\s*(?:module (?:load|add)|ml|spack load) +([^#\n]*[^#\s])`)

	rBase = strings.Fields("base compiler datasets graphics grdevices grid methods parallel splines stats stats4 tcltk tools utils")
)

// packageFor returns the conda package for a command or an extension, or "".
func packageFor(name string) string {
	if slices.Contains(sameName, name) {
		return name
	}
	return condaPackages[name]
}

// requirements returns the job file's value for that key: the project's own file, or else an environment with what the code
// seems to use.
func (m *importer) requirements() string {
	conda, pip := m.guessPackages()
	file := environments.FindFile(".", ".", filepath.Dir(m.Program), m.project.top)
	if named := captures(packageFile, m.commands()); named != nil && fsutil.Exists(named[0]) {
		file = named[0]
	}
	installed := captures(pipPackage, strings.Join(captures(pipInstall, m.commands()), ""))
	m.noteList("Modules are not loaded, so check that the packages replace them: %s.", captures(moduleLoad, m.script))
	if strings.HasPrefix(path.Ext(file), ".y") || file != "" && slices.Contains(conda, "python") {
		m.note("The packages come from %s; check that it matches the software on the Slurm cluster.", file)
		if path.Ext(file) != ".txt" || len(conda) == 1 {
			return fmt.Sprintf("{file: %q, packages: %s}", m.fromJob(file), yamlList(installed))
		}
		pip = []string{"-r " + m.fromJob(file)} // conda provides the other tools
	} else {
		m.noteList("These packages are guessed from the code, and get their newest versions: %s. To change them, edit "+environmentName+" beside the job file.", slices.Concat(conda, pip))
	}
	text := "channels: [conda-forge]\ndependencies:\n- " + strings.Join(append(conda, "bash"), "\n- ") + "\n"
	pip = append(pip, installed...)
	if pip != nil {
		text += "- pip: " + yamlList(unique(pip)) + "\n"
	}
	m.generated[environmentName] = text
	return environmentName
}

// guessPackages names only well-known Python packages, because a module that is private to the cluster may share its name
// with any package on PyPI.
func (m *importer) guessPackages() (conda, pip []string) {
	code := m.project.code
	own := chatter.ReplaceAllString(m.script, "") + "\n" // it may hold a program
	for _, name := range slices.AppendSeq(captures(commandName, m.interpreter()+"\n"+m.commands()+"\n"+code[".sh"]), maps.Keys(code)) {
		if found := packageFor(name); found != "" {
			conda = append(conda, found)
		}
	}
	for _, module := range captures(topModule, strings.Join(captures(pythonImport, own+code[".py"]), ",")) {
		if environments.IsWellKnown(module) {
			pip = append(pip, environments.Distribution(module))
		}
	}
	for _, name := range captures(rLibrary, strings.ToLower(own+code[".r"]+code[".rmd"])) {
		if slices.Contains(conda, "r-base") && !slices.Contains(rBase, name) {
			conda = append(conda, "r-"+name)
		}
	}
	return unique(conda), pip
}

package slurm

import (
	"cmp"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/internal/text/lazyregexp"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/publisher"
)

// The checks on commands only give early answers. Whatever they miss, guard.sh catches when a task runs.

var (
	shebang = lazyregexp.New(`^#!\s*(?:\S*/env\s+(?:-S\s+)?)?(?:\S*/)?([a-zA-Z]+)`)
	// chatter matches comments, and commands that only print or set up software.
	chatter     = lazyregexp.New(`(?m)(?:^|[ \t])#.*|^[ \t]*(?:echo|printf|module|ml|spack|conda[ \t]+activate)[ \t][^|>;&\n]*$`)
	quotedText  = lazyregexp.New(`'[^'\n]*'|\\\$`)
	variableUse = lazyregexp.New(`\$\{?([A-Z][A-Z0-9_]*)\b`)
	// provided matches the variables that tasks have, or that can safely be empty.
	provided = lazyregexp.New(`^(SLURM|BASH)_|^(|PYTHON|CLASS|MAN|MODULE|C|LIBRARY_|LD_LIBRARY_|PKG_CONFIG_)PATH$|^(C|CPP|CXX|F|FC|LD)FLAGS$|` +
		`^(CONDA_PREFIX|CONDA_DEFAULT_ENV|OMP_NUM_THREADS|CUDA_VISIBLE_DEVICES|LC_ALL|USER|LOGNAME|HOSTNAME|PWD|OLDPWD|TMPDIR|SHELL|LANG|` +
		`RANDOM|SECONDS|LINENO|BASHPID|PPID|UID|EUID|IFS|REPLY|OPTARG|OPTIND|PIPESTATUS|FUNCNAME|MAPFILE|OSTYPE|EPOCHSECONDS)$`)
	directoryName = lazyregexp.New(`(SCRATCH|DIR|(^|_)(WORK|HOME|ROOT))$`)
	// pathStart finds the variables with which a path starts.
	pathStart = lazyregexp.New(`(?:^|[\s=:<>,]|[^(]\(|\s-[IL])"?\$\{?(\w+)\}?"?/`)
	// assignment finds the variables and flags that are set to a literal value.
	assignment = lazyregexp.New(`(\w+=)["']?([^\s"'$\x60]+)`)

	srun = lazyregexp.New(command + `srun\s(?:(?:-\S+\s+(?:\d+\s+)?)*?(?:-n\s*|--ntasks[= ])(\S+))?`)
)

// command matches the start of a line up to a command's name.
const command = `^(?:[^#]*[\s/(])?`

// impossible lists what a task cannot do. The group of each pattern finds the name of the option or command.
var impossible = []struct{ pattern, reason string }{
	{`^#SBATCH[^#]*\s((?:-G\s*|--gpus[a-z-]*[= ]+)(?:[\w-]+:)?0*[1-9]\d*|--gres[= ]+\S*gpu(?::[\w.-]*[a-zA-Z][\w.-]*)?(?::0*[1-9]\d*)?)["']?(?:[\s,]|$)`, "tasks have no GPU; remove the option if the programs also run on a CPU"},
	{`^#SBATCH[^#]*\s((?:-N\s*|--nodes[= ]+)(?:[2-9]|[1-9]\d+))`, "a task runs on one machine, so MPI across nodes cannot work; remove the option if one node will do"},
	{`^#SBATCH[^#]*\s(--export-file)`, "this option is not supported; give the variables with --export"},
	{`^(#PBS -[Jt])`, "this is a PBS script; write #SBATCH --array=IDS, and use $SLURM_ARRAY_TASK_ID and $SLURM_SUBMIT_DIR"},
	{command + `(mpirun|mpiexec|ibrun|aprun)\s`, "MPI cannot start several ranks in a task; if one will do, start the program directly"},
	{command + `(singularity|apptainer|docker|podman)\s`, "a task cannot start a container; make its image the job's program (docs/use/containers.md)"},
	{command + `(sbatch)\s`, "a task cannot submit jobs; import each script, and join them in a chain (docs/use/chains.md)"},
	{command + `(matlab)\s`, "MATLAB needs a licence; use octave if it can run the code"},
	{command + `(wget|curl)\s`, "tasks have no network; download the files first, and remove this line"},
}

// interpreter returns the command that runs the script.
func (m *importer) interpreter() string {
	if first := shebang.FindStringSubmatch(m.script); first != nil && first[1] != "sh" {
		return first[1]
	}
	return "bash"
}

// commands returns the lines of a Bash script that matter, each in its place.
func (m *importer) commands() string {
	if m.interpreter() != "bash" {
		return ""
	}
	return chatter.ReplaceAllString(m.script, "")
}

// checkCommands refuses the options and commands that cannot work in a task.
func (m *importer) checkCommands() {
	if name := m.interpreter(); name != "bash" && packageFor(name) == "" {
		m.refuse("line 1: scripts for %s cannot be imported; if this one also works in Bash, start it with #!/bin/bash.", name)
	}
	directives := header.FindString(m.script)
	lines := strings.Split(directives+strings.TrimPrefix(m.commands(), chatter.ReplaceAllString(directives, "")), "\n")
	for _, rule := range impossible {
		pattern := regexp.MustCompile(rule.pattern)
		for i, line := range lines {
			if found := pattern.FindStringSubmatch(line); found != nil {
				m.refuse("line %d: %s: %s.", i+1, found[1], rule.reason)
			}
		}
	}
	for i, line := range lines {
		if found := srun.FindStringSubmatch(line); found != nil && (number(found[1]) > 1 || found[1] == "" && m.ranks() > 1) {
			m.refuse("line %d: srun would start several ranks, as for MPI, which a task cannot; if one will do, write srun -n 1.", i+1)
		}
	}
}

// isForeign reports whether a variable must come from the user's session on the cluster, because no script sets it or
// provides for its absence.
func (m *importer) isForeign(name string) bool {
	handled := regexp.MustCompile(`[^$\w{]` + name + `\b|\{` + name + `[:=+-]|-[zn] "?\$\{?` + name + `\b`)
	passedOn := regexp.MustCompile(`\b` + name + `=(?:\$\{?` + name + `\}?|"\$\{?` + name + `\}?")(?:[\s;]|$)`)
	code := "\n" + m.project.code[".sh"] + m.commands() + " " + m.flags.Export + " " + m.options["export"]
	return !provided.MatchString(name) && !handled.MatchString(passedOn.ReplaceAllString(code, ""))
}

// setVariables gives tasks the variables that depend on the script. task.sh derives the others.
func (m *importer) setVariables() {
	m.env["SLURM_JOB_NAME"] = cmp.Or(m.options["job-name"], filepath.Base(m.Program))
	m.env["SLURM_SUBMIT_DIR"] = m.project.inTask(m.project.current)
	for _, name := range strings.Fields("cpus-per-task ntasks ntasks-per-node output error input chdir") {
		if value := m.options[name]; value != "" {
			m.env["SLURM_"+strings.ToUpper(strings.ReplaceAll(name, "-", "_"))] = value
		}
	}
	for item := range strings.SplitSeq(cmp.Or(m.flags.Export, m.options["export"]), ",") {
		if name, value, ok := strings.Cut(item, "="); ok {
			m.env[name] = value
		} else if !slices.Contains([]string{"", "ALL", "NONE", "NIL"}, strings.ToUpper(item)) {
			m.refuse("--export: %s would come from your environment, which is never imported; write NAME=VALUE.", item)
		}
	}
	code := quotedText.ReplaceAllString(m.commands(), "")
	for _, name := range unique(captures(variableUse, code)) {
		switch {
		case !m.isForeign(name):
		case directoryName.MatchString(name) || slices.Contains(captures(pathStart, code), name):
			m.env[name] = clusterDir + "/" + name
		default:
			m.refuse("$%s is not set, and your environment is never imported; give its value with --export %[1]s=VALUE.", name)
		}
	}
}

// setWarnings names the secrets that volunteers could read, and the files that the script mentions but tasks lack.
func (m *importer) setWarnings() {
	p := m.project
	secrets := captures(assignment, p.code[".sh"]+m.flags.Export+" "+strings.Join(m.flags.Args, " "))
	for i, line := range strings.Split(m.script, "\n") {
		found := captures(assignment, line)
		if publisher.SecretWarnings(found) == nil { // a key may also be an argument, or in a comment
			found = []string{fmt.Sprintf("or text on line %d=%s", i+1, line)}
		}
		secrets = append(secrets, found...)
	}
	m.Warnings = unique(publisher.SecretWarnings(secrets))
	named := slices.DeleteFunc(slices.Clone(p.omitted), func(name string) bool {
		return !slices.ContainsFunc(strings.Split(name, "/"), func(part string) bool { return p.words[part] })
	})
	if len(named) > 0 {
		m.Warnings = append(m.Warnings, fmt.Sprintf("the script or its programs mention what tasks do not get: %s. If tasks read one, and volunteers "+
			"may see it, add it under inputs in the job file, as in {path: %q, file: %q}. If they write to a directory, add it under mkdir.",
			quantity.List(named, 8), named[0], m.fromJob(p.local(named[0]))))
	}
}

package slurm

import (
	"path"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/internal/text/lazyregexp"
)

// clusterDir stands for the root of the cluster's file system in a task. Its files are returned below cluster/.
const clusterDir = "/out/cluster"

// textTool matches sed, awk or grep up to the last of its patterns. With -f, the patterns are in a file.
const (
	shellWord  = `(?:"[^"]*"|'[^']*'|[^\s"'|;&<>])+`
	toolOption = ` +(?:-[mABCFv] +(?:\d+|\w+=` + shellWord + `|["']\W{1,2}["'])|-[a-eg-zA-Z]+[^\s|;&]*|--[a-eg-z][^\s|;&]*)`
	textTool   = `(?:^|[^.\w])(?:sed(?: +-[nEr]+)* +/[^/\s]+/!?[dp]\b|(?:sed|g?awk|grep)` +
		`(?:(?:(?:` + toolOption + `)*? +-[a-zA-Z]*e +` + shellWord + `)+|(?:` + toolOption + `)* +(?:"[^"]*"|'[^']*')))`
)

var (
	// clusterPath matches an absolute path, or one that starts with a variable, and what precedes it. So that paths are not
	// found in them, it also matches comments and the patterns of text tools.
	clusterPath = lazyregexp.New(`(?m)(?:^|[ \t])#[^S\n].*|` + textTool + `|` +
		`((?:^|\bcd +|:-|[ \t=:(<>,])["']?)((?:(?:/[\w.-]+|~)/[\w.+@-]+|\$[A-Z_]+\b|\$\{[A-Z_]+\})(?:/[\w.+@-]*)*)`)
	systemPath  = lazyregexp.New(`^/(bin|dev|etc|lib|lib64|opt|proc|sbin|sys|tmp|usr)/`)
	programName = lazyregexp.New(`\s([\w.-][\w./-]*\.(?:py|[Rr]|jl|pl|sh))\b`)
	// outputPath finds the words that a script evidently writes to.
	outputPath = lazyregexp.New(`(?m)(?:>|\b(?:tee|mkdir)(?: +-\w+)* | -o |(?i:(?:--|\b|_)(?:out|result|log|save)[\w-]*=|--(?:out|result|log|save)[\w-]* )) *([^\s;|&]+)|` +
		`\b(?:cp|mv|rsync) [^;|&\n]* ([^\s;|&]+) *(?:$|[;|&])`)

	// plainPaths writes the user's name and home directory in one way.
	plainPaths = strings.NewReplacer("/$USER/", "/nobody/", "/${USER}", "/nobody", `"$HOME"/`, "$HOME/", `"${HOME}"/`, "$HOME/")
	rootForm   = strings.NewReplacer("~", "$HOME", "{", "", "}", "", `"`, "", "'", "")
)

// eachPath replaces the paths on the cluster in a text. before is what precedes a path, and name starts with / or $.
// If replace returns "", the path stays.
func (m *importer) eachPath(text string, replace func(before, name string) string) string {
	return clusterPath.ReplaceAllStringFunc(plainPaths.Replace(text), func(match string) string {
		parts := clusterPath.FindStringSubmatch(match)
		if parts == nil || parts[2] == "" || systemPath.MatchString(parts[2]) {
			return match
		}
		name := rootForm.Replace(parts[2])
		if variable, _, _ := strings.Cut(name[1:], "/"); name[0] == '$' && !m.isForeign(variable) {
			return match
		}
		if moved := replace(parts[1], name); moved != "" {
			return parts[1] + moved
		}
		return match
	})
}

// findRoots returns the cluster's names for the project's directories. A path leads into the project if it ends with
// one of the project's files, or passes through a directory of the same name as the current one, its parent or the top one.
func (m *importer) findRoots() map[string]string {
	p := m.project
	roots := map[string]string{}
	if m.flags.SlurmDir != "" {
		roots[path.Clean(m.flags.SlurmDir)] = p.current
	}
	programs := captures(programName, m.commands())
	m.eachPath(strings.Join(append([]string{m.script, m.flags.Export}, m.flags.Args...), "\n"), func(before, name string) string {
		ends := []string{""}
		if strings.HasPrefix(before, "cd") {
			ends = append(ends, programs...)
		}
		for root := path.Clean(name); len(root) > 1 && rootOf(roots, name) == ""; root = path.Dir(root) {
			for _, dir := range []string{p.current, path.Dir(p.current), "."} {
				isFile := func(end string) bool {
					return slices.Contains(p.files, path.Join(dir, strings.TrimPrefix(name, root), end))
				}
				if path.Base(root) == path.Base(p.inTask(dir)) || slices.ContainsFunc(ends, isFile) {
					roots[root] = dir
					m.note("%s is taken to be %s.", root, p.local(dir))
					break
				}
			}
		}
		return ""
	})
	return roots
}

// rootOf returns the longest of the roots that holds a path, or "".
func rootOf(roots map[string]string, name string) string {
	for name = path.Clean(name); len(name) > 1 && roots[name] == ""; {
		name = path.Dir(name)
	}
	return strings.TrimRight(name, "./")
}

// movePaths makes the paths in the script, its arguments and its variables lead into the project, or else below clusterDir.
func (m *importer) movePaths() {
	roots := m.findRoots()
	var elsewhere []string
	move := func(_, name string) string {
		if root := rootOf(roots, name); root != "" { // the slash makes cp and find follow the link to the project
			return m.project.inTask(roots[root]) + "/" + strings.TrimPrefix(name[len(root):], "/")
		}
		elsewhere = append(elsewhere, name)
		if name[0] == '$' { // setVariables points it there
			return ""
		}
		return clusterDir + name
	}
	m.script = m.eachPath(m.script, move)
	m.flags.Export = m.eachPath(m.flags.Export, move)
	for i, arg := range m.flags.Args {
		m.flags.Args[i] = m.eachPath(arg, move)
	}
	var created []string
	for _, name := range elsewhere {
		if m.writes(name) {
			created = append(created, name)
		}
		if top, _, _ := strings.Cut(name, "/"); strings.HasSuffix(top, "SCRATCH") {
			created = append(created, top)
		}
	}
	m.env["SHEAF_CLUSTER_PATHS"] = strings.Join(unique(created), " ")
	m.noteList("Other paths on the cluster move below cluster/, as in cluster/data for /data and cluster/HOME for $HOME: %s. "+
		"Copy what tasks read to there, create the directories that their programs write to, and import again. If one of them is the current directory, give it with --slurm-dir.", elsewhere)
}

// writes reports whether the script evidently writes to a path that contains name. Only then may an empty directory stand
// in for one whose files tasks lack, because a program that listed it would find nothing, and succeed.
func (m *importer) writes(name string) bool {
	return slices.ContainsFunc(captures(outputPath, m.commands()), func(output string) bool {
		return strings.Contains("/"+rootForm.Replace(output)+"/", name)
	})
}

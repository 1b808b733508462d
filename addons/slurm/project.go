package slurm

import (
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/text/lazyregexp"
	"github.com/sheafgrid/sheaf/task"
)

const (
	maxFiles       = 8000 // so that their list fits in a job file
	maxSourceBytes = 1 << 20
	maxCodeBytes   = 8 << 20 // in all files together
)

var (
	parentDir   = lazyregexp.New(`(?m)[\s"'/=]\.\.([\s"'/]|$)|\.parent\.parent|\.parents\[`)
	programFile = lazyregexp.New(`/[\w.-]+\.(py|[Rr]|jl|pl)\b`)
	fileName    = lazyregexp.New(`[\w.+-]+`)
	// sourceName finds the name of a file that may hold code, and pythonModule the name by which Python imports it.
	sourceName   = lazyregexp.New(`([^/]+\.(?i:py|r|rmd|sh|jl|pl|txt))$`)
	pythonModule = lazyregexp.New(`(\w+?)(?:/__init__|/__main__)?\.py$`)
	moduleUse    = lazyregexp.New(`(?:\bfrom|\bimport| -m) (.*)`)
	// leftover matches the files of earlier runs that no task needs.
	leftover = lazyregexp.New(`^(__pycache__|slurm-[\d_]+\.out)$`)
	// keyFile matches the usual names of files that hold keys or passwords.
	keyFile = lazyregexp.New(`(?i)\.(key|pem|p12|pfx|ppk|jks|kdbx|keytab|env)$|^id_(rsa|dsa|ecdsa|ed25519)|` +
		`(^|[._-])(secrets?|creds|credentials?|passw(or)?ds?|token|api_?keys?)(\.\w+)?$`)
)

// project is the directory that tasks get a copy of. Its paths have slashes, and are relative to top.
type project struct {
	top     string // absolute
	current string // where sbatch would run
	files   []string
	dirs    []string
	omitted []string
	words   map[string]bool   // the names that the script and its code mention
	code    map[string]string // the text of the files that the script leads to, by their extension in lower case
}

// findProject returns the current directory, or its Git work tree if the script or its programs seem to need that.
func findProject(ctx context.Context, script string) (*project, error) {
	dir, err := filepath.Abs(".")
	if err != nil {
		return nil, err
	}
	tree := workTree(dir)
	p := &project{top: dir, current: "."}
	if err := p.scan(ctx, script, tree != ""); err != nil || tree == "" || tree == dir {
		return p, err
	}
	elsewhere := len(p.code) == 0 && programFile.MatchString(script) || strings.Contains(script, "/"+filepath.Base(tree))
	if !elsewhere && !parentDir.MatchString(script+p.code[".sh"]+p.code[".py"]+p.code[".r"]) {
		return p, nil
	}
	p = &project{top: tree, current: fsutil.Relative(tree, dir)}
	return p, p.scan(ctx, script, true)
}

// workTree returns the Git work tree that holds a directory, or "". A home directory under version control does not count.
func workTree(dir string) string {
	home, _ := os.UserHomeDir()
	for ; dir != home && dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if fsutil.Exists(filepath.Join(dir, ".git")) {
			return dir
		}
	}
	return ""
}

func (p *project) local(name string) string { return filepath.Join(p.top, name) }

// inTask returns a file's absolute path in a task. It leads through a link that task.sh makes, and that has top's name.
func (p *project) inTask(name string) string {
	link := strings.Join(fileName.FindAllString(filepath.Base(p.top), -1), "_")
	return path.Join(clusterDir, "HOME", cmp.Or(link, "project"), name)
}

// scan lists the project. Volunteers can read inputs, so it leaves out hidden files, links, keys, other Git work trees, and
// what Git ignores.
func (p *project) scan(ctx context.Context, script string, hasGit bool) error {
	home, _ := os.UserHomeDir()
	if _, ok := fsutil.Within(p.top, home); ok {
		return fmt.Errorf("volunteers could read everything in %s, which is or holds your home directory; import from a directory with only what tasks need", p.top)
	}
	ignored := map[string]bool{}
	if hasGit {
		ctx, cancel := context.WithTimeout(ctx, time.Minute)
		defer cancel()
		git := exec.CommandContext(ctx, "git", "-C", p.top, "-c", "core.fsmonitor=", "ls-files", "-z", "--others", "--ignored", "--exclude-standard", "--directory")
		git.WaitDelay = time.Second
		out, err := git.Output()
		if err != nil {
			return fmt.Errorf("cannot tell which files Git ignores (git ls-files: %w); install Git, or import a copy outside the work tree", err)
		}
		for name := range strings.SplitSeq(string(out), "\x00") {
			ignored[strings.TrimSuffix(name, "/")] = true
		}
	}
	err := fs.WalkDir(os.DirFS(p.top), ".", func(name string, e fs.DirEntry, err error) error {
		has := func(file string) bool { return fsutil.Exists(filepath.Join(p.top, name, file)) }
		switch {
		case err != nil || name == ".":
			return err
		case len(p.files)+len(p.dirs) > maxFiles:
			return fmt.Errorf("%s has more than %d files, which every task would get; import from a directory with only what tasks need, or pack the files into an archive", p.top, maxFiles)
		case e.Name()[0] == '.' || leftover.MatchString(e.Name()) || slices.ContainsFunc([]string{guardName, "pyvenv.cfg", "conda-meta"}, has):
		case task.CheckPath(name) != nil || !e.IsDir() && !e.Type().IsRegular():
			p.omitted = append(p.omitted, name)
		case ignored[name] || ignored["."] || keyFile.MatchString(e.Name()) || has(".git"):
			if entries, err := os.ReadDir(p.local(name)); err != nil || len(entries) > 0 {
				p.omitted = append(p.omitted, name)
			}
			if e.IsDir() { // it may be for results
				p.dirs = append(p.dirs, name)
			}
		case e.IsDir():
			p.dirs = append(p.dirs, name)
			return nil
		default:
			p.files = append(p.files, name)
		}
		if e.IsDir() {
			return fs.SkipDir
		}
		return nil
	})
	return cmp.Or(err, p.readCode(ctx, script))
}

// readCode reads the programs and lists of commands that the script mentions, those that they mention, and so on, up to
// maxCodeBytes. A .txt file that only other .txt files name is data.
func (p *project) readCode(ctx context.Context, script string) error {
	byName := map[string][]string{}
	for _, file := range p.files {
		for _, name := range slices.Concat(captures(sourceName, file), captures(pythonModule, file)) {
			byName[name] = append(byName[name], file)
		}
	}
	type source struct{ ext, text string }
	texts := map[string][]string{}
	budget := int64(maxCodeBytes)
	p.words = map[string]bool{}
	for queue := []source{{text: chatter.ReplaceAllString(script, "")}}; len(queue) > 0 && ctx.Err() == nil; queue = queue[1:] {
		from := queue[0]
		modules := strings.ReplaceAll(strings.Join(captures(moduleUse, from.text), " "), ".", " ")
		for _, name := range fileName.FindAllString(from.text+" "+modules, -1) {
			p.words[name] = true
			if from.ext == ".txt" && strings.EqualFold(path.Ext(name), ".txt") {
				continue
			}
			for _, file := range byName[name] {
				b, _ := fsutil.ReadRegular(p.local(file), min(maxSourceBytes, budget)) // a larger file is data
				budget -= int64(len(b))
				ext := strings.ToLower(path.Ext(file))
				text := chatter.ReplaceAllString(string(b), "")
				texts[ext] = append(texts[ext], text)
				queue = append(queue, source{ext, text})
			}
			delete(byName, name)
		}
	}
	p.code = map[string]string{}
	for ext, all := range texts {
		p.code[ext] = strings.Join(all, "\n") + "\n"
	}
	return ctx.Err()
}

package slurm

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/text/lazyregexp"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/task"
)

// submitDir stands for the absolute path of Source.Dir, which must not end up in a public job.
const submitDir = "/\x00"

// resolve returns a path relative to Source.Dir. An absolute path must lead into that directory.
func (s *shell) resolve(name string) (string, error) {
	for _, root := range []string{submitDir, path.Clean(cmp.Or(s.SlurmDir, submitDir)), filepath.ToSlash(s.Dir)} {
		if rest, ok := strings.CutPrefix(name+"/", root+"/"); ok {
			return path.Clean("./" + rest), nil
		}
	}
	if path.IsAbs(name) {
		return "", fmt.Errorf("%s is outside the current directory; use a relative path, or give this directory's path on the Slurm cluster with --slurm-dir", show(name))
	}
	return path.Join(s.dir, name), nil
}

// below returns a path relative to the working directory, which is all that a task can access.
func (s *shell) below(name string) (string, error) {
	p, err := s.resolve(name)
	if err != nil {
		return "", err
	}
	p, err = filepath.Rel(s.local(s.dir), s.local(p))
	if err != nil || !filepath.IsLocal(p) {
		return "", fmt.Errorf("%s is outside the program's working directory, so tasks cannot access it; use a path below that directory", show(name))
	}
	return filepath.ToSlash(p), nil
}

// local returns the absolute form of a path that is relative to Source.Dir.
func (t *translator) local(name string) string { return filepath.Join(t.Dir, filepath.FromSlash(name)) }

var outsidePath = lazyregexp.New(`^([\w.-]+=)?(/.+|\.\.(?:/.*)?)$`)

// portable returns an argument or the value of a variable, with an absolute path made relative.
func (s *shell) portable(value string) (string, error) {
	if m := outsidePath.FindStringSubmatch(value); m != nil {
		p, err := s.below(m[2])
		if err != nil {
			return "", err
		}
		if strings.HasSuffix(value, "/") {
			p += "/"
		}
		s.notes.addf(s.line, "paths such as %s become relative", show(m[2]))
		value = m[1] + p
	}
	if !utf8.ValidString(value) || strings.ContainsFunc(value, func(c rune) bool { return !unicode.IsPrint(c) }) {
		return "", fmt.Errorf("cannot pass %q to task %d; remove invisible characters and absolute paths from it", show(value), s.id)
	}
	return value, nil
}

func (s *shell) changeDir(args []string) error {
	if len(args) != 1 || strings.HasPrefix(args[0], "-") {
		return errors.New("cannot translate this form of cd; give it a relative path")
	}
	dir, err := s.resolve(args[0])
	if err != nil {
		return err
	}
	if !fsutil.IsDir(s.local(dir)) {
		return fmt.Errorf("%s was not found; create it, or import the script from the directory in which you run sbatch", show(args[0]))
	}
	s.dir = dir
	s.set("PWD", scalar(strings.TrimSuffix(submitDir+"/"+dir, "/.")), nil)
	return nil
}

func (s *shell) makeDirs(args []string) error {
	for _, name := range skip(args, "-p", "--parents", "-v", "-pv") {
		dir, err := s.resolve(name)
		switch {
		case err != nil:
			return err
		case strings.HasPrefix(name, "-") || dir != "." && task.CheckPath(dir) != nil:
			return fmt.Errorf("cannot translate mkdir %s; name a directory below the current one", show(name))
		case len(s.made) > maxTasks:
			return errEffort
		}
		s.made[dir] = s.line
	}
	return nil
}

// regularFile resolves the name of a file whose contents become part of the job, and returns its size.
func (s *shell) regularFile(name string) (string, int64, error) {
	p, err := s.resolve(name)
	if err != nil {
		return "", 0, err
	}
	info, err := fs.Stat(s.files, p)
	if err != nil || !info.Mode().IsRegular() {
		return "", 0, fmt.Errorf("%s is not a file in or below the current directory; copy it here, or import the script from the directory in which you run sbatch", show(name))
	}
	return p, info.Size(), nil
}

// readLines returns the lines of a parameter file. The caller must not change them.
func (s *shell) readLines(name string) ([]string, error) {
	p, size, err := s.regularFile(name)
	if lines, ok := s.contents[p]; ok || err != nil {
		return lines, err
	}
	if s.bytesRead+size > maxFileBytes {
		return nil, fmt.Errorf("with %s, the script reads more than %s; use split.lines in a job file instead", show(name), quantity.BytesText(maxFileBytes))
	}
	s.bytesRead += size
	b, err := fs.ReadFile(s.files, p)
	if err != nil {
		return nil, err
	}
	text := strings.ReplaceAll(string(b), "\r\n", "\n")
	if len(text) != len(b) {
		s.notes.addf(s.line, "the carriage returns in %s are removed", show(p))
	}
	s.notes.addf(s.line, "values from %s are copied into the job; import the script again if that file changes", show(p))
	s.contents[p] = splitLines(text)
	return s.contents[p], nil
}

func splitLines(text string) []string {
	if text == "" {
		return nil
	}
	return strings.Split(strings.TrimSuffix(text, "\n"), "\n")
}

// glob returns the files that match a word with wildcards in its last component.
func (s *shell) glob(word string) ([]string, error) {
	if found, ok := s.matches[s.dir+"\n"+word]; ok {
		return found, nil
	}
	prefix, last := path.Split(word)
	re, err := compilePattern(last)
	if err != nil || strings.ContainsAny(prefix, wildcards) {
		return nil, fmt.Errorf("cannot translate the pattern %s; use wildcards only in the file's name, or quote the word", show(word))
	}
	dir, err := s.resolve(prefix)
	if err != nil {
		return nil, err
	}
	entries, _ := fs.ReadDir(s.files, dir) // nothing matches in a directory that cannot be read
	var found []string
	for _, e := range entries {
		if re.MatchString(e.Name()) && (e.Name()[0] != '.' || last[0] == '.') {
			found = append(found, prefix+e.Name())
		}
	}
	switch {
	case len(found) > 0:
		s.notes.addf(s.line, "%s is expanded now and sorted as in the C locale, so task IDs may refer to other files than under Slurm", show(word))
		s.matches[s.dir+"\n"+word] = found
	case strings.ContainsAny(word, "*?"):
		return nil, fmt.Errorf("no file matches %s; copy the files here, or quote the word", show(word))
	default: // a value such as [64,32]
		found = []string{word}
	}
	return found, s.spend(4 * stepEffort * len(entries))
}

// testFile evaluates the tests -e, -f and -d.
func (s *shell) testFile(op, name string) (bool, error) {
	p, err := s.resolve(name)
	if err != nil || name == "" {
		return false, err
	}
	if s.call != nil {
		return false, errors.New("this test may depend on the files that the program writes; move it into the Python program")
	}
	s.notes.addf(s.line, "whether %s exists is checked now, not when the task runs", show(name))
	if s.made[p] > 0 {
		return op != "-f", nil
	}
	info, err := os.Stat(s.local(p))
	return err == nil && (op == "-e" || info.IsDir() == (op == "-d")), nil
}

package publisher

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/task"
)

// maxInputEntries limits how many entries of an input directory are examined.
const maxInputEntries = 4 * task.MaxArchiveFiles

var errNoFiles = errors.New("it has no files to include")

// inputFiles reads a list of inputs, and replaces each directory with the files in it, up to limit files in all.
func (r *yamlReader) inputFiles(key string, n *yaml.Node, f *JobFile, limit int) (all []InputFile) {
	named := r.inputs(key, n)
	known := map[InputFile]bool{}
	for _, in := range named {
		known[InputFile{Path: in.Path, File: filepath.Clean(in.File)}] = true
	}
	for i, in := range named {
		at, files := fmt.Sprintf("%s[%d]", key, i), []InputFile{in}
		if in.File != "" && fsutil.IsDir(f.local(in.File)) {
			found, notes, err := f.filesUnder(in, known, len(all), limit)
			if errors.Is(err, errNoFiles) {
				err = fmt.Errorf("%w; if the program writes there, name it with --mkdir, or under mkdir in a job file", err)
			}
			if err != nil {
				r.Fail(n.Content[i], "%s: the directory %s cannot be used: %v", at, clip(in.File), err)
				continue
			}
			r.doubtAll(n.Content[i], notes)
			files = found
			for _, file := range files {
				known[file] = true
			}
		}
		for _, file := range files {
			f.inputKeys[fmt.Sprintf("%s[%d]", key, len(all))] = at
			all = append(all, file)
		}
	}
	if len(all) > limit {
		r.Fail(n, "%s: there are %d files, but the limit is %d; pack them into a zip file", key, len(all), limit)
	}
	return all
}

func (r *yamlReader) doubtAll(n *yaml.Node, notes [2]string) {
	for _, note := range notes {
		if note != "" {
			r.Doubt(n, "%s", note)
		}
	}
}

// filesUnder lists the files of an input directory in lexical order, except for hidden files and known inputs. It follows
// symbolic links. The notes, if not empty, name the first hidden file and the first link that leaves the directory.
func (f *JobFile) filesUnder(dir InputFile, known map[InputFile]bool, used, limit int) (files []InputFile, notes [2]string, err error) {
	root, entries, empty := f.local(dir.File), 0, true
	actual := map[string]string{} // the directories' paths without links, since resolving nested links again and again is slow
	if actual["."], err = filepath.Abs(root); err == nil {
		actual["."], err = filepath.EvalSymlinks(actual["."])
	}
	if err != nil {
		return nil, notes, err
	}
	var visit fs.WalkDirFunc
	visit = func(name string, e fs.DirEntry, err error) error {
		if err != nil || name == "." {
			return err
		}
		entries++
		in := InputFile{Path: path.Join(dir.Path, name), File: filepath.Join(dir.File, name)}
		switch {
		case entries > maxInputEntries:
			return fmt.Errorf("it has more than %d entries; name only the files that tasks need", maxInputEntries)
		case !e.IsDir() && known[in]:
			empty = false
		case fsutil.IsLitter(e.Name()) || e.Name() == pythonCache:
		case isHidden(e.Name()):
			notes[0] = cmp.Or(notes[0], fmt.Sprintf("hidden files and directories, such as %q, are left out because volunteers can read inputs; to include one, name it as a separate input", in.File))
		case e.IsDir():
			actual[name] = cmp.Or(actual[name], filepath.Join(actual[path.Dir(name)], e.Name()))
			return nil
		case e.Type()&fs.ModeSymlink != 0:
			target, err := linkTarget(root, name, actual)
			if err != nil {
				return fmt.Errorf("%q is a symbolic link, and %w", in.File, err)
			}
			if !filepath.IsLocal(target) {
				notes[1] = cmp.Or(notes[1], fmt.Sprintf("symbolic links such as %q lead out of the input directory; their targets are inputs too, which volunteers can read", in.File))
			}
			return fs.WalkDir(os.DirFS(root), name, visit) // which follows the link that it starts at
		case notes[1] != "" && isPrivateOutside(root, name, e):
			return fmt.Errorf("%q leads to a file that only its owner may read, such as a key; volunteers can read inputs, so to include it, also name it as a separate input", in.File)
		case used+len(files) >= limit:
			return fmt.Errorf("the inputs are limited to %s files; name only the files that tasks need, or pack them into a zip file", quantity.Grouped(uint64(limit)))
		default:
			files, empty = append(files, in), false
			return task.CheckPath(in.Path)
		}
		if e.IsDir() {
			return fs.SkipDir
		}
		return nil
	}
	err = fs.WalkDir(os.DirFS(root), ".", visit)
	if err == nil && empty {
		err = errNoFiles
	}
	return files, notes, err
}

// isPrivateOutside reports whether a link has led out of an input directory to a file that other users cannot read. The
// directory may come from a stranger, who must not be able to publish the user's keys.
func isPrivateOutside(root, name string, e fs.DirEntry) bool {
	info, err := e.Info()
	if err != nil || info.Mode()&0o044 != 0 {
		return false
	}
	_, inside := fsutil.Within(root, filepath.Join(root, name))
	return !inside
}

// linkTarget returns where a link in an input directory leads, relative to that directory, and adds it to the actual
// paths. It refuses a target that is missing or hidden, or that contains the link. An error continues a sentence about
// the link.
func linkTarget(root, name string, actual map[string]string) (string, error) {
	link := filepath.Join(actual[path.Dir(name)], path.Base(name))
	_, err := os.Stat(link)
	if err == nil {
		actual[name], err = filepath.EvalSymlinks(link)
	}
	if err != nil {
		return "", fmt.Errorf("its target cannot be found (%w); repair or remove it", cmp.Or(errors.Unwrap(err), err))
	}
	for dir := name; dir != "."; {
		dir = path.Dir(dir)
		if below, err := filepath.Rel(actual[name], actual[dir]); err == nil && filepath.IsLocal(below) {
			return "", errors.New("it forms a loop, because it leads to a directory that contains it; remove it")
		}
	}
	target, err := filepath.Rel(actual["."], actual[name])
	if err != nil { // it is on another drive
		target = actual[name]
	}
	if slices.ContainsFunc(strings.Split(filepath.ToSlash(target), "/"), func(part string) bool { return isHidden(part) && part != ".." }) {
		return "", fmt.Errorf("its target %q is hidden; volunteers can read inputs, so to include it, also name the link as a separate input", filepath.Join(root, target))
	}
	return target, nil
}

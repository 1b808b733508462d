package publisher

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/task"
)

// maxInputEntries limits how many entries of an input directory are examined.
const maxInputEntries = 4 * task.MaxArchiveFiles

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
			found, hidden, err := f.filesUnder(in, known, len(all), limit)
			if err != nil {
				r.Fail(n.Content[i], "%s: the directory %s cannot be used: %v", at, clip(in.File), err)
				continue
			}
			if len(hidden) > 0 {
				r.Doubt(n.Content[i], "hidden files and directories, such as %q, are left out because inputs are public; to include one, name it as a separate input", hidden[0])
			}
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

// filesUnder lists the files of an input directory in lexical order, except for hidden files and known inputs.
func (f *JobFile) filesUnder(dir InputFile, known map[InputFile]bool, used, limit int) (files []InputFile, hidden []string, err error) {
	entries, empty := 0, true
	err = fs.WalkDir(os.DirFS(f.local(dir.File)), ".", func(name string, e fs.DirEntry, err error) error {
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
		case strings.HasPrefix(e.Name(), "."):
			hidden = append(hidden, in.File)
		case e.IsDir():
			return nil
		case e.Type()&fs.ModeSymlink != 0:
			return fmt.Errorf("%q is a symbolic link, and inputs are public; to include its target, also name the link as a separate input", in.File)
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
	})
	if err == nil && empty {
		err = errors.New("it has no files to include; if the program writes there, name it with --mkdir, or under mkdir in a job file")
	}
	return files, hidden, err
}

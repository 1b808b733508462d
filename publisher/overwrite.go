package publisher

import (
	"path/filepath"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/internal/fsutil"
)

// Reads reports whether path leads to a job file, program, module, table or input that the chain's plan was made from.
func (c *ChainFile) Reads(plan *ChainPlan, path string) bool {
	if !fsutil.Exists(path) {
		return false
	}
	var files []string
	for _, b := range plan.Blobs {
		files = append(files, b.File)
	}
	for _, step := range plan.steps {
		files = append(files, step.modules...)
	}
	for _, f := range c.Steps {
		if scriptsOf(f.job()).InPackage(path) {
			return true
		}
		files = append(files, f.Path)
		names := slices.Clone(f.Packages)
		f.eachFile(func(_, name string) { names = append(names, name) })
		if f.Split.Table != nil {
			names = append(names, f.Split.Table.File)
		}
		for _, name := range names {
			files = append(files, f.local(name))
		}
	}
	return slices.ContainsFunc(files, func(file string) bool { return fsutil.SameFile(path, file) })
}

// IsResultFile reports whether dir is a results directory, and path leads to an existing file in it. Tables and plots
// at the top of the directory do not count, since they can be made again.
func IsResultFile(dir, path string) bool {
	if !fsutil.Exists(filepath.Join(dir, manifestName)) && !IsChainFolder(dir) {
		return false
	}
	inside, ok := fsutil.Within(dir, path)
	ext := strings.ToLower(filepath.Ext(inside))
	derived := filepath.Dir(inside) == "." && (ext == ".csv" || ext == ".svg")
	return ok && !derived
}

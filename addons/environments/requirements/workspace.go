package requirements

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/internal/fsutil"
)

// workspace is a group of uv projects that share their settings and their lock file.
type workspace struct {
	root     string
	settings uvTable
	members  map[string]string // directories, by package name
}

// findWorkspace returns the workspace to which the project in dir belongs, or else the zero value.
func (r *reader) findWorkspace(ctx context.Context, dir string) (workspace, error) {
	for root := dir; ; root = filepath.Dir(root) {
		files, err := workspaceFiles(ctx, root)
		switch {
		case err != nil:
			r.note("Ignored these files while looking for a uv workspace, because they cannot be read: %s.", projectFile(root))
			return workspace{}, ctx.Err()
		case slices.Contains(files, projectFile(dir)):
			return r.readWorkspace(ctx, root, files)
		case root != dir && fsutil.Exists(projectFile(root)), root == filepath.Dir(root): // uv stops here too
			return workspace{}, nil
		}
	}
}

func projectFile(dir string) string { return filepath.Join(dir, "pyproject.toml") }

// workspaceFiles returns the pyproject.toml of a workspace's root and of each member, or nil for any other directory.
func workspaceFiles(ctx context.Context, root string) ([]string, error) {
	if !fsutil.Exists(projectFile(root)) {
		return nil, nil
	}
	var file struct {
		Tool struct {
			UV struct {
				Workspace *struct{ Members, Exclude []string }
			}
		}
	}
	err := readTOML(ctx, projectFile(root), &file)
	w := file.Tool.UV.Workspace
	if err != nil || w == nil {
		return nil, err
	}
	excluded := matchProjects(root, w.Exclude)
	members := slices.DeleteFunc(matchProjects(root, w.Members), func(path string) bool { return slices.Contains(excluded, path) })
	return append(members, projectFile(root)), nil
}

func (r *reader) readWorkspace(ctx context.Context, root string, files []string) (workspace, error) {
	w, known := r.workspaces[root]
	if known {
		return w, nil
	}
	if len(files) > maxFiles {
		return w, fmt.Errorf("the workspace in %s has more than %d members; exclude those that you do not need", root, maxFiles)
	}
	w = workspace{root: root, members: map[string]string{}}
	for _, file := range files {
		var p pyproject
		err := readTOML(ctx, file, &p)
		if err != nil {
			return w, err
		}
		w.members[Normalize(p.name())] = filepath.Dir(file)
		if file == projectFile(root) {
			w.settings = p.Tool.UV
		}
	}
	r.workspaces[root] = w
	return w, nil
}

// matchProjects returns the pyproject.toml in each directory that matches a pattern. ** stands for up to three levels.
func matchProjects(root string, patterns []string) (files []string) {
	root = strings.NewReplacer("[", "[[]", "*", "[*]", "?", "[?]").Replace(root)
	for _, pattern := range patterns {
		for depth := range 4 {
			expanded := strings.Replace(pattern, "**", strings.Repeat("*/", depth), 1)
			found, _ := filepath.Glob(filepath.Join(root, expanded, "pyproject.toml")) // an invalid pattern matches nothing
			files = append(files, found...)
		}
	}
	slices.Sort(files)
	return slices.Compact(files)
}

package requirements

import (
	"context"
	"fmt"
	"maps"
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
func (r *reader) findWorkspace(ctx context.Context, dir string) (w workspace, err error) {
	root := dir
	for ; ; root = filepath.Dir(root) {
		w, err = r.workspaceAt(ctx, root)
		enclosingProject := root != dir && fsutil.Exists(filepath.Join(root, "pyproject.toml"))
		if err != nil || w.root != "" || enclosingProject || root == filepath.Dir(root) {
			break
		}
	}
	if root != dir && !slices.Contains(slices.Collect(maps.Values(w.members)), dir) {
		return workspace{}, err
	}
	return w, err
}

// workspaceAt returns the zero value if the directory is not the root of a workspace.
func (r *reader) workspaceAt(ctx context.Context, root string) (workspace, error) {
	w, known := r.workspaces[root]
	if known || !fsutil.Exists(filepath.Join(root, "pyproject.toml")) {
		return w, nil
	}
	var p pyproject
	err := readTOML(ctx, filepath.Join(root, "pyproject.toml"), &p)
	if err != nil || p.Tool.UV.Workspace == nil {
		return w, err
	}
	w = workspace{root, p.Tool.UV, map[string]string{Normalize(p.name()): root}}
	excluded := matchProjects(root, p.Tool.UV.Workspace.Exclude)
	files := slices.DeleteFunc(matchProjects(root, p.Tool.UV.Workspace.Members), func(file string) bool { return slices.Contains(excluded, file) })
	if len(files) > maxFiles {
		return w, fmt.Errorf("the workspace in %s has more than %d members; exclude those that you do not need", root, maxFiles)
	}
	for _, file := range files {
		var member pyproject
		err = readTOML(ctx, file, &member)
		if err != nil {
			return w, err
		}
		w.members[Normalize(member.name())] = filepath.Dir(file)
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

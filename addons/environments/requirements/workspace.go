package requirements

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/internal/fsutil"
)

func projectFile(dir string) string { return filepath.Join(dir, "pyproject.toml") }

// readProject reads the pyproject.toml in a directory once. Without such a file, the project is empty.
func (r *reader) readProject(ctx context.Context, dir string) (*pyproject, error) {
	p := cmp.Or(r.projects[dir], &pyproject{dir: dir})
	if r.projects[dir] != nil || !fsutil.Exists(projectFile(dir)) {
		return p, nil
	}
	err := readTOML(ctx, projectFile(dir), p)
	if err != nil {
		return nil, err
	}
	if w := p.Tool.UV.Workspace; w != nil {
		excluded := matchProjects(dir, w.Exclude)
		members := slices.DeleteFunc(matchProjects(dir, w.Members), func(path string) bool { return slices.Contains(excluded, path) })
		p.root, p.members = p, append(members, projectFile(dir))
	}
	r.projects[dir] = p
	return p, nil
}

// findWorkspace sets p.root if the project belongs to a workspace, whose members share their settings and lock file.
func (r *reader) findWorkspace(ctx context.Context, p *pyproject) error {
	for dir := p.dir; ; dir = filepath.Dir(dir) {
		root, err := r.readProject(ctx, dir)
		switch {
		case err != nil && uvSettings(ctx, dir)["workspace"] != nil:
			return err
		case err != nil:
			r.note("Ignored these files while looking for a uv workspace, because they cannot be read: %s.", projectFile(dir))
			return ctx.Err()
		case slices.Contains(root.members, projectFile(p.dir)):
			if len(root.members) > maxFiles {
				return fmt.Errorf("the workspace in %s has more than %d members; exclude those that you do not need", dir, maxFiles)
			}
			p.root = root
			return nil
		case dir != p.dir && fsutil.Exists(projectFile(dir)), dir == filepath.Dir(dir): // uv stops here too
			return nil
		}
	}
}

// levels returns the project, followed by the root from which it inherits settings, if there is one.
func (p *pyproject) levels() []*pyproject {
	if p.root == nil || p.root.dir == p.dir {
		return []*pyproject{p}
	}
	return []*pyproject{p, p.root}
}

// member returns the directory of a package in the workspace whose root is in dir.
func (r *reader) member(ctx context.Context, dir, name string) (string, error) {
	root, err := r.readProject(ctx, dir)
	if err != nil {
		return "", err
	}
	for _, file := range root.members {
		other, err := r.readProject(ctx, filepath.Dir(file))
		if err != nil || Normalize(other.name()) == name {
			return filepath.Dir(file), err
		}
	}
	return "", fmt.Errorf("%s is not a member of the project's workspace; add its directory to [tool.uv.workspace]", name)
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

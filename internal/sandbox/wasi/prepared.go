package wasi

import (
	"fmt"
	"path"
)

// prepare creates the directories that the program finds under /out.
func (s *System) prepare(dirs []string) error {
	made := map[string]*node{".": s.out}
	for _, dir := range dirs {
		parent := made[path.Dir(dir)]
		input, _ := layers{upper: s.in}.find(dir)
		if parent == nil || input.node != nil && !input.node.isFolder() {
			return fmt.Errorf("%w: the directory %q has no parent, or has the path of an input file", ErrBadInput, dir)
		}
		n, err := s.create(parent, path.Base(dir), true)
		if err != nil {
			return fmt.Errorf("%w: cannot create the directory %q", ErrBadInput, dir)
		}
		made[dir] = n
	}
	s.prepared = map[string]int{}
	for _, dir := range dirs {
		s.prepared[dir] = len(made[dir].children)
	}
	return nil
}

// isUnused reports whether n is a prepared directory with as many entries as it started with. Creating such a directory
// succeeds, so a program that makes its own output directory works whether or not the directory was prepared.
func (s *System) isUnused(n *node) bool {
	if len(s.prepared) == 0 || !n.isFolder() || n.parent == nil || n.quota != s.out.quota {
		return false
	}
	entries, ok := s.prepared[n.parent.join(n.name)]
	return ok && entries == len(n.children)
}

// dropPrepared empties /out in a new system. A checkpoint lists the prepared directories that still exist.
func (s *System) dropPrepared() {
	for _, dir := range s.out.list() {
		dir.unlink()
	}
	*s.out.quota.count(true) = 0
}

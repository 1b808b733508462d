package wasi

import (
	"slices"
	"strings"
)

// Under contract w2, /out is the current folder, and /in shows through it: a name that no output has means the input of
// that path. Inputs never change. To write to one makes an output that covers it.
//
// WASI has no current folder, so it is told in the two ways that programs look for one. wasi-libc, and with it C and
// Rust, hands relative paths to the folder that is open as "."; Go puts $PWD before them.

const currentName = "."

var currentEnvironment = []string{"PWD=/out"}

// layers are what one path names under /out and under /in. Either may be nil.
type layers struct{ upper, lower *node }

// top is the one that the program sees.
func (l layers) top() *node {
	if l.upper != nil {
		return l.upper
	}
	return l.lower
}

func (l layers) child(name string) (next layers) {
	if l.upper != nil {
		next.upper = l.upper.children[name]
	}
	if l.lower != nil {
		next.lower = l.lower.children[name]
	}
	return next
}

// beneath is what shows through a folder: that of the same path under /in, or nil.
func (s *System) beneath(folder *node) *node {
	switch {
	case !s.w2 || folder.unlinked:
		return nil
	case folder == s.out:
		return s.in
	case folder.parent == nil:
		return nil
	}
	return layers{lower: s.beneath(folder.parent)}.child(folder.name).lower
}

// entries lists a folder, with the inputs that show through it, in the order of names.
func (s *System) entries(folder *node) ([]*node, error) {
	lower := s.beneath(folder)
	if lower == nil {
		if err := s.work.spend(s.work.sorting(len(folder.children))); err != nil {
			return nil, err
		}
		return folder.list(), nil
	}
	if err := s.work.spend(s.work.sorting(len(folder.children) + len(lower.children))); err != nil {
		return nil, err
	}
	all := append([]*node{}, folder.list()...)
	for _, input := range lower.list() {
		if folder.children[input.name] == nil {
			all = append(all, input)
		}
	}
	slices.SortFunc(all, func(a, b *node) int { return strings.Compare(a.name, b.name) })
	return all, nil
}

// folderFor is the folder that takes a new entry at a place. Where the path led through folders of inputs, these are
// made under /out first.
func (s *System) folderFor(at place) (*node, error) {
	if !at.layered {
		return at.folder, nil
	}
	return s.coverFolder(at.folder)
}

func (s *System) coverFolder(folder *node) (*node, error) {
	switch {
	case folder.quota != nil:
		return folder, nil
	case folder == s.in:
		return s.out, nil
	}
	parent, err := s.coverFolder(folder.parent)
	if err != nil {
		return nil, err
	}
	if made := parent.children[folder.name]; made != nil {
		return made, nil
	}
	return s.create(parent, folder.name, true)
}

// coverFile makes the output that stands for an input from now on: an empty one, or a copy.
func (s *System) coverFile(at place, empty bool) (*node, error) {
	n, err := s.createAt(at, false)
	if err != nil || empty {
		return n, err
	}
	input := &at.node.body
	if err := s.grow(n.quota, &n.body, input.size, input.size); err != nil {
		return nil, err
	}
	buffer := s.spare.get(chunkSize)
	defer s.spare.put(buffer)
	for at := uint64(0); at < input.size; at += chunkSize {
		n.body.writeAt(buffer[:input.readAt(buffer, at)], at, &s.spare)
	}
	return n, nil
}

// namesake lets a program open files that are called "in", "out" or "tmp". wasi-libc takes these names for /in, /out
// and /tmp themselves. Where a file is to be created, or the current folder has one of that name, no folder can be meant.
func (s *System) namesake(at place, how uint32) place {
	if how&openFolder != 0 {
		return at
	}
	file, _ := layers{s.out, s.in}.find(strings.TrimPrefix(at.node.name, "/")) // one part leads somewhere
	if file.node == nil && how&openCreate != 0 || file.node != nil && !file.node.isFolder() {
		return file
	}
	return at
}

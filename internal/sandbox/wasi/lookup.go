package wasi

import (
	"bytes"
	"strings"
	"unicode/utf8"
)

// maxPath bounds a path that a program passes, in bytes.
const maxPath = 4096

// place is where a path leads.
type place struct {
	folder *node  // that holds the last part
	name   string // the last part; empty: the path leads to folder itself
	node   *node  // what is there; nil: nothing
	slash  bool   // the path ends with a slash: only a folder will do

	layered bool // it lies under /out, and folder and node may be inputs that show through
}

// lookup finds where a call's path leads, given which arguments are fd, path and length. No path leaves the folder that
// it starts from.
func (s *System) lookup(c call, fd, path, n int) (place, error) {
	start, err := s.folderAt(c.u32(fd))
	if err != nil {
		return place{}, err
	}
	text, err := c.path(path, n)
	if err == nil {
		err = s.work.spend(s.work.letters(len(text)) + s.work.items(strings.Count(text, "/")))
	}
	if err != nil {
		return place{}, err
	}
	return layers{start, s.beneath(start)}.find(text)
}

// path copies a path out of the program's memory: the pointer is argument i, the length argument n.
func (c call) path(i, n int) (string, error) {
	if c.u32(n) > maxPath {
		return "", errNameTooLong
	}
	w, err := c.window(c.u32(i), uint64(c.u32(n)))
	if err != nil {
		return "", err
	}
	switch {
	case len(w) == 0:
		return "", errNoEntry
	case !utf8.Valid(w) || bytes.IndexByte(w, 0) >= 0:
		return "", errIllegalBytes
	case w[0] == '/':
		return "", errNotCapable
	}
	return string(w), nil
}

// find walks a path from a folder.
func (l layers) find(path string) (place, error) {
	at := place{folder: l.upper, node: l.upper}
	walked := append(make([]layers, 0, 8), l)
	for part := range strings.SplitSeq(path, "/") {
		at.slash = part == ""
		if part == "" || part == "." {
			continue
		}
		if at.node == nil {
			return place{}, errNoEntry
		}
		if !at.node.isFolder() {
			return place{}, errNotFolder
		}
		if part == ".." {
			if len(walked) == 1 {
				return place{}, errNotCapable
			}
			walked = walked[:len(walked)-1]
			above := walked[len(walked)-1].top()
			at = place{folder: above, node: above}
			continue
		}
		next := walked[len(walked)-1].child(part)
		walked = append(walked, next)
		at = place{folder: at.node, name: part, node: next.top(), layered: l.lower != nil}
	}
	if at.slash && at.node != nil && !at.node.isFolder() {
		return place{}, errNotFolder
	}
	return at, nil
}

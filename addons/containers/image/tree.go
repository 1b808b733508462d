package image

import (
	"archive/tar"
	"cmp"
	"encoding/binary"
	"fmt"
	"io"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/task"
)

// mountPoints are the folders that the sandbox fills. What an image has in them is left out.
var mountPoints = []string{"dev", "in", "out", "proc", "sys", "tmp"}

// tooLarge is the error for an image that takes size bytes or more.
func tooLarge(size int64) error {
	return refuse("is too large: it takes at least %s; remove files that the command does not need, and pass data as inputs", quantity.Excess(size, task.MaxImage))
}

// block is what a disk gives to each file, and to each part of one, in bytes.
const block = 4096

// tree is the file system that layers make, one on the other. Links are followed here, as a program in the image will
// follow them, so that the disk is given only paths without any.
type tree struct {
	findings
	disk  disk
	layer int   // that is being added, from 1
	room  int64 // bytes that all files may take

	version2 bool
	dropped  map[string]*node // by asideName; nil for a device or a pipe
}

// node is a file, a folder or a link. A memo keeps the exported fields.
type node struct {
	Kind       byte // tar.TypeDir, tar.TypeReg or tar.TypeSymlink
	Executable bool
	Machine    uint16 // that the file is a program for, as ELF numbers them; 0: none
	layer      int    // the last that added it, or something in it
	Target     string
	Children   map[string]*node
}

// disk is where a tree is written. Paths begin at the root, without a slash.
type disk interface {
	folder(path string) error
	file(path string, h *tar.Header, content io.Reader) error

	// These are the methods of os.Root. Callers pass their errors through blame.
	Symlink(target, path string) error
	Link(target, path string) error
	RemoveAll(path string) error
}

func newTree(to disk, room int64, version2 bool) (*tree, error) {
	t := &tree{disk: to, room: room, version2: version2, dropped: map[string]*node{}}
	t.Root = &node{Kind: tar.TypeDir, Children: map[string]*node{}}
	for _, name := range mountPoints {
		if err := t.makeFolder(t.Root, name); err != nil {
			return nil, err
		}
	}
	return t, nil
}

// count takes room for a file, before a byte of it is read.
func (t *tree) count(size int64) error {
	t.Files++
	if t.Files > MaxFiles {
		return refuse("has more than %s files; remove files that the command does not need", quantity.Grouped(uint64(MaxFiles)))
	}
	t.Used += max(block, (min(size, 1<<62)+block-1)/block*block)
	if size >= 0 && t.Used <= t.room {
		return nil
	}
	if t.room < task.MaxImage {
		return refuse("is too large: its manifest declares only %s", quantity.BytesText(t.room))
	}
	return tooLarge(t.Used)
}

// Names by which a layer takes away what lower ones have: one file, or all in a folder.
const (
	whiteout = ".wh."
	opaque   = ".wh..wh..opq"
)

// add carries out one entry of a layer.
func (t *tree) add(h *tar.Header, content io.Reader) error {
	if err := t.count(h.Size); err != nil {
		return err
	}
	name, err := inside(h.Name)
	if err != nil || name == "." {
		return err
	}
	at, parent, err := t.walk(path.Dir(name), true)
	if err != nil {
		return err
	}
	base := path.Base(name)
	if at = path.Join(at, base); isMounted(at) {
		if top, _, _ := strings.Cut(at, "/"); h.Size > 0 && t.Hidden == "" && (top == "in" || top == "out") {
			t.Hidden = "/" + at
		}
		return t.drop(h, content)
	}
	switch gone, is := strings.CutPrefix(base, whiteout); {
	case base == opaque:
		return t.prune(parent, path.Dir(at), slices.Collect(maps.Keys(parent.Children))...)
	case is:
		return t.prune(parent, path.Dir(at), gone)
	}
	return t.put(parent, at, h, content)
}

// inside is the path of an entry, which must stay below the root.
func inside(name string) (string, error) {
	clean := path.Clean(strings.TrimLeft(name, "/"))
	if climbs(clean) {
		return "", refuse("contains the path %.80q, which is outside its root; create the archive from inside the root directory: tar -C ROOT -cf image.tar .", name)
	}
	if len(clean) > maxPath {
		return "", refuse("contains a path longer than %d bytes: %.80q", maxPath, name)
	}
	return clean, nil
}

func climbs(clean string) bool { return clean == ".." || strings.HasPrefix(clean, "../") }

func isMounted(at string) bool {
	top, _, _ := strings.Cut(at, "/")
	return slices.Contains(mountPoints, top)
}

// put makes a file, in the place of what had its path. Folders are merged; devices and pipes are left out.
func (t *tree) put(parent *node, at string, h *tar.Header, content io.Reader) error {
	base := path.Base(at)
	if old := parent.Children[base]; old != nil {
		if old.Kind == tar.TypeDir && h.Typeflag == tar.TypeDir {
			old.layer = t.layer
			return nil
		}
		if name, _ := inside(h.Linkname); h.Typeflag == tar.TypeLink && name == at {
			return nil // tar writes that for a file which it was given twice
		}
		delete(parent.Children, base)
		if err := blame(t.disk.RemoveAll(at)); err != nil {
			return err
		}
	}
	switch h.Typeflag {
	case tar.TypeDir:
		parent.Children[base] = &node{Kind: tar.TypeDir, Children: map[string]*node{}, layer: t.layer}
		return t.disk.folder(at)
	case tar.TypeReg, tar.TypeGNUSparse:
		n, err := t.writeFile(at, h, content)
		parent.Children[base] = n
		return err
	case tar.TypeSymlink:
		return t.putSymlink(parent, at, h)
	case tar.TypeLink:
		return t.putHardLink(parent, at, h)
	}
	return t.drop(h, content)
}

// maxPasswd is how many bytes of /etc/passwd are searched for the home directory.
const maxPasswd = 64 << 10

// writeFile writes a regular file, and notes what Saved needs to know about its content.
func (t *tree) writeFile(at string, h *tar.Header, content io.Reader) (*node, error) {
	var head []byte
	keep, isPasswd := elfMachine+2, at == "etc/passwd"
	if isPasswd {
		keep = maxPasswd
	}
	content = io.TeeReader(content, writerFunc(func(b []byte) { head = append(head, b[:min(len(b), keep-len(head))]...) }))
	err := t.disk.file(at, h, content)
	n := &node{Kind: tar.TypeReg, Executable: isExecutable(h), Machine: machineOf(head), layer: t.layer}
	if isPasswd {
		t.Passwd = string(head)
	}
	return n, err
}

func isExecutable(h *tar.Header) bool { return h.Mode&0o111 != 0 }

func (t *tree) makeFolder(parent *node, at string) error {
	if err := t.count(0); err != nil {
		return err
	}
	return t.put(parent, at, &tar.Header{Typeflag: tar.TypeDir}, nil)
}

// prune removes what lower layers left under some names of a folder.
func (t *tree) prune(folder *node, at string, names ...string) (err error) {
	for _, name := range names {
		switch n, at := folder.Children[name], path.Join(at, name); {
		case n == nil || isMounted(at):
		case n.layer < t.layer:
			delete(folder.Children, name)
			err = blame(t.disk.RemoveAll(at))
		default:
			err = t.prune(n, at, slices.Collect(maps.Keys(n.Children))...)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// maxLinks is how many links Linux follows in one path.
const maxLinks = 40

// walk follows a path with all its links, and returns where it ends, or a nil node. With making it ends in a folder of
// the current layer: those that are missing are made.
func (t *tree) walk(name string, making bool) (at string, n *node, err error) {
	at = "."
	way, rest := []*node{t.Root}, strings.Split(name, "/")
	for links := 0; len(rest) > 0; {
		here, part := way[len(way)-1], rest[0]
		rest = rest[1:]
		if part == "" || part == "." || part == ".." {
			if part == ".." && len(way) > 1 {
				way, at = way[:len(way)-1], path.Dir(at)
			}
			continue
		}
		next := path.Join(at, part)
		if making && isMounted(next) {
			return next, nil, nil
		}
		if making && here.Children[part] == nil && len(next) <= maxPath {
			if err := t.makeFolder(here, next); err != nil {
				return "", nil, err
			}
		}
		switch n = here.Children[part]; {
		case n != nil && n.Kind == tar.TypeSymlink && links < maxLinks:
			links, rest = links+1, append(strings.Split(n.Target, "/"), rest...)
			if path.IsAbs(n.Target) {
				way, at = way[:1], "."
			}
		case making && (n == nil || n.Kind != tar.TypeDir):
			return "", nil, refuse("has files in %.80q, which is not a directory", name)
		case n == nil || n.Kind == tar.TypeSymlink:
			return "", nil, nil
		default:
			way, at = append(way, n), next
			if making {
				n.layer = t.layer
			}
		}
	}
	return at, way[len(way)-1], nil
}

// find is the file or folder that a path leads to, or nil.
func (t *tree) find(name string) *node {
	_, n, _ := t.walk(name, false)
	return n
}

// entry is what has a path, be it a link; or nil.
func (t *tree) entry(name string) (at string, n *node) {
	name, err := inside(name)
	if err != nil {
		return "", nil
	}
	if at, n, _ = t.walk(path.Dir(name), false); n == nil {
		return "", nil
	}
	return path.Join(at, path.Base(name)), n.Children[path.Base(name)]
}

const elfMachine = 18 // where the two bytes lie that name the processor

// machineOf returns the CPU type in the first bytes of a program, or 0 for any other file.
func machineOf(head []byte) uint16 {
	if len(head) < elfMachine+2 || string(head[:4]) != "\x7fELF" {
		return 0
	}
	return binary.LittleEndian.Uint16(head[elfMachine:])
}

// archOf names a processor as images do.
func archOf(machine uint16) string {
	known := map[uint16]string{3: "386", 21: "ppc64le", 40: "arm", 62: "amd64", 183: "arm64", 243: "riscv64", 22 << 8: "s390x"}
	return cmp.Or(known[machine], fmt.Sprintf("CPU type %d", machine))
}

// programs counts the executables in a folder, by their processors.
func (n *node) programs(counts map[uint16]int) {
	if n.Executable && n.Machine != 0 {
		counts[n.Machine]++
	}
	for _, child := range n.Children {
		child.programs(counts)
	}
}

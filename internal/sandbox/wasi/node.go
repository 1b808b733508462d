package wasi

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/task"
)

// maxInputEntries bounds the files and folders under /in, whose paths a publisher chooses.
const maxInputEntries = 1 << 17

// node is a file or a folder.
type node struct {
	name     string // of a root: its whole path
	parent   *node  // nil: a root. A node that was unlinked keeps its last parent.
	unlinked bool
	quota    *quota // of the writable folder that it is or lies under; nil: it is read only
	opened   int    // descriptors that hold it

	children map[string]*node // of a folder; nil: a file
	folded   map[string]*node // the same by task.FoldName, where it is writable
	sorted   []*node          // children by name; nil: to be made again; shared with listings, never changed in place

	body  body // of a file
	input int  // of an input file: its index in Config.Inputs
}

func newFolder(name string, parent *node) *node {
	n := &node{name: name, parent: parent, children: map[string]*node{}, folded: map[string]*node{}}
	if parent != nil {
		n.quota = parent.quota
	}
	return n
}

func newFile(name string, parent *node) *node {
	return &node{name: name, parent: parent, quota: parent.quota}
}

func (n *node) isFolder() bool { return n.children != nil }

// link puts child into folder n under a name that is free.
func (n *node) link(child *node, name string) {
	child.name, child.parent, child.unlinked = name, n, false
	n.children[name] = child
	n.sorted = nil
	if n.quota != nil {
		n.folded[task.FoldName(name)] = child
	}
}

// unlink takes child out of its folder.
func (n *node) unlink() {
	delete(n.parent.children, n.name)
	n.parent.sorted = nil
	if n.quota != nil {
		delete(n.parent.folded, task.FoldName(n.name))
	}
	n.unlinked = true
}

// list returns the children in the order of their names.
func (n *node) list() []*node {
	if n.sorted == nil {
		n.sorted = make([]*node, 0, len(n.children))
		for _, child := range n.children {
			n.sorted = append(n.sorted, child)
		}
		slices.SortFunc(n.sorted, func(a, b *node) int { return strings.Compare(a.name, b.name) })
	}
	return n.sorted
}

// join is the path of a name in folder n, from the root on, as task.CheckPath reads it.
func (n *node) join(name string) string {
	for ; n.parent != nil; n = n.parent {
		name = n.name + "/" + name
	}
	return name
}

// path is how many bytes and parts stand before the name of an entry of folder n in what join makes.
func (n *node) path() (bytes, parts int) {
	for ; n.parent != nil; n = n.parent {
		bytes, parts = bytes+len(n.name)+1, parts+1
	}
	return bytes, parts
}

// inode is FNV-1a over the node's whole path: the same on every machine, and hardly ever equal for two files.
func (n *node) inode() uint64 {
	h := uint64(0xcbf29ce484222325)
	if n.parent != nil {
		h = n.parent.inodes()
	}
	return fnv(h, n.name)
}

// inodes is what the inodes of the entries of folder n begin with.
func (n *node) inodes() uint64 { return fnv(n.inode(), "/") }

func fnv(h uint64, s string) uint64 {
	for i := range len(s) {
		h = (h ^ uint64(s[i])) * 0x100000001b3
	}
	return h
}

// inside reports whether n is folder or lies anywhere under it.
func (n *node) inside(folder *node) bool {
	for ; n != nil; n = n.parent {
		if n == folder {
			return true
		}
	}
	return false
}

// addInput lays out one input under the root n and counts the entries made.
func (n *node) addInput(in Input, index int, entries *int) error {
	if err := task.CheckPath(in.Path); err != nil {
		return fmt.Errorf("%w: %w", ErrBadInput, err)
	}
	parts := strings.Split(in.Path, "/")
	for _, part := range parts[:len(parts)-1] {
		child := n.children[part]
		if child == nil {
			child = newFolder(part, n)
			n.link(child, part)
			*entries++
		}
		if !child.isFolder() {
			return fmt.Errorf("%w: %q is nested under another input file", ErrBadInput, in.Path)
		}
		n = child
	}
	name := parts[len(parts)-1]
	if n.children[name] != nil {
		return fmt.Errorf("%w: %q is listed twice, or another input is nested under it", ErrBadInput, in.Path)
	}
	if *entries++; *entries > maxInputEntries {
		return fmt.Errorf("%w: more than %d files and directories", ErrBadInput, maxInputEntries)
	}
	file := newFile(name, n)
	content := in.Reader()
	file.body = body{fixed: content, size: uint64(content.Size())}
	file.input = index
	n.link(file, name)
	return nil
}

// outputs appends the files under n.
func (n *node) outputs(list []Output, prefix string) []Output {
	for _, child := range n.children {
		if child.isFolder() {
			list = child.outputs(list, prefix+child.name+"/")
		} else {
			list = append(list, Output{Name: prefix + child.name, body: &child.body})
		}
	}
	return list
}

// chunkSize is how a body is cut, so that growing one copies nothing and takes no more memory than it holds.
const chunkSize = 64 << 10

// body is the content of a file or stream. What was never written reads as zeros and takes no memory.
type body struct {
	fixed  io.ReaderAt // of an input
	chunks [][]byte    // chunk i begins at i·chunkSize and has at most chunkSize bytes
	size   uint64
}

// spareChunks are chunks for the next body: a program that grows and cuts files for ever leaves no garbage.
type spareChunks [][]byte

func (p *spareChunks) put(chunk []byte) {
	if cap(chunk) == chunkSize {
		*p = append(*p, chunk)
	}
}

// get returns a chunk of n zeros.
func (p *spareChunks) get(n int) []byte {
	if k := len(*p); k > 0 {
		chunk := (*p)[k-1][:n]
		*p = (*p)[:k-1]
		clear(chunk)
		return chunk
	}
	return make([]byte, n, chunkSize)
}

// readAt copies what lies at offset into w and returns how many bytes; fewer than asked for mean the end.
func (b *body) readAt(w []byte, offset uint64) int {
	if offset >= b.size {
		return 0
	}
	if uint64(len(w)) > b.size-offset {
		w = w[:b.size-offset]
	}
	if b.fixed != nil {
		n, _ := b.fixed.ReadAt(w, int64(offset)) // see Input
		return n
	}
	for done := 0; done < len(w); {
		i, at := split(offset + uint64(done))
		part := w[done:min(len(w), done+chunkSize-at)]
		n := 0
		if i < len(b.chunks) && at < len(b.chunks[i]) {
			n = copy(part, b.chunks[i][at:])
		}
		clear(part[n:])
		done += len(part)
	}
	return len(w)
}

// writeAt writes w at offset, growing the body as needed.
func (b *body) writeAt(w []byte, offset uint64, spare *spareChunks) {
	if len(w) == 0 {
		return
	}
	b.size = max(b.size, offset+uint64(len(w)))
	for len(w) > 0 {
		i, at := split(offset)
		n := min(len(w), chunkSize-at)
		for i >= len(b.chunks) {
			b.chunks = append(b.chunks, nil)
		}
		b.chunks[i] = grownChunk(b.chunks[i], at+n, i == 0, spare)
		copy(b.chunks[i][at:], w[:n])
		w, offset = w[n:], offset+uint64(n)
	}
}

// grownChunk is the chunk with n bytes or more, new ones zero. A first chunk doubles, as most files are small.
func grownChunk(chunk []byte, n int, first bool, spare *spareChunks) []byte {
	if n <= len(chunk) {
		return chunk
	}
	if n <= cap(chunk) {
		had := len(chunk)
		chunk = chunk[:n]
		clear(chunk[had:])
		return chunk
	}
	if room := max(n, 2*cap(chunk), 512); first && room < chunkSize {
		return append(make([]byte, 0, room), chunk...)[:n]
	}
	grown := spare.get(n)
	copy(grown, chunk)
	return grown
}

// resize cuts the body, or lets it read as zeros up to a new end.
func (b *body) resize(size uint64, spare *spareChunks) {
	b.size = size
	keep, at := split(size)
	if keep < len(b.chunks) {
		if at > 0 {
			b.chunks[keep] = b.chunks[keep][:min(at, len(b.chunks[keep]))]
			keep++
		}
		for _, chunk := range b.chunks[keep:] {
			spare.put(chunk)
		}
		clear(b.chunks[keep:])
		b.chunks = b.chunks[:keep]
	}
}

// writeTo writes the whole body to w.
func (b *body) writeTo(w io.Writer) (int64, error) {
	buffer := make([]byte, chunkSize)
	for offset := uint64(0); offset < b.size; {
		n := b.readAt(buffer, offset)
		if _, err := w.Write(buffer[:n]); err != nil {
			return int64(offset), err
		}
		offset += uint64(n)
	}
	return int64(b.size), nil
}

func split(offset uint64) (chunk, at int) {
	return int(offset / chunkSize), int(offset % chunkSize)
}

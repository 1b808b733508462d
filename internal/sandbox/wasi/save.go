package wasi

import (
	"slices"
	"strconv"
	"strings"

	"github.com/sheafgrid/sheaf/internal/sandbox/dump"
	"github.com/sheafgrid/sheaf/task"
)

// Kinds of descriptors in a saved state.
const (
	savedFree = iota
	savedIn
	savedOut
	savedErr
	savedNode
	savedCurrent
	savedEnd
)

// How a descriptor of a saved state was opened.
const (
	savedPreopened = 1 << iota
	savedReadable
	savedWritable
	savedFlags
)

// Save writes all that the program can see of the system, and all that it will leave. What follows from the Config is
// left out: Restore needs a system of the same one.
//
// In this order: the clock; the random bytes' generator, as math/rand/v2 writes it; standard output and error; what
// lies under /out and, where they are there, /ckpt and /tmp; files and folders that are open or listed and have no name any more;
// what is open.
func (s *System) Save(w *dump.Writer) {
	w.Uint(s.now)
	random, _ := s.random.MarshalBinary() // never fails
	w.Text(string(random))
	s.stdout.save(w)
	s.stderr.save(w)
	for _, root := range s.writable() {
		root.save(w)
	}
	lost := s.nameless()
	w.Uint(uint64(len(lost.list)))
	for _, n := range lost.list {
		w.Text(lost.reference(n.parent))
		w.Text(n.name)
		n.saveContent(w)
	}
	last := len(s.open)
	for last > 0 && s.open[last-1] == nil {
		last--
	}
	w.Uint(uint64(last))
	for _, d := range s.open[:last] {
		s.saveDescriptor(w, d, lost)
	}
}

func (b *body) save(w *dump.Writer) {
	w.Pages(b.size, func(page []byte, offset uint64) []byte { return page[:b.readAt(page, offset)] })
}

// save writes each entry of a folder, in the order of names: its name and content; then an empty name.
func (n *node) save(w *dump.Writer) {
	for _, child := range n.list() {
		w.Text(child.name)
		child.saveContent(w)
		if child.isFolder() {
			child.save(w)
		}
	}
	w.Text("")
}

// saveContent writes 1 for a folder, and 0 and its bytes for a file.
func (n *node) saveContent(w *dump.Writer) {
	if n.isFolder() {
		w.Uint(1)
		return
	}
	w.Uint(0)
	n.body.save(w)
}

// nameless are files and folders without a name that descriptors lead to.
type nameless struct {
	list   []*node // a folder comes before what was in it
	number map[*node]int
}

// nameless finds them, in the order of the descriptors.
func (s *System) nameless() *nameless {
	lost := &nameless{number: map[*node]int{}}
	for _, d := range s.open {
		if d == nil {
			continue
		}
		lost.add(d.node)
		for _, n := range d.listing {
			lost.add(n)
		}
	}
	return lost
}

func (lost *nameless) add(n *node) {
	if n == nil || !n.unlinked {
		return
	}
	if _, there := lost.number[n]; !there {
		lost.add(n.parent)
		lost.number[n] = len(lost.list)
		lost.list = append(lost.list, n)
	}
}

// reference names a file or a folder: by its path, or with # by its place among the nameless.
func (lost *nameless) reference(n *node) string {
	if n.unlinked {
		return "#" + strconv.Itoa(lost.number[n])
	}
	if n.parent == nil {
		return n.name
	}
	root := n
	for root.parent != nil {
		root = root.parent
	}
	return root.name + "/" + n.parent.join(n.name)
}

func (s *System) saveDescriptor(w *dump.Writer, d *descriptor, lost *nameless) {
	switch {
	case d == nil:
		w.Uint(savedFree)
		return
	case d.node == nil && d.body == nil:
		w.Uint(savedIn)
	case d.body == &s.stdout:
		w.Uint(savedOut)
	case d.body == &s.stderr:
		w.Uint(savedErr)
	case d.current:
		w.Uint(savedCurrent)
	default:
		w.Uint(savedNode)
	}
	w.Uint(uint64(d.flags)*savedFlags + bit(d.preopened, savedPreopened) + bit(d.readable, savedReadable) + bit(d.writable, savedWritable))
	w.Uint(d.offset)
	if d.node == nil {
		return
	}
	w.Text(lost.reference(d.node))
	switch {
	case d.listing == nil:
		w.Uint(0)
	case slices.Equal(d.listing, d.node.list()):
		w.Uint(1)
	default:
		w.Uint(2 + uint64(len(d.listing)))
		for _, n := range d.listing {
			w.Text(lost.reference(n))
		}
	}
}

func bit(set bool, value uint64) uint64 {
	if set {
		return value
	}
	return 0
}

// maxReference bounds how a saved state names a file, in bytes.
const maxReference = maxPath + 16

// Restore reads what Save wrote into a new system of the same Config. It takes any bytes and keeps to the Config's
// limits. After an error of r the system is of no use.
func (s *System) Restore(r *dump.Reader) {
	s.dropPrepared()
	s.now = r.Uint(1<<64 - 1)
	if err := s.random.UnmarshalBinary([]byte(r.Text(256))); err != nil {
		r.Fail("random bytes: %w", err)
	}
	s.restoreBody(r, s.out.quota, &s.stdout)
	s.restoreBody(r, s.out.quota, &s.stderr)
	for _, root := range s.writable() {
		s.restoreFolder(r, root)
	}
	var lost []*node
	for range r.Uint(maxOpen * maxInputEntries) {
		n := s.restoreNameless(r, lost)
		if r.Err() != nil {
			return
		}
		lost = append(lost, n)
	}
	s.closeAll()
	s.open = make([]*descriptor, r.Uint(maxOpen))
	for i := range s.open {
		if s.open[i] = s.restoreDescriptor(r, lost); r.Err() != nil {
			return
		}
	}
	for _, n := range lost {
		if n.opened == 0 && n.body.size > 0 {
			r.Fail("deleted file %q has contents but is not open", n.name)
		}
	}
}

func (s *System) restoreBody(r *dump.Reader, q *quota, b *body) {
	size := r.Pages(q.limit-q.used, func(page []byte, offset uint64) { b.writeAt(page, offset, &s.spare) })
	b.size = size
	q.used += size
}

func (s *System) restoreFolder(r *dump.Reader, folder *node) {
	for r.Err() == nil {
		name := r.Text(maxPath)
		if name == "" {
			return
		}
		isFolder := r.Uint(1) == 1
		if r.Err() != nil {
			return
		}
		if folder.children[name] != nil {
			r.Fail("duplicate entry %q", name)
			return
		}
		n, err := s.create(folder, name, isFolder)
		switch {
		case err != nil:
			r.Fail("%q: %w", name, err)
		case isFolder:
			s.restoreFolder(r, n)
		default:
			s.restoreBody(r, n.quota, &n.body)
		}
	}
}

// restoreNameless reads a file or a folder that has no name any more.
func (s *System) restoreNameless(r *dump.Reader, lost []*node) *node {
	parent, name, isFolder := s.find(r, lost), r.Text(task.MaxPathBytes), r.Uint(1) == 1
	if r.Err() != nil {
		return nil
	}
	if parent.quota == nil || !parent.isFolder() {
		r.Fail("%q has an invalid parent %q", name, parent.name)
		return nil
	}
	n := newFile(name, parent)
	if isFolder {
		n = newFolder(name, parent)
	} else {
		s.restoreBody(r, n.quota, &n.body)
	}
	n.unlinked = true
	return n
}

// find reads a reference and returns what it names.
func (s *System) find(r *dump.Reader, lost []*node) *node {
	name := r.Text(maxReference)
	if r.Err() != nil {
		return nil
	}
	if number, is := strings.CutPrefix(name, "#"); is {
		if i, err := strconv.Atoi(number); err == nil && i >= 0 && i < len(lost) {
			return lost[i]
		}
	}
	for _, root := range append(s.writable(), s.in) {
		if root.name == name {
			return root
		}
		if path, under := strings.CutPrefix(name, root.name+"/"); under {
			if at, err := (layers{upper: root}).find(path); err == nil && at.node != nil {
				return at.node
			}
		}
	}
	r.Fail("%q does not exist", name)
	return nil
}

func (s *System) restoreDescriptor(r *dump.Reader, lost []*node) *descriptor {
	kind := r.Uint(savedEnd - 1)
	if kind == savedFree {
		return nil
	}
	how, offset := r.Uint(savedFlags*flagsAll+savedFlags-1), r.Uint(1<<63-1)
	d := &descriptor{
		preopened: how&savedPreopened != 0, readable: how&savedReadable != 0, writable: how&savedWritable != 0,
		flags: uint16(how / savedFlags), offset: offset, current: kind == savedCurrent,
	}
	switch kind {
	case savedIn:
	case savedOut:
		d.body = &s.stdout
	case savedErr:
		d.body = &s.stderr
	default:
		s.restoreOpen(r, d, lost)
		return d
	}
	if d.preopened || d.readable != (kind == savedIn) || d.writable == d.readable {
		r.Fail("a stream has an invalid open mode")
	}
	return d
}

// restoreOpen reads what a descriptor of a file or a folder holds.
func (s *System) restoreOpen(r *dump.Reader, d *descriptor, lost []*node) {
	d.node = s.find(r, lost)
	listed := r.Uint(2 + 2*maxInputEntries)
	if r.Err() != nil {
		return
	}
	n := d.node
	switch {
	case d.current && (!s.w2 || !d.preopened || n != s.out),
		d.preopened && n.parent != nil, !n.isFolder() && (listed > 0 || d.writable && n.quota == nil):
		r.Fail("%q has an invalid open mode", n.name)
		return
	case listed == 1:
		d.listing = n.list()
	case listed > 1:
		d.listing = []*node{}
		for range listed - 2 {
			entry := s.find(r, lost)
			if r.Err() != nil {
				return
			}
			d.listing = append(d.listing, entry)
		}
	}
	if !n.isFolder() {
		d.body = &n.body
	}
	if !d.preopened {
		n.opened++
	}
}

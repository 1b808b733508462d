package wasi

import (
	"fmt"

	"github.com/sheafgrid/sheaf/task"
)

// How a path is opened.
const (
	openCreate   = 1 << 0
	openFolder   = 1 << 1
	openNew      = 1 << 2
	openTruncate = 1 << 3
	openAll      = 1<<4 - 1
)

// pathOpen(fd, lookup, path, n, oflags, rights u64, inherited u64, fdflags, opened *u32)
func (s *System) pathOpen(c call) error {
	at, err := s.lookup(c, 0, 2, 3)
	if err != nil {
		return err
	}
	how, flags := c.u32(4), c.u32(7)
	if how&^openAll != 0 || flags&^flagsAll != 0 {
		return errInvalid
	}
	result, err := c.result(8, 4)
	if err != nil {
		return err
	}
	if from := s.open[c.u32(0)]; s.w2 && from.preopened && !from.current && c.u32(3) == 1 && at.node == from.node {
		at = s.namesake(at, how) // the path is "."
	}
	fd, err := s.free()
	if err != nil {
		return err
	}
	d := &descriptor{readable: c.u64(5)&rightRead != 0, writable: c.u64(5)&rightWrite != 0, flags: uint16(flags)}
	if d.node, err = s.openNode(at, how, d.writable); err != nil {
		return err
	}
	if !d.node.isFolder() {
		d.body = &d.node.body
	}
	d.node.opened++
	s.open[fd] = d
	put32(result, fd)
	return nil
}

// openNode finds, creates or cuts what a path is opened for.
func (s *System) openNode(at place, how uint32, write bool) (*node, error) {
	n := at.node
	switch {
	case n == nil && how&openCreate == 0:
		return nil, errNoEntry
	case n == nil && (how&openFolder != 0 || at.slash):
		return nil, errInvalid
	case n == nil:
		return s.createAt(at, false)
	case how&(openCreate|openNew) == openCreate|openNew:
		return nil, errExists
	case how&openFolder != 0 && !n.isFolder():
		return nil, errNotFolder
	case n.isFolder() && (how&openTruncate != 0 || write && how&openFolder == 0):
		return nil, errIsFolder
	case n.isFolder():
		return n, nil
	case n.quota == nil && (write || how&openTruncate != 0):
		if at.layered {
			return s.coverFile(at, how&openTruncate != 0)
		}
		return nil, errReadOnly
	}
	if how&openTruncate != 0 {
		return n, s.resize(n.quota, &n.body, 0)
	}
	return n, nil
}

// pathCreateDirectory(fd, path, n)
func (s *System) pathCreateDirectory(c call) error {
	at, err := s.lookup(c, 0, 1, 2)
	if err != nil {
		return err
	}
	if at.node != nil && s.isUnused(at.node) {
		return nil
	}
	if at.node != nil {
		return errExists
	}
	_, err = s.createAt(at, true)
	return err
}

// pathReadlink(fd, path, n, buffer *u8, room, used *u32): nothing here is a link, which is all that realpath asks.
func (s *System) pathReadlink(c call) error {
	at, err := s.lookup(c, 0, 1, 2)
	switch {
	case err != nil:
		return err
	case at.node == nil:
		return errNoEntry
	}
	return errInvalid
}

// unlink(fd, path, n) takes a folder away, or a file.
func (s *System) unlink(c call, folder bool) error {
	at, err := s.lookup(c, 0, 1, 2)
	switch {
	case err != nil:
		return err
	case at.node == nil:
		return errNoEntry
	case at.node.isFolder() && !folder:
		return errIsFolder
	case !at.node.isFolder() && folder:
		return errNotFolder
	case at.node.quota == nil:
		return errReadOnly
	case at.name == "": // a root, or a path that ends with . or ..
		return errBusy
	case len(at.node.children) > 0:
		return errNotEmpty
	}
	s.remove(at.node)
	return nil
}

// pathRename(fd, path, n, newFd, newPath, newN)
func (s *System) pathRename(c call) error {
	from, err := s.lookup(c, 0, 1, 2)
	if err != nil {
		return err
	}
	to, err := s.lookup(c, 3, 4, 5)
	switch {
	case err != nil:
		return err
	case from.node == nil:
		return errNoEntry
	case from.name == "" || to.name == "":
		return errBusy
	case from.node.quota == nil:
		return errReadOnly
	case to.slash && !from.node.isFolder():
		return errNotFolder
	}
	if to.layered && to.node != nil && to.node.quota == nil {
		if err := mayReplace(from.node, to.node); err != nil {
			return err
		}
	}
	folder, err := s.folderFor(to)
	if err == nil {
		err = s.mayCreate(folder)
	}
	if err != nil {
		return err
	}
	return s.rename(from.node, folder, to.name)
}

// createAt makes a file or a folder at a place.
func (s *System) createAt(at place, isFolder bool) (*node, error) {
	folder, err := s.folderFor(at)
	if err != nil {
		return nil, err
	}
	return s.create(folder, at.name, isFolder)
}

// create makes a file or a folder with a new name. Names that no output can have, and too many entries, stop the
// program.
func (s *System) create(folder *node, name string, isFolder bool) (*node, error) {
	if err := s.mayCreate(folder); err != nil {
		return nil, err
	}
	if err := checkName(folder, name, nil); err != nil {
		return nil, s.refuse(folder, err)
	}
	count, child := folder.quota.count(isFolder), newFile(name, folder)
	if isFolder {
		child = newFolder(name, folder)
	}
	if *count >= task.MaxOutputFiles {
		return nil, stop(task.ExitOutputLimit)
	}
	*count++
	folder.link(child, name)
	return child, nil
}

// mayCreate reports why a folder takes no new entry, whatever its name.
func (s *System) mayCreate(folder *node) error {
	if folder.quota == nil {
		return errReadOnly
	}
	if folder.unlinked {
		return errNoEntry
	}
	return nil
}

// refuse stops the program, whose author is to know the name and what is wrong with it.
func (s *System) refuse(folder *node, why error) error {
	path := "" // of the folder
	for ; folder != nil; folder = folder.parent {
		path = folder.name + "/" + path
	}
	s.refused = fmt.Sprintf("invalid file name in %s: %v", path, why)
	return stop(task.ExitBadOutput)
}

// checkName is an error when an output cannot have this name. leaving is an entry that goes away when the new one
// comes, or nil.
//
// No two entries of one folder may have names that some file system takes for one (task.FoldName), so that the outputs
// can be laid out there, folders included.
//
// The folders that it lies in were checked when they got their names: to do so again for each call would take longer
// than a program pays for.
func checkName(folder *node, name string, leaving *node) error {
	if bytes, parts := folder.path(); !fits(bytes+len(name), parts+1) {
		return tooLong(name)
	}
	if err := task.CheckPath(name); err != nil {
		return err
	}
	if other := folder.folded[task.FoldName(name)]; other != nil && other != leaving && other.name != name {
		return fmt.Errorf("path %q: %q already exists, and some file systems treat them as the same name", name, other.name)
	}
	return nil
}

func tooLong(name string) error {
	return fmt.Errorf("path %.100q: the full path is limited to %d bytes and %d levels", name, task.MaxPathBytes, task.MaxPathParts)
}

// fits reports whether a path may have so many bytes and parts.
func fits(bytes, parts int) bool { return bytes <= task.MaxPathBytes && parts <= task.MaxPathParts }

// checkNames is checkName for all that lies under n: their paths may become too long or too deep.
func (s *System) checkNames(n, folder *node, name string) error {
	if !n.isFolder() {
		return nil
	}
	longest, deepest, entries := extent(n)
	if err := s.work.spend(s.work.items(entries)); err != nil { // they are a few thousand at most
		return err
	}
	if bytes, parts := folder.path(); !fits(bytes+len(name)+longest, parts+1+deepest) {
		return s.refuse(folder, tooLong(name))
	}
	return nil
}

// extent is how many bytes and parts the paths under n add to its own at most, and how many entries there are.
func extent(n *node) (longest, deepest, entries int) {
	for _, child := range n.children {
		l, d, e := extent(child)
		longest, deepest, entries = max(longest, 1+len(child.name)+l), max(deepest, 1+d), entries+1+e
	}
	return longest, deepest, entries
}

// remove takes a file or an empty folder away. Its bytes count until its last descriptor is closed.
func (s *System) remove(n *node) {
	n.unlink()
	*n.quota.count(n.isFolder())--
	s.release(n)
}

// release gives back what an unlinked file held once nobody has it open.
func (s *System) release(n *node) {
	if n.unlinked && n.opened == 0 && !n.isFolder() {
		n.quota.used -= n.body.size
		n.body.resize(0, &s.spare)
	}
}

// rename moves n to a name in a folder, where another entry may stand that it may replace.
func (s *System) rename(n, folder *node, name string) error {
	if n.isFolder() && folder.inside(n) {
		return errInvalid
	}
	if n.quota != folder.quota {
		return errOtherFolder
	}
	old := folder.children[name]
	if old == n {
		return nil
	}
	if err := mayReplace(n, old); err != nil {
		return err
	}
	if err := checkName(folder, name, n); err != nil {
		return s.refuse(folder, err)
	}
	if err := s.checkNames(n, folder, name); err != nil {
		return err
	}
	if old != nil {
		s.remove(old)
	}
	n.unlink()
	folder.link(n, name)
	return nil
}

// mayReplace reports why n cannot take the place of old, which may be nil.
func mayReplace(n, old *node) error {
	switch {
	case old == nil:
	case old.isFolder() && !n.isFolder():
		return errIsFolder
	case !old.isFolder() && n.isFolder():
		return errNotFolder
	case len(old.children) > 0:
		return errNotEmpty
	}
	return nil
}

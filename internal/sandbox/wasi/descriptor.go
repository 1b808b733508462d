package wasi

import (
	"github.com/sheafgrid/sheaf/task"
)

// maxOpen bounds the descriptors that a program has open at a time.
const maxOpen = 1024

// descriptor is something that a program has open.
type descriptor struct {
	body      *body // of standard output or error, or of a file; nil: a folder or standard input
	node      *node // nil: a stream
	preopened bool
	current   bool // it is preopened as the current folder
	readable  bool
	writable  bool
	flags     uint16
	offset    uint64
	listing   []*node // of a folder, as it was when its listing began
}

// The flags of a descriptor.
const (
	flagAppend = 1 << 0
	flagsAll   = 1<<5 - 1 // append, dsync, nonblock, rsync, sync
)

// The rights that matter here. All others are given and not looked at.
const (
	rightRead  = 1 << 1
	rightSeek  = 1 << 2
	rightTell  = 1 << 5
	rightWrite = 1 << 6
	rightsAll  = 1<<30 - 1
)

// WASI's file types.
const (
	typeUnknown = 0 // of a stream: it is no terminal
	typeFolder  = 3
	typeFile    = 4
)

func (d *descriptor) isFolder() bool { return d.node != nil && d.node.isFolder() }

func (n *node) fileType() byte {
	if n.isFolder() {
		return typeFolder
	}
	return typeFile
}

func (d *descriptor) fileType() byte {
	if d.node == nil {
		return typeUnknown
	}
	return d.node.fileType()
}

func (d *descriptor) rights() uint64 {
	if d.isFolder() {
		return rightsAll
	}
	r := uint64(rightsAll)
	if !d.readable {
		r &^= rightRead
	}
	if !d.writable {
		r &^= rightWrite
	}
	if d.node == nil {
		r &^= rightSeek | rightTell
	}
	return r
}

// at returns what is open under a number.
func (s *System) at(fd uint32) (*descriptor, error) {
	if uint64(fd) >= uint64(len(s.open)) || s.open[fd] == nil {
		return nil, errBadDescriptor
	}
	return s.open[fd], nil
}

// folderAt returns the folder that is open under a number.
func (s *System) folderAt(fd uint32) (*node, error) {
	d, err := s.at(fd)
	if err != nil {
		return nil, err
	}
	if !d.isFolder() {
		return nil, errNotFolder
	}
	return d.node, nil
}

// fileAt returns the file that is open under a number.
func (s *System) fileAt(fd uint32) (*descriptor, error) {
	d, err := s.at(fd)
	switch {
	case err != nil:
		return nil, err
	case d.isFolder():
		return nil, errIsFolder
	case d.node == nil:
		return nil, errNotSeekable
	}
	return d, nil
}

// onOpen serves a call whose first argument is the number of something open.
func onOpen(serve descriptorHandler) handler {
	return on((*System).at, serve)
}

// onFile serves a call whose first argument is the number of an open file.
func onFile(serve descriptorHandler) handler {
	return on((*System).fileAt, serve)
}

func on(find func(*System, uint32) (*descriptor, error), serve descriptorHandler) handler {
	return func(s *System, c call) error {
		d, err := find(s, c.u32(0))
		if err != nil {
			return err
		}
		return serve(s, c, d)
	}
}

// free is the lowest number under which nothing is open.
func (s *System) free() (uint32, error) {
	for i, d := range s.open {
		if d == nil {
			return uint32(i), nil
		}
	}
	if len(s.open) >= maxOpen {
		return 0, errTooManyOpen
	}
	s.open = append(s.open, nil)
	return uint32(len(s.open) - 1), nil
}

// fdClose(fd)
func (s *System) fdClose(c call, d *descriptor) error {
	s.open[c.u32(0)] = nil
	s.closed(d)
	return nil
}

// fdRenumber(fd, to) closes what is open under the second number, and moves the first there.
func (s *System) fdRenumber(c call, d *descriptor) error {
	old, err := s.at(c.u32(1))
	if err != nil || old == d {
		return err
	}
	s.open[c.u32(0)], s.open[c.u32(1)] = nil, d
	s.closed(old)
	return nil
}

// closed gives back what a descriptor held. It may be nil.
func (s *System) closed(d *descriptor) {
	if d != nil && d.node != nil && !d.preopened {
		d.node.opened--
		s.release(d.node)
	}
}

// closeAll gives back what all descriptors hold, before others take their place.
func (s *System) closeAll() {
	for _, d := range s.open {
		s.closed(d)
	}
}

// fdFdstatGet(fd, fdstat *[24]u8)
func (s *System) fdFdstatGet(c call, d *descriptor) error {
	w, err := c.result(1, 24)
	if err != nil {
		return err
	}
	clear(w)
	w[0] = d.fileType()
	put16(w[2:], d.flags)
	put64(w[8:], d.rights())
	if d.isFolder() {
		put64(w[16:], rightsAll)
	}
	return nil
}

// fdFdstatSetFlags(fd, flags)
func (s *System) fdFdstatSetFlags(c call, d *descriptor) error {
	if c.u32(1)&^flagsAll != 0 {
		return errInvalid
	}
	d.flags = uint16(c.u32(1))
	return nil
}

// preopenedAs is the name under which a program finds a folder open.
func (d *descriptor) preopenedAs() string {
	if d.current {
		return currentName
	}
	return d.node.name
}

// fdPrestatGet(fd, prestat *{tag u8, length u32})
func (s *System) fdPrestatGet(c call, d *descriptor) error {
	if !d.preopened {
		return errBadDescriptor
	}
	w, err := c.result(1, 8)
	if err != nil {
		return err
	}
	clear(w) // the tag 0: a folder
	put32(w[4:], uint32(len(d.preopenedAs())))
	return nil
}

// fdPrestatDirName(fd, path *u8, n)
func (s *System) fdPrestatDirName(c call, d *descriptor) error {
	if !d.preopened {
		return errBadDescriptor
	}
	if uint64(c.u32(2)) < uint64(len(d.preopenedAs())) {
		return errNameTooLong
	}
	w, err := c.result(1, len(d.preopenedAs()))
	if err != nil {
		return err
	}
	copy(w, d.preopenedAs())
	return nil
}

// fdSync(fd), for data alone too: nothing here is ever behind.
func (s *System) fdSync(call, *descriptor) error { return nil }

// fdAdvise(fd, offset u64, n u64, advice): accepted, and not needed.
func (s *System) fdAdvise(c call, _ *descriptor) error {
	if c.u32(3) > 5 {
		return errInvalid
	}
	return nil
}

// device is the number of the one device that all files lie on.
const device = 1

// fdFilestatGet(fd, filestat *[64]u8)
func (s *System) fdFilestatGet(c call, d *descriptor) error {
	w, err := c.result(1, 64)
	if err != nil {
		return err
	}
	if d.node == nil {
		putFilestat(w, uint64(c.u32(0)), d.fileType(), 0)
		return nil
	}
	d.node.putFilestat(w)
	return nil
}

// pathFilestatGet(fd, lookup, path, n, filestat *[64]u8)
func (s *System) pathFilestatGet(c call) error {
	at, err := s.lookup(c, 0, 2, 3)
	if err != nil {
		return err
	}
	if at.node == nil {
		return errNoEntry
	}
	w, err := c.result(4, 64)
	if err != nil {
		return err
	}
	at.node.putFilestat(w)
	return nil
}

func (n *node) putFilestat(w []byte) { putFilestat(w, n.inode(), n.fileType(), n.body.size) }

// putFilestat writes WASI's filestat: every file has one link and is as old as the program's start.
func putFilestat(w []byte, inode uint64, fileType byte, size uint64) {
	clear(w)
	put64(w, device)
	put64(w[8:], inode)
	w[16] = fileType
	put64(w[24:], 1)
	put64(w[32:], size)
	put64(w[40:], epoch)
	put64(w[48:], epoch)
	put64(w[56:], epoch)
}

// direntSize is the size of WASI's dirent, which a name follows.
const direntSize = 24

// fdReaddir(fd, buffer *u8, n, cookie u64, used *u32)
//
// Entries come in the order of their names, without "." and "..", as POSIX allows. A cookie counts them. A listing
// shows the folder as it was when the listing began (cookie 0), so that a program may remove what it finds as it goes.
func (s *System) fdReaddir(c call, d *descriptor) error {
	if !d.isFolder() {
		return errNotFolder
	}
	w, err := c.window(c.u32(1), uint64(c.u32(2)))
	if err != nil {
		return err
	}
	used, err := c.result(4, 4)
	if err != nil {
		return err
	}
	cookie := c.u64(3)
	if cookie == 0 || d.listing == nil {
		if d.listing, err = s.entries(d.node); err != nil {
			return err
		}
	}
	done := 0
	folder, inodes := (*node)(nil), uint64(0) // an entry may lie in another one by now
	for done < len(w) && cookie < uint64(len(d.listing)) {
		n := d.listing[cookie]
		if err := s.work.spend(s.work.items(1) + s.work.letters(len(n.name))); err != nil {
			return err
		}
		if n.parent != folder {
			folder, inodes = n.parent, n.parent.inodes()
		}
		cookie++
		done += putDirent(w[done:], cookie, n, fnv(inodes, n.name))
	}
	put32(used, uint32(done))
	return nil
}

// putDirent writes as much of an entry as fits: a program takes a full buffer to mean that there is more.
func putDirent(w []byte, next uint64, n *node, inode uint64) int {
	var head [direntSize]byte
	put64(head[:], next)
	put64(head[8:], inode)
	put32(head[16:], uint32(len(n.name)))
	head[20] = n.fileType()
	done := copy(w, head[:])
	return done + copy(w[done:], n.name)
}

// quota is what a writable folder may hold, with everything under it. That of /out counts the streams too.
type quota struct {
	limit   uint64 // bytes
	used    uint64 // bytes, of open but unlinked files too
	files   int    // names of files
	folders int    // names of folders
}

// charge accounts for n bytes more. It stops the program where they would exceed its limit, before they exist.
func (q *quota) charge(n uint64) error {
	if n > q.limit-q.used {
		return stop(task.ExitOutputLimit)
	}
	q.used += n
	return nil
}

// count is the number of names of a kind.
func (q *quota) count(folders bool) *int {
	if folders {
		return &q.folders
	}
	return &q.files
}

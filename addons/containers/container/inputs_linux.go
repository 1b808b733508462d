package container

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/sheafgrid/sheaf/addons/containers/image"
	"github.com/sheafgrid/sheaf/internal/sandbox/child"
	"github.com/sheafgrid/sheaf/internal/sandbox/imagedir"
)

// AddInput creates the read-only file /in/path, and calls write to fill it. The path must have passed task.CheckPath.
func (c *Container) AddInput(path string, write func(io.Writer) (int64, error)) error {
	mode := os.FileMode(0o444)
	if c.image != nil || c.Workspace != nil {
		mode = 0o555 // the command may be a script among the inputs
	}
	err := c.writeFile("in/"+path, mode, write)
	if err == nil && (c.image.IsVersion2() || c.Workspace != nil) { // a copy looks like a mounted file
		err = c.root.Chtimes("in/"+path, imagedir.FixedDate(), imagedir.FixedDate())
	}
	switch {
	case err != nil || c.image == nil:
	case c.image.IsVersion2():
		err = c.mirrorInput(path)
	default:
		top, _, _ := strings.Cut(path, "/")
		c.links[image.WorkFolder[1:]+"/"+top] = "/in/" + top
	}
	if err != nil {
		return fmt.Errorf("%w: cannot create input file %.80q: %v", child.ErrBadRequest, path, err)
	}
	return nil
}

// firstDiskInput is the descriptor of the first input that stays on the disk. The others follow it.
const firstDiskInput = 100

// openDiskInputs opens the files that child.InputVariable names, while this process still has its parent's access to
// their directories. The parent cannot pass descriptors instead, because only files that were opened in this mount
// namespace can be mounted in it.
func openDiskInputs() error {
	for n, file := range listOf(child.InputVariable) {
		fd, err := unix.Open(file, unix.O_PATH|unix.O_CLOEXEC, 0)
		if err == nil {
			err = errors.Join(unix.Dup3(fd, firstDiskInput+n, unix.O_CLOEXEC), unix.Close(fd))
		}
		if err != nil {
			return fmt.Errorf("%w: opening a large input in the sandbox: %w", child.ErrInput, err)
		}
	}
	return nil
}

// MountInput makes /in/path show the next file that openDiskInputs has opened, read-only.
func (c *Container) MountInput(path string, size int64) error {
	fd := firstDiskInput + c.mounted
	defer unix.Close(fd)
	c.mounted++
	err := c.AddInput(path, func(w io.Writer) (int64, error) { return size, w.(*os.File).Truncate(size) })
	if err != nil {
		return err
	}
	target := c.root.Name() + "/in/" + path
	if err := bindReadOnly(fmt.Sprint("/proc/self/fd/", fd), target); err != nil {
		return unsupported("mounting the input %.80q: %w", path, err)
	}
	f, err := os.Open(target) // the program would take an unreadable file for its own failure
	if err != nil {
		return fmt.Errorf("%w: %.80q: %v; make it readable by all users", child.ErrInput, path, errors.Unwrap(err))
	}
	return f.Close()
}

func bindReadOnly(source, target string) error {
	if err := unix.Mount(source, target, "", unix.MS_BIND, ""); err != nil {
		return err
	}
	return readOnly(target)
}

// hideMounts empties this thread's /proc/self/mountinfo, which would reveal where inputs are on the volunteer's disk. That
// file lists only the mounts of the thread's own namespace, so the thread takes a new namespace, and then makes dir of
// the old one its root.
func hideMounts(dir string) error {
	fd, err := unix.Open(dir, unix.O_PATH|unix.O_CLOEXEC, 0)
	if err != nil {
		return err
	}
	return errors.Join(unix.Unshare(unix.CLONE_NEWNS), unix.Fchdir(fd), unix.Chroot("."), unix.Close(fd))
}

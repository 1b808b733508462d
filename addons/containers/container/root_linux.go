package container

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/sheafgrid/sheaf/addons/containers/image"
	"github.com/sheafgrid/sheaf/internal/sandbox/child"
	"github.com/sheafgrid/sheaf/internal/sandbox/native"
	"github.com/sheafgrid/sheaf/task"
)

// The program's files are in memory, in this process's mount namespace. They are invisible to the host, and disappear
// with the process.
const (
	buildDir    = "/tmp" // becomes / when the program starts
	programPath = "/app"
)

// layOutExecutable mounts an empty root and writes the executable into it. The file is not readable, which also keeps
// other processes from inspecting the running program.
func (c *Container) layOutExecutable(program io.Reader) (err error) {
	if err := mountTmpfs(buildDir, c.InputBytes+uint64(c.ProgramBytes)+inputSlack, inputNodes, 0); err != nil {
		return noNamespaces(err)
	}
	if c.root, err = os.OpenRoot(buildDir); err != nil {
		return err
	}
	b, err := c.readProgram(program, native.Meter)
	if err != nil {
		return err
	}
	return c.writeFile(programPath[1:], 0o111, bytes.NewReader(b).WriteTo)
}

// finishRoot opens standard input and completes the root directory, once all inputs are in place.
func (c *Container) finishRoot() (err error) {
	defer c.root.Close()
	if c.Stdin != "" {
		if c.stdin, err = c.root.Open("in/" + c.Stdin); err != nil {
			return err
		}
	}
	if c.image.IsVersion2() {
		if err := c.planMirrors(); err != nil {
			return err
		}
	}
	finish := c.finishExecutable
	if c.image != nil {
		finish = c.finishImage
	}
	if err := finish(); err != nil {
		return unsupported("setting up the file system: %w", err)
	}
	if c.out, err = c.root.OpenRoot("out"); err != nil {
		return err
	}
	return c.makeDirs()
}

// outRoom returns how many bytes and inodes the program may use under /out.
func (c *Container) outRoom() (size uint64, nodes int) {
	scratch := c.space.Scratch
	return c.Limits.Output + scratch + fileSlack + c.work.size(), outputNodes + int(min(scratch/copyBlock, scratchFiles))
}

// makeDirs creates the task's directories under /out. Version 1 of images also gets them in its working directory, except
// where a link leads to the read-only inputs. For version 2, see planMirrors.
func (c *Container) makeDirs() error {
	work := image.WorkFolder[1:] + "/"
	for _, dir := range c.Dirs {
		err := c.root.MkdirAll("out/"+dir, 0o755)
		if top, _, _ := strings.Cut(dir, "/"); err == nil && c.image != nil && !c.image.IsVersion2() && c.links[work+top] == "" {
			err = c.root.MkdirAll(work+dir, 0o755)
		}
		if err != nil {
			return fmt.Errorf("%w: cannot create the directory %.80q: %v", child.ErrBadRequest, dir, err)
		}
	}
	return nil
}

// Inputs need space in addition to their contents: the rest of a page for each file, and inodes for directories.
const (
	inputSlack = child.MaxInputs * 4096
	inputNodes = 17 * child.MaxInputs // an input may be 16 directories deep
)

// outputNodes is slightly more than /out may hold, so that a program that runs out of inodes has exceeded the limit
// rather than just reached it.
const outputNodes = 2*task.MaxOutputFiles + 2

// mountTmpfs mounts an empty in-memory file system.
func mountTmpfs(dir string, size uint64, nodes int, flags uintptr) error {
	return unix.Mount("tmpfs", dir, "tmpfs", unix.MS_NOSUID|unix.MS_NODEV|flags, fmt.Sprintf("mode=755,size=%d,nr_inodes=%d", size, nodes))
}

func readOnly(mount string) error {
	var old unix.Statfs_t
	if err := unix.Statfs(mount, &old); err != nil {
		return err
	}
	const flags = unix.MS_REMOUNT | unix.MS_BIND | unix.MS_RDONLY | unix.MS_NOSUID | unix.MS_NODEV
	return unix.Mount("", mount, "", flags|uintptr(old.Flags&unix.ST_NOEXEC), "") // a namespace cannot lift the host's noexec
}

// readProgram reads an executable or a manifest, and checks that it is for the platform that the task names.
func (c *Container) readProgram(program io.Reader, meterOf func([]byte) (uint16, error)) ([]byte, error) {
	b := make([]byte, c.ProgramBytes)
	if _, err := io.ReadFull(program, b); err != nil {
		return nil, fmt.Errorf("truncated request: %w", err)
	}
	switch is, err := meterOf(b); {
	case err != nil:
		return nil, fmt.Errorf("%w: %w", child.ErrBadProgram, err)
	case is != c.Meter:
		return nil, fmt.Errorf("%w: its meter version is %d, but the task specifies %d", child.ErrBadProgram, is, c.Meter)
	}
	return b, nil
}

// writeFile creates a new file in the root, along with its parent directories.
func (c *Container) writeFile(name string, mode os.FileMode, write func(io.Writer) (int64, error)) error {
	if err := c.root.MkdirAll(path.Dir(name), 0o755); err != nil {
		return err
	}
	f, err := c.root.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
	if err != nil {
		return err
	}
	_, err = write(f)
	return errors.Join(err, f.Close())
}

// finishExecutable adds /out and /tmp, each with its own size limit, and /dev/null. It makes the rest of the root
// read-only.
func (c *Container) finishExecutable() error {
	if err := errors.Join(c.root.Mkdir("out", 0o755), c.root.Mkdir("tmp", 0o755)); err != nil {
		return err
	}
	if err := c.openStreams(buildDir + "/tmp"); err != nil {
		return err
	}
	size, nodes := c.outRoom()
	err := errors.Join(
		mountTmpfs(buildDir+"/out", size, nodes, unix.MS_NOEXEC),
		mountTmpfs(buildDir+"/tmp", c.Limits.Output+fileSlack, outputNodes, unix.MS_NOEXEC),
		c.bindDevice("null", "null"),
	)
	if err == nil && c.Workspace != nil {
		err = c.describeMachine()
	}
	if err != nil {
		return err
	}
	return readOnly(buildDir)
}

// openStreams creates the files for standard output and error. Their file system is mounted at dir only briefly, so that
// no path leads to them afterwards.
func (c *Container) openStreams(dir string) (err error) {
	if err := mountTmpfs(dir, c.Limits.Output+fileSlack, outputNodes, unix.MS_NOEXEC); err != nil {
		return err
	}
	for name, file := range map[string]**os.File{"/stdout": &c.stdout, "/stderr": &c.stderr} {
		if *file, err = os.OpenFile(dir+name, os.O_RDWR|os.O_CREATE|os.O_APPEND, 0o600); err != nil {
			return err
		}
	}
	return unix.Unmount(dir, unix.MNT_DETACH)
}

// bindDevice makes the host's /dev/source available as /dev/name.
func (c *Container) bindDevice(name, source string) error {
	if err := c.writeFile("dev/"+name, 0o666, strings.NewReader("").WriteTo); err != nil {
		return err
	}
	if err := unix.Mount("/dev/"+source, c.root.Name()+"/dev/"+name, "", unix.MS_BIND, ""); err != nil {
		return fmt.Errorf("/dev/%s: %w", source, err)
	}
	return nil
}

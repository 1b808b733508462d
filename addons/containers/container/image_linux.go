package container

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"

	"golang.org/x/sys/unix"

	"github.com/sheafgrid/sheaf/addons/containers/image"
)

// An image's directory is mounted at buildDir, and its programs are chrooted into a subdirectory. That keeps the mount
// point out of their reach, so the kernel does not reveal where the image is on the volunteer's disk.
const (
	imageRoot = "/" + image.RootName // once buildDir has become /
	imageDir  = buildDir + imageRoot // before
)

// ProcessesDir is where the real procfs is mounted, below /proc. The rest of /proc is synthetic.
const ProcessesDir = ".processes"

// namedProcesses is the number of PIDs, starting at programPID, that have a link in /proc.
const namedProcesses = 1000

// scratchFiles is the maximum number of files and directories in /tmp.
const scratchFiles = 1 << 16

// layOutImage mounts an image, and an empty /in inside it. The image is this process's working directory, because the
// process may lack the permission to reach it by a path.
func (c *Container) layOutImage(manifest io.Reader) error {
	text, err := c.readProgram(manifest, image.Meter)
	if err != nil {
		return err
	}
	c.image, _ = image.Decode(text) // image.Meter has validated it
	if c.image.IsVersion2() {
		unix.Umask(0o022) // commands can see the modes of their files
	}
	if err = mountImage(); err == nil {
		err = mountTmpfs(imageDir+"/in", c.InputBytes+inputSlack, inputNodes, 0)
	}
	if err != nil {
		return unsupported("%w", err)
	}
	c.root, err = os.OpenRoot(imageDir)
	return err
}

func mountImage() error {
	var disk unix.Statfs_t
	if err := unix.Statfs(".", &disk); err != nil {
		return err
	}
	if disk.Flags&unix.ST_NOEXEC != 0 {
		return errors.New("the image is on a file system mounted with noexec; choose a directory on another file system")
	}
	if err := unix.Mount(".", buildDir, "", unix.MS_BIND, ""); err != nil {
		return fmt.Errorf("mounting the image: %w", err)
	}
	return errors.Join(readOnly(buildDir), unix.Chdir("/"))
}

// finishImage adds the writable directories, and the parts of /dev, /proc and /sys that programs expect.
func (c *Container) finishImage() (err error) {
	for _, step := range []func() error{
		func() error { return c.openStreams(imageDir + "/tmp") },
		func() error { return mountTmpfs(imageDir+"/tmp", c.Limits.Memory, scratchFiles, 0) },
		func() error {
			size, nodes := c.outRoom()
			return mountTmpfs(imageDir+"/out", size, nodes+1+len(c.work)+len(c.links)+len(c.Dirs), 0)
		},
		func() error { return c.work.create(c.root, image.WorkFolder[1:]) },
		c.createHome,
		func() error { return makeLinks(c.root, c.links) },
		c.makeDevices,
		func() error { return errors.Join(mountSmall("proc"), mountSmall("sys")) },
		c.describeMachine,
		c.mountProcesses,
	} {
		if err := step(); err != nil {
			return err
		}
	}
	for _, name := range []string{"/in", "/dev", "/proc", "/sys"} {
		if err := readOnly(imageDir + name); err != nil {
			return err
		}
	}
	if c.processes, err = c.root.OpenRoot("proc/" + ProcessesDir); err != nil {
		return err
	}
	if c.sockets, err = os.Open("/proc/self/net/sockstat"); err != nil {
		return err
	}
	c.scratch, err = c.root.Open("tmp")
	return err
}

func makeLinks(dir *os.Root, targets map[string]string) error {
	for name, target := range targets {
		if err := dir.Symlink(target, name); err != nil {
			return err
		}
	}
	return nil
}

// mountSmall mounts a tmpfs for a few synthetic files.
func mountSmall(name string) error {
	return mountTmpfs(imageDir+"/"+name, 256<<10, 32+namedProcesses, unix.MS_NOEXEC)
}

// devices maps the task's devices to the host's. The host's /dev/zero is not used, because mapping it creates shared
// memory that counts towards no limit. Reading /dev/full gives zeros too.
var devices = map[string]string{"null": "null", "zero": "full", "full": "full", "random": "urandom", "urandom": "urandom"}

func (c *Container) makeDevices() error {
	if err := mountSmall("dev"); err != nil {
		return err
	}
	for name, source := range devices {
		if err := c.bindDevice(name, source); err != nil {
			return err
		}
	}
	return makeLinks(c.root, map[string]string{
		"dev/shm": "/tmp", "dev/fd": "/proc/self/fd",
		"dev/stdin": "/proc/self/fd/0", "dev/stdout": "/proc/self/fd/1", "dev/stderr": "/proc/self/fd/2",
	})
}

// noProcesses says what to do if the kernel refuses to mount a procfs for the task.
const noProcesses = "images need their own /proc, which requires Linux 5.8 or later and a fully visible /proc on the host: " +
	"in a systemd unit remove ProtectKernelTunables and ProtectKernelLogs (sheaf client install writes a new one), " +
	"in a container unmask /proc"

// mountProcesses mounts a procfs that shows the task's processes, and nothing about the host or the supervisor. Dynamic
// loaders need /proc/self to find libraries.
func (c *Container) mountProcesses() error {
	if err := c.root.Mkdir("proc/"+ProcessesDir, 0o755); err != nil {
		return err
	}
	const flags = unix.MS_RDONLY | unix.MS_NOSUID | unix.MS_NODEV | unix.MS_NOEXEC
	if err := unix.Mount("proc", imageDir+"/proc/"+ProcessesDir, "proc", flags, "subset=pid,hidepid=ptraceable"); err != nil {
		return fmt.Errorf("%s (%w)", noProcesses, err)
	}
	links := map[string]string{"self": ProcessesDir + "/self", "thread-self": ProcessesDir + "/thread-self"}
	first := c.programPID()
	for n := range namedProcesses {
		name := strconv.Itoa(first + n)
		links[name] = ProcessesDir + "/" + name
	}
	proc, err := c.root.OpenRoot("proc")
	if err != nil {
		return err
	}
	defer proc.Close()
	return makeLinks(proc, links)
}

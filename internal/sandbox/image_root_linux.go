package sandbox

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/sheafgrid/sheaf/internal/image"
)

// An image's folder takes the place of buildDir, and its programs are shut into the root folder inside. So the mount
// point lies out of their reach, and the kernel does not tell them where the image is on the volunteer's disk.
const (
	imageRoot = "/" + image.RootName // once buildDir has become /
	imageDir  = buildDir + imageRoot // before
)

// processesDir is where the kernel lists a task's processes, below /proc. The rest of /proc is made up.
const processesDir = ".processes"

// namedProcesses is how many of the first processes and threads have a link in /proc by their numbers.
const namedProcesses = 1000

// scratchFiles is how many files and folders /tmp may hold.
const scratchFiles = 1 << 16

// layOutImage makes the root of an image's programs. The image is the folder that this process was started in: it may
// have no right to get there by a path.
func layOutImage(r *Request, size int, stdin io.Reader, pieces *supply) (*nativeRoot, error) {
	text, err := readProgram(r.Meter, size, stdin, image.Meter)
	if err != nil {
		return nil, err
	}
	root := &nativeRoot{out: imageRoot + "/out"}
	root.image, _ = image.Decode(text) // it has been read
	if err := mountImage(); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrNoNative, err)
	}
	if err := mountMemory(imageDir+"/in", r.inputBytes()+inputSlack, inputNodes, 0); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrNoNative, err)
	}
	dir, err := os.OpenRoot(imageDir)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrEngine, err)
	}
	defer dir.Close()
	if root.stdin, err = writeInputs(dir, r, stdin, pieces); err != nil {
		return nil, err
	}
	if err := root.furnishImage(dir, r); err != nil {
		return nil, fmt.Errorf("%w: laying out its files: %w", ErrNoNative, err)
	}
	return root, nil
}

func mountImage() error {
	var disk unix.Statfs_t
	if err := unix.Statfs(".", &disk); err != nil {
		return err
	}
	if disk.Flags&unix.ST_NOEXEC != 0 {
		return errors.New("the image lies on a file system that is mounted with noexec; choose a folder elsewhere")
	}
	if err := unix.Mount(".", buildDir, "", unix.MS_BIND, ""); err != nil {
		return fmt.Errorf("mounting the image: %w", err)
	}
	return errors.Join(readOnly(buildDir), unix.Chdir("/"))
}

// furnishImage adds what programs expect of a system, and what they may write to.
func (root *nativeRoot) furnishImage(dir *os.Root, r *Request) (err error) {
	inputs := map[string]string{}
	for _, in := range r.Inputs {
		top, _, _ := strings.Cut(in.Path, "/")
		inputs[image.WorkFolder[1:]+"/"+top] = "/in/" + top
	}
	for _, step := range []func() error{
		func() error { return root.openStreams(imageDir+"/tmp", r.Limits.Output) },
		func() error { return mountMemory(imageDir+"/tmp", r.Limits.Memory, scratchFiles, 0) },
		func() error {
			return mountMemory(imageDir+"/out", r.Limits.Output+fileSlack, outputNodes+1+len(inputs), 0)
		},
		func() error { return dir.Mkdir(image.WorkFolder[1:], 0o755) },
		func() error { return makeLinks(dir, inputs) },
		func() error { return makeDevices(dir) },
		func() error { return describeMachine(dir, r.Limits.Memory) },
		func() error { return mountProcesses(dir) },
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
	if root.processes, err = dir.OpenRoot("proc/" + processesDir); err != nil {
		return err
	}
	if root.sockets, err = os.Open("/proc/self/net/sockstat"); err != nil {
		return err
	}
	root.scratch, err = dir.Open("tmp")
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

// mountSmall mounts a folder in memory for a few files of Sheaf's.
func mountSmall(name string) error {
	return mountMemory(imageDir+"/"+name, 64<<10, 32+namedProcesses, unix.MS_NOEXEC)
}

// devices are those of the machine that stand behind a task's. The machine's zero is not among them: to map it makes
// shared memory, which nobody counts. full reads the same.
var devices = map[string]string{"null": "null", "zero": "full", "full": "full", "random": "urandom", "urandom": "urandom"}

func makeDevices(dir *os.Root) error {
	if err := mountSmall("dev"); err != nil {
		return err
	}
	for name, machines := range devices {
		if err := lendDevice(dir, name, machines); err != nil {
			return err
		}
	}
	return makeLinks(dir, map[string]string{
		"dev/shm": "/tmp", "dev/fd": "/proc/self/fd",
		"dev/stdin": "/proc/self/fd/0", "dev/stdout": "/proc/self/fd/1", "dev/stderr": "/proc/self/fd/2",
	})
}

// describeMachine tells of one processor and the task's memory, so that programs divide their work alike everywhere.
func describeMachine(dir *os.Root, memory uint64) error {
	if err := errors.Join(mountSmall("proc"), mountSmall("sys")); err != nil {
		return err
	}
	const processors = "sys/devices/system/cpu/"
	possible, err := os.ReadFile("/" + processors + "possible") // allocators make a table by it, and look up their core
	if err != nil {
		possible = []byte("0\n")
	}
	for name, text := range map[string]string{
		processors + "possible": string(possible), processors + "present": "0\n", processors + "online": "0\n", processors + "kernel_max": "8191\n",
		"proc/cpuinfo": "processor\t: 0\nphysical id\t: 0\nsiblings\t: 1\ncore id\t\t: 0\ncpu cores\t: 1\napicid\t\t: 0\n\n",
		"proc/uptime":  "0.00 0.00\n", "proc/loadavg": "0.00 0.00 0.00 1/1 1\n",
		"proc/stat":    "cpu  0 0 0 0 0 0 0 0 0 0\ncpu0 0 0 0 0 0 0 0 0 0 0\nbtime 0\n",
		"proc/meminfo": fmt.Sprintf("MemTotal: %[1]d kB\nMemFree: %[1]d kB\nMemAvailable: %[1]d kB\nBuffers: 0 kB\nCached: 0 kB\nSwapTotal: 0 kB\nSwapFree: 0 kB\n", memory>>10),
	} {
		err := writeFile(dir, name, 0o444, func(f *os.File) error {
			_, err := f.WriteString(text)
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// noProcesses says what to do where the kernel gives a task no list of its own processes.
const noProcesses = "images need a /proc of their own, which takes Linux 5.8 and a system that hides no part of its /proc: " +
	"in a systemd unit remove ProtectKernelTunables and ProtectKernelLogs (sheaf client install writes a new one), " +
	"in a container unmask /proc"

// mountProcesses shows programs themselves, without anything of the machine or their keeper. Loaders find libraries by
// /proc/self.
func mountProcesses(dir *os.Root) error {
	if err := dir.Mkdir("proc/"+processesDir, 0o755); err != nil {
		return err
	}
	const flags = unix.MS_RDONLY | unix.MS_NOSUID | unix.MS_NODEV | unix.MS_NOEXEC
	if err := unix.Mount("proc", imageDir+"/proc/"+processesDir, "proc", flags, "subset=pid,hidepid=ptraceable"); err != nil {
		return fmt.Errorf("%s (%w)", noProcesses, err)
	}
	links := map[string]string{"self": processesDir + "/self", "thread-self": processesDir + "/thread-self"}
	for n := range namedProcesses {
		name := strconv.Itoa(nativeNumber + n)
		links[name] = processesDir + "/" + name
	}
	proc, err := dir.OpenRoot("proc")
	if err != nil {
		return err
	}
	defer proc.Close()
	return makeLinks(proc, links)
}

package processes

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
)

// diskSize is the capacity of a Disk. Its image is sparse and takes only the space that is in use.
const diskSize = 64 << 30

// unmountScript thaws and unmounts $0. It must run even if this program is killed: a file system that stayed frozen
// would hold its writers in the kernel until the next reboot.
const unmountScript = `mountpoint -q "$0" || exit 0; fsfreeze --unfreeze "$0" 2>/dev/null; umount --lazy "$0"`

// Disk is a coordinator's data directory on a file system of its own, a loop mount, which can be made to hang,
// fill up or go back in time.
type Disk struct {
	Dir string // the mount point

	unmount func() error // runs unmountScript
}

// CheckDisks returns an error, with the remedy, if AddDisk cannot work on this machine.
func CheckDisks() error {
	if runtime.GOOS != "linux" || os.Geteuid() != 0 {
		return errors.New("a hanging disk needs a loop mount, which only root can make, on Linux; run this with sudo")
	}
	for _, tool := range []string{"mkfs.ext4", "mount", "umount", "mountpoint", "fsfreeze"} {
		if _, err := exec.LookPath(tool); err != nil {
			return fmt.Errorf("a hanging disk needs %s; install it (on Debian: apt install e2fsprogs mount util-linux)", tool)
		}
	}
	return nil
}

// AddDisk mounts an empty file system as the data directory of the coordinator with the given name, such as "n2".
// Call it before that coordinator first starts. Stop thaws and unmounts the disk.
func (f *Cluster) AddDisk(name string) (*Disk, error) {
	if err := CheckDisks(); err != nil {
		return nil, err
	}
	d := &Disk{Dir: filepath.Join(f.Dir, name)}
	image := d.image()
	if err := errors.Join(os.Mkdir(d.Dir, 0o700), os.WriteFile(image, nil, 0o600), os.Truncate(image, diskSize)); err != nil {
		return nil, err
	}
	if err := runTool("mkfs.ext4", "-q", "-m", "0", "-J", "size=64", "-E", "lazy_itable_init=1,lazy_journal_init=1", image); err != nil {
		return nil, err
	}
	var err error
	if d.unmount, err = Cleanup(unmountScript, d.Dir); err != nil {
		return nil, err
	}
	f.mu.Lock()
	f.disks = append(f.disks, d)
	f.mu.Unlock()
	if err := d.mount(); err != nil {
		return nil, err
	}
	return d, errors.Join(os.Remove(filepath.Join(d.Dir, "lost+found")), os.Chmod(d.Dir, 0o700))
}

func (d *Disk) image() string    { return d.Dir + ".img" }
func (d *Disk) snapshot() string { return d.Dir + ".snapshot" }

func (d *Disk) mount() error {
	// With discard, deleted files give their space back to the file system that holds the image.
	return runTool("mount", "-o", "loop,discard,noinit_itable", d.image(), d.Dir)
}

// Snapshot copies the disk's image, as a hypervisor would. The disk may be in use.
func (d *Disk) Snapshot() error {
	if err := d.Freeze(); err != nil {
		return err
	}
	return errors.Join(runTool("cp", "--sparse=always", d.image(), d.snapshot()), d.Thaw())
}

// RollBack replaces the disk with its snapshot. Inodes and timestamps come back too, so the files show no sign of having
// been copied. The disk must not be in use.
func (d *Disk) RollBack() error {
	if err := runTool("umount", d.Dir); err != nil {
		return err
	}
	if err := os.Rename(d.snapshot(), d.image()); err != nil {
		return err
	}
	return d.mount()
}

// Freeze makes every write to the disk block until Thaw. A process that is blocked in such a write cannot even be
// killed, so Process.Kill waits for Thaw too.
func (d *Disk) Freeze() error { return d.fsfreeze("--freeze") }

// Thaw lets blocked writes continue. It returns an error if the disk is not frozen.
func (d *Disk) Thaw() error { return d.fsfreeze("--unfreeze") }

func (d *Disk) fsfreeze(flag string) error {
	// Given a plain directory, fsfreeze would freeze the file system around it, which may be the machine's root.
	if err := runTool("mountpoint", d.Dir); err != nil {
		return err
	}
	return runTool("fsfreeze", flag, d.Dir)
}

// runTool runs a system tool, and includes its output in the error if it fails.
func runTool(name string, args ...string) error {
	out, err := exec.Command(name, args...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("%s %s: %w: %s", name, strings.Join(args, " "), err, bytes.TrimSpace(out))
	}
	return nil
}

func (d *Disk) filler() string { return filepath.Join(d.Dir, "filler") }

// MakeRoom gives back the space that Fill took.
func (d *Disk) MakeRoom() error { return os.Remove(d.filler()) }

// DiskOf returns the disk that AddDisk gave to a coordinator, or nil.
func (f *Cluster) DiskOf(p *Process) *Disk {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, d := range f.disks {
		if d.Dir == f.DataOf(p) {
			return d
		}
	}
	return nil
}

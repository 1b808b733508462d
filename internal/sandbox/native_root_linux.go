package sandbox

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path"

	"golang.org/x/sys/unix"

	"github.com/sheafgrid/sheaf/internal/image"
	"github.com/sheafgrid/sheaf/internal/native"
	"github.com/sheafgrid/sheaf/task"
)

// Where the files of a native program lie. They are in memory, and in a namespace of this process's own: nobody else
// sees them, and they go with it.
const (
	buildDir    = "/tmp" // what the program will know as /, until it begins
	programPath = "/app"
)

// nativeRoot is the folder tree of a native program, laid out and not yet begun.
type nativeRoot struct {
	stdin          *os.File // nil: it is empty
	stdout, stderr *os.File
	out            string            // where this process finds /out, once the program has begun
	places         map[string]string // of the files that list found, by their names as outputs

	// With an image:
	image     *image.Manifest
	relay     relay
	processes *os.Root
	scratch   *os.File // /tmp
	sockets   *os.File // what the kernel says of them
}

// layOut makes the program's root. Errors say whether the machine or the request is to blame.
func layOut(r *Request, moduleSize int, stdin io.Reader, pieces *supply) (*nativeRoot, error) {
	if err := errors.Join(unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""), unix.Sethostname([]byte("sheaf"))); err != nil {
		return nil, fmt.Errorf("%w: %s (%w)", ErrNoNative, noNamespaces, err)
	}
	if r.image() {
		return layOutImage(r, moduleSize, stdin, pieces)
	}
	return layOutProgram(r, moduleSize, stdin, pieces)
}

// layOutProgram makes a root with the program and /in, both read only, /out, /tmp and /dev/null.
func layOutProgram(r *Request, moduleSize int, stdin io.Reader, pieces *supply) (*nativeRoot, error) {
	if err := mountMemory(buildDir, r.inputBytes()+uint64(moduleSize)+inputSlack, inputNodes, 0); err != nil {
		return nil, fmt.Errorf("%w: %s (%w)", ErrNoNative, noNamespaces, err)
	}
	dir, err := os.OpenRoot(buildDir)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrEngine, err)
	}
	defer dir.Close()
	if err := writeProgram(dir, r.Meter, moduleSize, stdin); err != nil {
		return nil, err
	}
	root := &nativeRoot{out: "/out"}
	if root.stdin, err = writeInputs(dir, r, stdin, pieces); err != nil {
		return nil, err
	}
	if err := root.furnish(dir, r.Limits.Output); err != nil {
		return nil, fmt.Errorf("%w: laying out its files: %w", ErrNoNative, err)
	}
	return root, nil
}

// What files in memory may take beside their bytes: a page's rest for each, and the entries of folders.
const (
	inputSlack = MaxInputs * 4096
	inputNodes = 17 * MaxInputs // an input may lie 16 folders deep
)

// outputNodes is a little more than /out may hold, so that the limit is passed, and not only met, when no room is left.
const outputNodes = 2*task.MaxOutputFiles + 2

// mountMemory mounts an empty folder in memory.
func mountMemory(dir string, size uint64, nodes int, flags uintptr) error {
	return unix.Mount("tmpfs", dir, "tmpfs", unix.MS_NOSUID|unix.MS_NODEV|flags, fmt.Sprintf("mode=755,size=%d,nr_inodes=%d", size, nodes))
}

func readOnly(mount string) error {
	return unix.Mount("", mount, "", unix.MS_REMOUNT|unix.MS_BIND|unix.MS_RDONLY|unix.MS_NOSUID|unix.MS_NODEV, "")
}

// readProgram reads an executable or a manifest, which must be what the task says.
func readProgram(meter uint16, size int, stdin io.Reader, meterOf func([]byte) (uint16, error)) ([]byte, error) {
	b := make([]byte, size)
	if _, err := io.ReadFull(stdin, b); err != nil {
		return nil, fmt.Errorf("%w: request cut short: %w", ErrEngine, err)
	}
	switch is, err := meterOf(b); {
	case err != nil:
		return nil, fmt.Errorf("%w: %w", ErrBadProgram, err)
	case is != meter:
		return nil, fmt.Errorf("%w: its meter is %d, and the task names %d", ErrBadProgram, is, meter)
	}
	return b, nil
}

// writeProgram puts the program in place, if it can run alone on this machine. Nobody may read the file: so nobody can
// look into its process.
func writeProgram(dir *os.Root, meter uint16, size int, stdin io.Reader) error {
	b, err := readProgram(meter, size, stdin, native.Meter)
	if err != nil {
		return err
	}
	err = writeFile(dir, programPath[1:], 0o111, func(f *os.File) error {
		_, err := f.Write(b)
		return err
	})
	if err != nil {
		return fmt.Errorf("%w: %w", ErrEngine, err)
	}
	return nil
}

// writeInputs puts the inputs under /in: those behind the request, then, one by one, those in pieces. It
// returns the one that is standard input, if any is.
func writeInputs(dir *os.Root, r *Request, stdin io.Reader, pieces *supply) (*os.File, error) {
	if err := dir.MkdirAll("in", 0o755); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrEngine, err)
	}
	mode := os.FileMode(0o444)
	if r.image() {
		mode = 0o555 // its command may be a script among them
	}
	var later []int
	for i := range r.Inputs {
		in := &r.Inputs[i]
		if task.CheckPath(in.Path) != nil {
			return nil, badRequest("input %.80q cannot be laid out", in.Path)
		}
		if in.pieced() {
			later = append(later, i)
			continue
		}
		err := writeFile(dir, "in/"+in.Path, mode, func(f *os.File) error {
			_, err := io.CopyN(f, stdin, in.Size)
			return err
		})
		if err != nil {
			return nil, badRequest("input %.80q cannot be laid out: %v", in.Path, err)
		}
	}
	pieces.listen(stdin) // which ends this process with its parent, too
	buffer := make([]byte, task.PieceSize)
	for _, i := range later {
		in := &r.Inputs[i]
		err := writeFile(dir, "in/"+in.Path, mode, func(f *os.File) error {
			for n := range task.Pieces(in.Size) {
				_, size := in.piece(n)
				pieces.get(need{i, n}, buffer[:size])
				if _, err := f.Write(buffer[:size]); err != nil {
					return err
				}
			}
			return nil
		})
		if err != nil {
			return nil, badRequest("input %.80q cannot be laid out: %v", in.Path, err)
		}
	}
	if r.Stdin == "" {
		return nil, nil
	}
	return dir.Open("in/" + r.Stdin)
}

// writeFile makes a file that was not there, and the folders that it lies in.
func writeFile(dir *os.Root, name string, mode os.FileMode, write func(*os.File) error) error {
	if err := dir.MkdirAll(path.Dir(name), 0o755); err != nil {
		return err
	}
	f, err := dir.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
	if err != nil {
		return err
	}
	return errors.Join(write(f), f.Close())
}

// furnish adds what the program may write to, each with a limit of its own, and closes the rest.
func (root *nativeRoot) furnish(dir *os.Root, output uint64) error {
	if err := errors.Join(dir.Mkdir("out", 0o755), dir.Mkdir("tmp", 0o755)); err != nil {
		return err
	}
	if err := root.openStreams(buildDir+"/tmp", output); err != nil {
		return err
	}
	for _, name := range []string{"/out", "/tmp"} {
		if err := mountMemory(buildDir+name, output+fileSlack, outputNodes, unix.MS_NOEXEC); err != nil {
			return err
		}
	}
	if err := lendDevice(dir, "null", "null"); err != nil {
		return err
	}
	return readOnly(buildDir)
}

// openStreams makes the files for what the program prints. They lie in a folder for a moment, and then nowhere.
func (root *nativeRoot) openStreams(dir string, output uint64) (err error) {
	if err := mountMemory(dir, output+fileSlack, outputNodes, unix.MS_NOEXEC); err != nil {
		return err
	}
	for name, file := range map[string]**os.File{"/stdout": &root.stdout, "/stderr": &root.stderr} {
		if *file, err = os.OpenFile(dir+name, os.O_RDWR|os.O_CREATE|os.O_APPEND, 0o600); err != nil {
			return err
		}
	}
	return unix.Unmount(dir, unix.MNT_DETACH)
}

// lendDevice puts one of the machine's devices into the root's /dev.
func lendDevice(dir *os.Root, name, machines string) error {
	if err := writeFile(dir, "dev/"+name, 0o666, func(*os.File) error { return nil }); err != nil {
		return err
	}
	if err := unix.Mount("/dev/"+machines, dir.Name()+"/dev/"+name, "", unix.MS_BIND, ""); err != nil {
		return fmt.Errorf("/dev/%s: %w", machines, err)
	}
	return nil
}

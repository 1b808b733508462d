package publisher

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"sync/atomic"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/text/lazyregexp"
	"github.com/sheafgrid/sheaf/task"
)

// ErrFolder is wrapped by the error about a folder that a job cannot be fetched into.
var ErrFolder = errors.New("directory cannot be used")

// folder is a fetched folder that is being written. All names go through os.Root, so nothing lands outside; it follows
// no symbolic link inside either. Its methods may be called from several goroutines at once, but for close.
type folder struct {
	root    *os.Root
	path    string
	release func() error  // of the lock; nil where there is none
	parts   atomic.Uint64 // names the next temporary file
}

// openFolder makes the folder if it is missing, and takes it. inspect refuses one that holds something else.
func openFolder(dir string, inspect func(*folder) error) (*folder, error) {
	if err := fsutil.MkdirAllSync(dir, 0o755); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrFolder, err)
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrFolder, err)
	}
	d := &folder{root: root, path: dir}
	if err := d.take(inspect); err != nil {
		_ = root.Close()
		return nil, err
	}
	return d, nil
}

func (d *folder) take(inspect func(*folder) error) error {
	if err := inspect(d); err != nil { // before anything is written to a folder of somebody else
		return err
	}
	if info, err := d.root.Lstat(lockName); err == nil && !info.Mode().IsRegular() {
		return fmt.Errorf("%w: %s: %s is not a regular file", ErrFolder, d.path, lockName)
	}
	release, err := fsutil.Lock(filepath.Join(d.path, lockName))
	if errors.Is(err, fsutil.ErrLocked) {
		return fmt.Errorf("%w: %s: another fetch is writing to it: %w", ErrFolder, d.path, err)
	}
	if err == nil {
		d.release = release
	} // else this file system has no locks, as some of clusters: each file is still written whole, and checked
	err = inspect(d)
	if err == nil {
		err = errors.Join(d.root.RemoveAll(partsName), d.root.Mkdir(partsName, 0o755))
	}
	if err != nil {
		d.unlock()
	}
	return err
}

// inspect refuses a folder that holds anything else than this job.
func (f *fetcher) inspect(d *folder) error {
	m, _, err := readManifest(d.root)
	if errors.Is(err, fs.ErrNotExist) {
		return d.holdsOnly(isScratch)
	} else if m == nil {
		return fmt.Errorf("%w: %s: %s is damaged (%w), so the job it belongs to is unknown; fetch into a new directory",
			ErrFolder, d.path, manifestName, err)
	}
	err = d.holdsOnly(func(name string) bool {
		return m.Inputs.owns(name) || ownName.MatchString(name) && (name != TableName || m.Spec.Collect == task.CollectTable)
	})
	f.manifest.Inputs = cmp.Or(m.Inputs, f.manifest.Inputs)
	if now := f.manifest; m.Refuted && !cmp.Or(now.Statement, f.view.Sample).Checked() {
		now.Refuted, now.Statement = true, nextStatement(m.Statement, now.Statement)
	}
	return cmp.Or(err, f.mayWrite(m))
}

// isScratch reports whether a name may be in a folder before its manifest is written.
func isScratch(name string) bool { return name == lockName || name == partsName }

// holdsOnly refuses a folder with an entry for which own is false.
func (d *folder) holdsOnly(own func(name string) bool) error {
	entries, err := readFolder(d.root, ".")
	if err != nil {
		return fmt.Errorf("%w: %s: %w", ErrFolder, d.path, err)
	}
	for _, e := range entries {
		if !own(e.Name()) && !fsutil.IsLitter(e.Name()) {
			return fmt.Errorf("%w: %s contains other files, such as %q; choose a new directory", ErrFolder, d.path, clip(e.Name()))
		}
	}
	return nil
}

// close gives the folder up, and removes what only served the fetch.
func (d *folder) close() {
	_ = d.root.RemoveAll(partsName)
	d.unlock()
	_ = d.root.Close()
}

// unlock removes the lock file while nobody else can hold it. Where an open file cannot be removed, as on Windows, it
// is closed first: then one that somebody else holds by now cannot be removed either.
func (d *folder) unlock() {
	err := d.root.Remove(lockName)
	if d.release != nil {
		_ = d.release()
	}
	if err != nil {
		_ = d.root.Remove(lockName)
	}
}

// replace writes a file whole or not at all. With sync, it is on the disk when replace returns.
func (d *folder) replace(name string, sync bool, fill func(io.Writer) error) error {
	part := fmt.Sprintf("%s/%d", partsName, d.parts.Add(1))
	f, err := d.root.OpenFile(part, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o644)
	if err != nil {
		return d.explain(err)
	}
	err = fill(f)
	if err == nil && sync {
		err = f.Sync()
	}
	err = cmp.Or(err, f.Close())
	if err == nil {
		err = fsutil.RenameIn(d.root, part, name)
	}
	if err != nil {
		_ = d.root.Remove(part)
		return fmt.Errorf("%s: %w", name, d.explain(err))
	}
	if sync {
		return fsutil.SyncDir(d.path)
	}
	return nil
}

// write is replace for a small file. The folders above it are made.
func (d *folder) write(name string, sync bool, b []byte) error {
	if err := d.mkdirs(name); err != nil {
		return err
	}
	return d.replace(name, sync, func(w io.Writer) error {
		_, err := w.Write(b)
		return err
	})
}

// writeManifest writes the manifest of a job or a chain, and waits until it is on the disk.
func (d *folder) writeManifest(name string, encode func() ([]byte, error)) error {
	b, err := encode()
	if err != nil {
		return err
	}
	return d.write(name, true, b)
}

// explain adds to an error what only a person can mend.
func (d *folder) explain(err error) error {
	if fsutil.IsNoSpace(err) {
		return fmt.Errorf("the disk that holds %s is full; free some space and run the same command again to resume: %w", d.path, err)
	}
	return err
}

// mkdirs makes the folders that a file of that name lies in. A symbolic link in the way is an error.
func (d *folder) mkdirs(name string) error {
	dir := path.Dir(name)
	if dir == "." {
		return nil
	}
	if err := d.mkdirs(dir); err != nil {
		return err
	}
	err := d.root.Mkdir(dir, 0o755)
	if !errors.Is(err, fs.ErrExist) {
		return d.explain(err)
	}
	info, err := d.root.Lstat(dir)
	if err == nil && !info.IsDir() {
		err = fmt.Errorf("%w: %s: %s is not a directory; remove it and run the same command again", ErrFolder, d.path, dir)
	}
	return err
}

// removeEmpty removes a file or an empty folder, and then the folders above it, as far as they are empty.
func (d *folder) removeEmpty(dir string) {
	for dir != "." && d.root.Remove(dir) == nil {
		dir = path.Dir(dir)
	}
}

var errModified = errors.New("the file was modified")

// checkFile returns nil if a file is there with the right bytes, and an error wrapping errModified if it has others.
func checkFile(ctx context.Context, root *os.Root, name string, want *task.OutputFile) error {
	f, err := openRegular(root, name)
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	if info.Size() != want.Size {
		return fmt.Errorf("%w: its size is %d bytes, expected %d", errModified, info.Size(), want.Size)
	}
	got, err := hashRange(ctx, f, 0, want.Size)
	if err == nil && got != want.Digest {
		return fmt.Errorf("%w: its digest is %s, expected %s", errModified, got, want.Digest)
	}
	return err
}

// openRegular opens an ordinary file. Links are refused, and pipes, which could block for ever.
func openRegular(root *os.Root, name string) (*os.File, error) {
	info, err := root.Lstat(name)
	if err != nil {
		return nil, err
	}
	if !info.Mode().IsRegular() {
		return nil, fmt.Errorf("%s: expected a regular file, found %s", name, kindOf(info.Mode()))
	}
	return root.Open(name)
}

func kindOf(m fs.FileMode) string {
	switch {
	case m.IsDir():
		return "a directory"
	case m&fs.ModeSymlink != 0:
		return "a symbolic link"
	}
	return "an entry of another type"
}

func readRegular(root *os.Root, name string, limit int64) ([]byte, error) {
	f, err := openRegular(root, name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return fsutil.ReadAll(f, name, limit)
}

// TableName is the table in a fetched folder, of a job with collect: table.
const TableName = "table.csv"

// UncheckedName is the directory in which a local run saves what stopped tasks left behind. No root covers it.
const UncheckedName = "unchecked"

// UnflushedNote goes with every log of a stopped task that is shown.
const UnflushedNote = "Output that the program had not flushed is missing (in Python, print with flush=True)."

// The other names in a fetched folder.
const (
	manifestName = "manifest.json"
	specName     = "spec.bin"
	tasksName    = "tasks"
	reducedName  = "reduced"
	sheavesName  = "sheaves"
	indexName    = "index" // the parameters of a job that is split by a table
	keysName     = "keys"
	errataName   = "errata"          // the corrections, before format 3
	stdoutName   = task.OutputStdout // of all tasks, with collect: concat

	errataLinesName = errataName + ".ndjson"
	originalsName   = "originals" // outputs of results that turned out to be wrong

	provisionalName      = "provisional" // outputs of results that are not final
	provisionalLinesName = provisionalName + ".ndjson"

	lockName       = ".lock"
	partsName      = ".parts"
	stdoutPartName = "stdout.part"
)

func resultsName(level uint8) string { return fmt.Sprintf("results-%d.ndjson", level) }

// taskFolder is the folder of a task's outputs. Its digits sort as the tasks do.
func taskFolder(index uint64) string { return fmt.Sprintf("%s/%010d", tasksName, index) }

// sheafName is the file of a sheaf, by its first task. The digest says what it holds.
func sheafName(first uint64, sheaf task.Digest) string {
	return fmt.Sprintf("%s/%010d-%s", sheavesName, first, sheaf)
}

func keyName(epoch uint32) string { return fmt.Sprintf("%s/%d.tlog-proof", keysName, epoch) }

// ownName tells the names that only Fetch uses at the top of a folder.
var ownName = lazyregexp.New(`^(manifest\.json|spec\.bin|results-[0-9]{1,3}\.ndjson|tasks|reduced|sheaves|keys|index|unchecked|originals|commitment\.tlog-proof|sheaf\.lock|table\.csv|(errata|provisional)(\.ndjson)?|stdout|stdout\.part|\.lock|\.parts)$`)

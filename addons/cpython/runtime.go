package cpython

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/sheafgrid/sheaf/addons/cpython/builtin"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/publisher/software"
)

// Files are contents by their paths, which have forward slashes.
type Files = map[string][]byte

// Tools find runtimes, read scripts and pack packages, with what a caller lends them.
type Tools software.PythonTools

// Runtime returns the path of the stack's runtime. python.wasm is the one in this program, unless $SHEAF_PYTHON names
// another. A large runtime is installed, or comes from the cluster into the cache.
func (t Tools) Runtime(ctx context.Context) (string, error) {
	own := os.Getenv("SHEAF_PYTHON")
	switch {
	case own != "" && !isFile(own):
		return "", fmt.Errorf("SHEAF_PYTHON is set to %s, which is not a file; point the variable to %s, or unset it", own, software.RuntimeName)
	case t.Stack != software.Numpy:
		return t.largeRuntime(ctx)
	case own != "":
		return filepath.Abs(own)
	}
	return builtin.Python()
}

func (t Tools) largeRuntime(ctx context.Context) (string, error) {
	name := t.Stack.File()
	for _, dir := range installDirs() {
		for _, path := range []string{filepath.Join(dir, name), filepath.Join(dir, "..", "share", "sheaf", name)} {
			if isFile(path) {
				return filepath.Abs(path)
			}
		}
	}
	missing := fmt.Errorf("%s: %w", name, software.ErrNoRuntime)
	if t.Cache == "" {
		return "", missing
	}
	path := filepath.Join(t.Cache, name)
	if t.Fetch != nil {
		if err := t.Fetch(ctx, path); err != nil {
			return "", err
		}
	}
	if !isFile(path) {
		return "", missing
	}
	return path, nil
}

// installDirs returns the directories of $SHEAF_PYTHON, of this program, and of the sheaf on PATH. The last is for other
// programs that use Sheaf as a library.
func installDirs() (dirs []string) {
	if own := os.Getenv("SHEAF_PYTHON"); own != "" {
		dirs = append(dirs, filepath.Dir(own))
	}
	if dir := programDir(); dir != "" {
		dirs = append(dirs, dir)
	}
	if sheaf, err := exec.LookPath("sheaf"); err == nil {
		dirs = append(dirs, filepath.Dir(fsutil.Follow(sheaf)))
	}
	return dirs
}

// Find returns the path of a stack's runtime, or "" if it is not on this machine. It downloads nothing.
func (t Tools) Find(stack software.Stack) string {
	path, _ := Tools{Stack: stack, Cache: t.Cache}.Runtime(context.Background())
	return path
}

// InstallAdvice says how to get the large runtimes, from the given stack up. It returns "" if the largest, which can
// stand in for the other, is on this machine.
func (t Tools) InstallAdvice(from software.Stack) string {
	if t.Find(software.Science) != "" {
		return ""
	}
	files, verb := software.Science.File(), "is"
	if from <= software.Data && t.Find(software.Data) == "" {
		files, verb = software.Data.File()+" and "+files, "are"
	}
	dir := append(installDirs(), t.Cache)[0]
	return fmt.Sprintf(`%s %s not on this machine. Do one of these:
  * with a release's wheels in this directory, run: pip install --no-index --find-links . "sheafgrid[science]"
  * copy %s from a release into %s
  * ask a cluster's operator to install them and run sheaf operator python, then set SHEAF_SERVER to that cluster`, files, verb, files, dir)
}

// programDir is the folder of the running program, or "" where the system does not tell.
func programDir() string {
	self, err := os.Executable()
	if err != nil {
		return ""
	}
	return filepath.Dir(fsutil.Follow(self))
}

func isFile(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular()
}

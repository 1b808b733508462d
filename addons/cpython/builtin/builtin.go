// Package builtin holds the runtimes that come with the program. They are committed in compressed form, so that
// go install needs no other compiler. build.sh makes them from the recipes in deploy.
package builtin

import (
	_ "embed"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/klauspost/compress/zstd"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/fsutil/userdir"
	"github.com/sheafgrid/sheaf/task"
)

// cacheSize leaves room for the runtimes of a few versions of Sheaf.
const cacheSize = 100 << 20

var (
	//go:embed python.wasm.zst
	python []byte

	//go:embed llama.wasm.zst
	llama []byte
)

// Python returns the path of python.wasm, which runs scripts.
func Python() (string, error) { return unpack("python.wasm", python) }

// Llama returns the path of llama.wasm, which answers requests with a language model.
func Llama() (string, error) { return unpack("llama.wasm", llama) }

// unpack writes a runtime into the user's cache, unless it is there already.
func unpack(name string, compressed []byte) (string, error) {
	cache, err := filepath.Abs(userdir.Work("runtimes"))
	if err != nil {
		return "", err
	}
	dir := filepath.Join(cache, task.Sum(compressed).String()[:16])
	path := filepath.Join(dir, name)
	userdir.Touch(dir)
	if fsutil.Exists(path) {
		return path, nil
	}
	userdir.Prune(cache, "*", cacheSize, 24*time.Hour)
	if err := decompress(path, compressed); err != nil {
		return "", fmt.Errorf("unpacking %s: %w; set XDG_CACHE_HOME to a writable directory with free space", name, err)
	}
	return path, nil
}

func decompress(path string, compressed []byte) error {
	decoder, err := zstd.NewReader(nil)
	if err != nil {
		return err
	}
	defer decoder.Close()
	module, err := decoder.DecodeAll(compressed, nil)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	return fsutil.WriteFileAtomic(path, module, 0o644)
}

package image

import (
	"bytes"
	"encoding/gob"
	"fmt"
	"os"
	"path/filepath"
	"runtime/debug"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/fsutil/userdir"
	"github.com/sheafgrid/sheaf/task"
)

// memoFrom is the size of layers from which on what was found in them is kept, in bytes: a GiB takes ten seconds to
// read, and people try one image many times.
const memoFrom = 32 << 20

// memoFormat changes with the fields of findings.
const memoFormat = 2

// findings are what reading all layers brings.
type findings struct {
	Layers  []Layer
	Plain   []bool // of each: it is compressed whenever it is opened
	Root    *node
	Used    int64 // bytes that the files take on a disk
	Files   int
	Hidden  string // a file that lay where a task's own will; "": none did
	NewLink string // a link that only version 2 accepts, if there is one
	Passwd  string // the content of /etc/passwd
}

// memo is a file in the user's cache with the findings about one image. A stale memo would make Sheaf run an earlier
// build that is still unpacked or uploaded.
type memo struct {
	path  string // "": there is none
	stamp string // changes with the image, and with how layers are compressed
}

func newMemo(file string, c *contents, size int64) memo {
	cache := userdir.Cache()
	file, err := filepath.Abs(file)
	build, ok := debug.ReadBuildInfo()
	if cache == "" || err != nil || !ok || size < memoFrom {
		return memo{}
	}
	files := []string{file}
	if fsutil.IsDir(file) {
		files = nil
		for _, name := range c.layers {
			files = append(files, filepath.Join(file, name))
		}
	}
	stamp := fmt.Append(nil, memoFormat, size, *c, build)
	for _, name := range files {
		state, err := fsutil.Stamp(name)
		if err != nil {
			return memo{}
		}
		stamp = append(stamp, state...)
	}
	return memo{
		path:  filepath.Join(cache, "layers", task.Sum([]byte(file)).String()),
		stamp: task.Sum(stamp).String(),
	}
}

func (m memo) load() (f findings, ok bool) {
	b, err := os.ReadFile(m.path)
	b, ok = bytes.CutPrefix(b, []byte(m.stamp))
	ok = ok && err == nil && gob.NewDecoder(bytes.NewReader(b)).Decode(&f) == nil
	return f, ok
}

// save is a courtesy: where it fails, the image is read again.
func (m memo) save(f *findings) {
	b := bytes.NewBufferString(m.stamp)
	if m.path != "" && gob.NewEncoder(b).Encode(f) == nil && os.MkdirAll(filepath.Dir(m.path), 0o700) == nil {
		_ = fsutil.WriteFileAtomic(m.path, b.Bytes(), 0o600)
	}
}

package sandbox

import (
	"context"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"math"
	"os"
	"path/filepath"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/cpu"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/fsutil/userdir"
	"github.com/sheafgrid/sheaf/task"
)

// CodeCache keeps on the disk what children made of programs, so that later runs begin at once. No child can write to
// its files. Losing them costs time alone. Several processes may share a folder; runs that share a CodeCache also wait
// for each other, and compile a program once.
type CodeCache struct {
	Archive  CodeArchive // may be nil; set it before the first run
	Unsaved  func(error) // is told when a file cannot be written; likewise
	restored sync.Map    // the keys that were looked up there

	dir   string
	limit atomic.Int64 // bytes of all files together
	spare atomic.Int64 // bytes that can be added before the next eviction

	compiling sync.Map // by key, the *Hold of the run that makes a translation now; nil if it has none
}

// NewCodeCache keeps at most limit bytes in a folder, which it makes when there is something to keep.
func NewCodeCache(dir string, limit int64) *CodeCache {
	c := &CodeCache{dir: dir}
	c.limit.Store(limit)
	return c
}

// Resize changes how many bytes it keeps, and drops at once what is too much. A nil CodeCache keeps nothing.
func (c *CodeCache) Resize(limit int64) {
	if c != nil && c.limit.Swap(limit) != limit {
		c.evict()
	}
}

// codeKey names all that decides what a child makes of a module: the module, the meter, the engine, this very binary,
// and what the processor can do.
func codeKey(module task.Digest, meter uint16, e Engine, executable string) (string, error) {
	self, err := os.Stat(executable)
	if err != nil {
		return "", err
	}
	text := fmt.Appendln(nil, "sheaf code 2", module, meter, e, self.Size(), self.ModTime().UnixNano(), buildAndProcessor())
	return task.Sum(text).String(), nil
}

var buildAndProcessor = sync.OnceValue(func() string {
	info, _ := debug.ReadBuildInfo()
	return fmt.Sprint(info, cpu.X86, cpu.ARM64)
})

// compiledEvery is how often a run looks whether another one has compiled its program.
const compiledEvery = 10 * time.Millisecond

// await opens what is under a key, and waits if another run is making it: not while that one is held, though, which
// may last for hours. Without a file the caller compiles. It calls done when others need not wait for it any more.
//
// If the other run stores nothing, its waiters all compile at once, unless that takes so much memory that they go inTurns.
func (c *CodeCache) await(ctx context.Context, key string, hold *Hold, inTurns bool) (f *os.File, done func()) {
	if f := c.open(key); f != nil {
		return f, func() {}
	}
	for waited := false; ctx.Err() == nil; waited = true {
		claimed, worthWaiting := c.claim(key, hold)
		if claimed && waited && !inTurns {
			c.compiling.Delete(key)
			break
		}
		if claimed {
			c.restore(ctx, key)
			return c.open(key), sync.OnceFunc(func() { c.compiling.Delete(key) })
		}
		if !worthWaiting {
			break
		}
		time.Sleep(compiledEvery)
	}
	return c.open(key), func() {}
}

// claim makes the caller the run that compiles, unless there is one. That run is worth waiting for, except if it is held
// while the caller may go on.
func (c *CodeCache) claim(key string, hold *Hold) (claimed, worthWaiting bool) {
	other, taken := c.compiling.LoadOrStore(key, hold)
	if !taken {
		return true, false
	}
	return false, !other.(*Hold).Held() || hold.Held()
}

// open returns the file under a key, for reading only: a translation, and its CRC-32. A damaged file counts as none.
func (c *CodeCache) open(key string) *os.File {
	f, err := os.Open(filepath.Join(c.dir, key))
	if err != nil {
		return nil
	}
	if !intact(f) {
		_ = f.Close() // it was only read
		return nil
	}
	return f
}

// Reading all of Python's file takes a good part of a start, so it is checked once in checkEvery. A file's time of
// modification tells when that was, if it ends with checkMark: writing to the file wipes that out.
const (
	checkEvery = time.Minute
	checkMark  = 123_456_700 // nanoseconds
	crcResidue = 0x2144df1c  // the CRC-32 of any bytes that end with their own
)

func intact(f *os.File) bool {
	info, err := f.Stat()
	if err != nil {
		return false
	}
	if at := info.ModTime(); at.Nanosecond() == checkMark && time.Since(at).Abs() < checkEvery {
		return true
	}
	sum := crc32.NewIEEE()
	_, err = io.CopyBuffer(sum, io.NewSectionReader(f, 0, maxTranslation), make([]byte, 256<<10))
	if err != nil || sum.Sum32() != crcResidue {
		return false
	}
	at := time.Unix(time.Now().Unix()-1, checkMark) // for evict it is older than a file that is put next
	_ = os.Chtimes(f.Name(), at, at)                // or it is checked again
	return true
}

// put keeps b under a key and makes room for it. No task fails where it cannot. Files are replaced and never changed,
// since children may have them mapped.
func (c *CodeCache) put(ctx context.Context, key string, b []byte) {
	if int64(len(b)+crc32.Size) > c.limit.Load() {
		return
	}
	b = binary.LittleEndian.AppendUint32(b, crc32.ChecksumIEEE(b))
	err := os.MkdirAll(c.dir, 0o700)
	if err == nil {
		err = fsutil.WriteFileAtomic(filepath.Join(c.dir, key), b, 0o600)
	}
	if err != nil && c.Unsaved != nil {
		c.Unsaved(err)
	}
	if c.spare.Add(-int64(len(b))) < 0 {
		c.evict()
	}
	if c.Archive != nil {
		c.Archive.Store(ctx, key, b)
	}
}

// drop forgets what is under a key.
func (c *CodeCache) drop(key string) { _ = os.Remove(filepath.Join(c.dir, key)) }

// evict drops the files used longest ago until the rest fits, what a process that was killed left unfinished included.
// It looks at every file, so it leaves some room: a large program's first run adds thousands of small ones.
func (c *CodeCache) evict() {
	limit := c.limit.Load()
	spare := limit >> 26 << 20 // a MiB for every 64
	c.spare.Store(spare)
	userdir.Prune(c.dir, "*", limit-spare, math.MinInt64)
}

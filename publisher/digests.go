package publisher

import (
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/fsutil/userdir"
	"github.com/sheafgrid/sheaf/task"
)

// In bytes.
const (
	memoFrom = 64 << 20 // the smallest input that gets a digestMemo
	maxMemos = 64 << 20 // all of them together
)

// digestMemo is the path of a file in the user's cache with the digests of a large input and of its pieces, or "".
// The path changes when the input does.
type digestMemo string

func digestMemoOf(input localFile) digestMemo {
	if input.size < memoFrom {
		return ""
	}
	stamp, err := fsutil.Stamp(input.path)
	if err != nil {
		return ""
	}
	return digestMemo(filepath.Join(userdir.Work("digests"), task.Sum([]byte(input.path+stamp)).String()))
}

// load fills in the digests of a file whose size is set, and reports whether they were known.
func (m digestMemo) load(file *hashed) bool {
	size := int64(len(file.Digest)) + task.PieceListSize(file.Size)
	b, err := fsutil.ReadRegular(string(m), size)
	if err != nil || int64(len(b)) != size {
		return false
	}
	file.Digest = task.Digest(b)
	file.pieces = b[len(file.Digest):]
	return true
}

// save ignores errors, which only cause the input to be read again.
func (m digestMemo) save(file hashed) {
	dir := filepath.Dir(string(m))
	if m != "" && os.MkdirAll(dir, 0o700) == nil {
		userdir.Prune(dir, "*", maxMemos, time.Hour)
		_ = fsutil.WriteFileAtomic(string(m), slices.Concat(file.Digest[:], file.pieces), 0o600)
	}
}

package members

import (
	"encoding/json"
	"path/filepath"
	"sync"
	"time"

	"github.com/sheafgrid/sheaf/internal/fsutil"
)

// BackupFile is where in its data folder a node keeps when the last backup was made.
const BackupFile = "last-backup.json"

// backupNote says that a backup was written and checked.
type backupNote struct {
	Index uint64    `json:"index"` // the last log entry in it
	Wall  time.Time `json:"wall"`  // when it was whole, by the clock of the node that was told
}

// after goes by the log first, so that a note from a clock in the future does not stay the last one.
func (n backupNote) after(other backupNote) bool {
	return n.Index > other.Index || n.Index == other.Index && n.Wall.After(other.Wall)
}

// lastBackup is the newest note that a node has heard of. One node is told; the others get it with its vitals. It is not
// in the log: nothing is decided by it, and a restored cluster must begin without it.
type lastBackup struct {
	dir string // "": it is not kept

	mu   sync.Mutex
	last backupNote
}

// load takes a file that cannot be read for none: the others tell again.
func (b *lastBackup) load() {
	if b.dir == "" {
		return
	}
	var kept backupNote
	if text, err := readBounded(filepath.Join(b.dir, BackupFile), 1<<10); err == nil && json.Unmarshal(text, &kept) == nil {
		b.last = kept
	}
}

func (b *lastBackup) latest() backupNote {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.last
}

func (b *lastBackup) note(n backupNote) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !n.after(b.last) {
		return nil
	}
	b.last = n
	text, err := json.Marshal(n)
	if err != nil || b.dir == "" {
		return err
	}
	return fsutil.WriteFileAtomic(filepath.Join(b.dir, BackupFile), append(text, '\n'), 0o600)
}

// NoteBackup notes that a backup up to an entry of the log has just been written and checked.
func (m *Members) NoteBackup(index uint64) error {
	return m.backup.note(backupNote{Index: index, Wall: m.cfg.Wall().UTC()})
}

// LastBackup is when the newest backup was made, and how long ago; the time is zero if this node has heard of none.
func (m *Members) LastBackup() (at time.Time, age time.Duration) {
	if at = m.backup.latest().Wall; at.IsZero() {
		return at, 0
	}
	return at, max(0, m.cfg.Wall().Sub(at))
}

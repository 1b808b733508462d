package members

import (
	"os"
	"path/filepath"
	"testing"
	"time"
)

func TestLastBackupOutlivesTheProcess(t *testing.T) {
	dir, day := t.TempDir(), func(n int) time.Time { return time.Date(2026, 3, n, 0, 0, 0, 0, time.UTC) }
	if err := os.WriteFile(filepath.Join(dir, BackupFile), []byte(`{"index":99,"wall":"damaged"}`), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, k := range []struct {
		name       string
		told, want backupNote
	}{
		{"after a damaged file", backupNote{5, day(2)}, backupNote{5, day(2)}},
		{"an older one", backupNote{4, day(1)}, backupNote{5, day(2)}},
		{"of a cluster that was idle", backupNote{5, day(3)}, backupNote{5, day(3)}},
		{"by a clock in the future", backupNote{6, day(30)}, backupNote{6, day(30)}},
		{"and the next by a right one", backupNote{7, day(5)}, backupNote{7, day(5)}},
	} {
		running, next := lastBackup{dir: dir}, lastBackup{dir: dir}
		running.load()
		err := running.note(k.told)
		next.load()
		if got := next.latest(); err != nil || got.Index != k.want.Index || !got.Wall.Equal(k.want.Wall) {
			t.Errorf("%s: %v (%v), want %v", k.name, got, err, k.want)
		}
	}
}

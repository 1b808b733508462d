package disk

import (
	"bytes"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/sheafgrid/sheaf/lab/storagetest"
	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/task"
)

// A small output that is kept for a report stays when another task's, which has
// the same bytes, is sealed: else the report's chunk could not be.
func TestKeptOutputOutlivesAnothersGroup(t *testing.T) {
	d, err := Open(t.Context(), Config{Dir: t.TempDir(), Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	o := d.Outputs
	b := storage.SmallOf([]byte("the same for both"))
	b.Group = 5
	if err := o.PutBatch(t.Context(), []storage.Small{b}); err != nil {
		t.Fatal(err)
	}
	for range 2 { // it may be asked for again
		if missing, err := o.Keep(t.Context(), []task.Digest{b.Digest}); len(missing) > 0 || err != nil {
			t.Errorf("missing %v, error %v", missing, err)
		}
	}
	if err := o.small.DropGroup(t.Context(), 5); err != nil {
		t.Fatal(err)
	}
	if got, err := o.small.Get(t.Context(), b.Digest, 100); string(got) != string(b.Bytes) {
		t.Errorf("got %q (%v)", got, err)
	}
	if missing, err := o.Keep(t.Context(), []task.Digest{{1}}); len(missing) != 1 || err != nil {
		t.Errorf("a blob that nobody has: missing %v, error %v", missing, err)
	}
}

// What the log of an older version holds was acknowledged: a quota does not keep it
// out, since the node would end, and end again whenever it starts.
func TestLoggedOutputsNeedNoQuota(t *testing.T) {
	d, err := Open(t.Context(), Config{Dir: t.TempDir(), Quota: 64 << 10, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	for i := byte(1); i <= 4; i++ {
		b := storage.SmallOf(bytes.Repeat([]byte{i}, 30<<10))
		b.Group = 5
		if err := d.Outputs.PutLogged(t.Context(), []storage.Small{b}); err != nil {
			t.Fatalf("output %d: %v", i, err)
		}
	}
}

// A power cut may leave the header of an output on the disk and not its bytes. Then the
// log has the only copy here, and it is stored anew before the log is dropped.
func TestLoggedOutputReplacesTornOne(t *testing.T) {
	dir := t.TempDir()
	open := func() *Disk {
		d, err := Open(t.Context(), Config{Dir: dir, Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		return d
	}
	d := open()
	b := storage.SmallOf([]byte("an output that was in the log"))
	b.Group = 5
	if err := d.Outputs.PutLogged(t.Context(), []storage.Small{b}); err != nil {
		t.Fatal(err)
	}
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
	files, err := filepath.Glob(filepath.Join(dir, Segments, "*.segment"))
	if err != nil || len(files) != 1 {
		t.Fatalf("%v (%v)", files, err)
	}
	all, err := os.ReadFile(files[0])
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(files[0], bytes.Replace(all, b.Bytes, make([]byte, len(b.Bytes)), 1), 0o600); err != nil {
		t.Fatal(err)
	}
	d = open()
	defer d.Close()
	if err := d.Outputs.PutLogged(t.Context(), []storage.Small{b}); err != nil {
		t.Fatal(err)
	}
	if got, err := d.Outputs.small.Get(t.Context(), b.Digest, 100); string(got) != string(b.Bytes) {
		t.Errorf("got %q (%v)", got, err)
	}
}

func TestOutputsCountAgainstTheSpareRoom(t *testing.T) {
	const quota, size = 1 << 20, 300 << 10
	d, err := Open(t.Context(), Config{Dir: t.TempDir(), Quota: quota, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	if err := d.Outputs.PutBatch(t.Context(), []storage.Small{storage.SmallOf(storagetest.Random(size, 1))}); err != nil {
		t.Fatal(err)
	}
	if spare, err := d.Spare(); err != nil || spare > quota-size {
		t.Errorf("%d bytes are spare, want at most %d; error: %v", spare, quota-size, err)
	}
}

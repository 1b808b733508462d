package disk_test

import (
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/sheafgrid/sheaf/coordinator/disk"
	"github.com/sheafgrid/sheaf/lab/storagetest"
	"github.com/sheafgrid/sheaf/storage"
)

func TestLargeOutputsShareVolumes(t *testing.T) {
	dir := t.TempDir()
	d, err := disk.Open(t.Context(), disk.Config{Dir: dir, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	if err := d.Outputs.EnableVolumes(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := d.Outputs.PutBatch(t.Context(), []storage.Small{storage.SmallOf(storagetest.Random(100_000, 1))}); err != nil {
		t.Fatal(err)
	}
	format, _ := os.ReadFile(filepath.Join(dir, "outputs", "format"))
	files, _ := filepath.Glob(filepath.Join(dir, "outputs", "volumes", "*.volume"))
	if string(format) != "sheaf blobs 2\n" || len(files) != 1 {
		t.Errorf("the format is %q, and the volumes are %q; want format 2 and one volume", format, files)
	}
}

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

// An operator can go back to a released program as long as the cluster has that program's version.
func TestVolumesWaitForTheClusterVersion(t *testing.T) {
	for version, want := range map[uint16]struct{ format, files string }{
		1: {"sheaf blobs 1\n", "*/*.blob"},
		2: {"sheaf blobs 1\n", "*/*.blob"},
		3: {"sheaf blobs 2\n", "volumes/*.volume"},
	} {
		dir := t.TempDir()
		d, err := disk.Open(t.Context(), disk.Config{Dir: dir, Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		defer d.Close()
		if _, err := d.Outputs.EnableVolumes(t.Context(), version); err != nil {
			t.Fatal(err)
		}
		if err := d.Outputs.PutBatch(t.Context(), []storage.Small{storage.SmallOf(storagetest.Random(100_000, 1))}); err != nil {
			t.Fatal(err)
		}
		format, _ := os.ReadFile(filepath.Join(dir, "outputs", "format"))
		files, _ := filepath.Glob(filepath.Join(dir, "outputs", want.files))
		if string(format) != want.format || len(files) != 1 {
			t.Errorf("version %d: the format is %q and %s matches %q; want %q and one file", version, format, want.files, files, want.format)
		}
	}
}

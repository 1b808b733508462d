package bench

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/storage/dir"
	"github.com/sheafgrid/sheaf/task"
)

func TestBlobInAFileAndAVolumeCountsOnce(t *testing.T) {
	ctx, content := t.Context(), []byte("output")
	digest := task.Sum(content)
	storeWithBlob := func(inVolume bool) string {
		path := t.TempDir()
		store, err := dir.Open(ctx, dir.Config{Path: path})
		if err != nil {
			t.Fatal(err)
		}
		if inVolume {
			err = store.EnableVolumes(ctx)
		}
		err = errors.Join(err, store.PutBatch(ctx, []storage.Small{{Digest: digest, Bytes: content}}), store.Close())
		if errors.Is(err, errors.ErrUnsupported) {
			t.Skip("needs TMPDIR on a file system that can punch holes, such as ext4")
		}
		if err != nil {
			t.Fatal(err)
		}
		return path
	}
	both, shard := storeWithBlob(true), digest.String()[:2]
	if err := os.CopyFS(filepath.Join(both, shard), os.DirFS(filepath.Join(storeWithBlob(false), shard))); err != nil {
		t.Fatal(err)
	}
	if count, err := countBlobs(ctx, both); count != 1 || err != nil {
		t.Errorf("counted %d blobs, %v; want 1", count, err)
	}
}

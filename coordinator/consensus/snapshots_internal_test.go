package consensus

import (
	"testing"

	"github.com/hashicorp/raft"
)

// listingDisk calls afterList once, when the folder of snapshots has been listed.
type listingDisk struct {
	disk
	afterList func()
}

func (d *listingDisk) list(name string) ([]string, error) {
	names, err := d.disk.list(name)
	if hook := d.afterList; name == "." && hook != nil {
		d.afterList = nil
		hook()
	}
	return names, err
}

// The leader's snapshot can get its name while this node's own snapshot is removing older ones.
func TestSnapshotThatFinishesDuringReapingIsKept(t *testing.T) {
	d := &listingDisk{disk: osDisk{t.TempDir()}}
	store, err := openSnapshots(d, "snapshots")
	if err != nil {
		t.Fatal(err)
	}
	create := func(index uint64) *snapshotSink {
		sink, err := store.Create(raft.SnapshotVersionMax, index, 1, raft.Configuration{}, 1, nil)
		if err != nil {
			t.Fatal(err)
		}
		return sink.(*snapshotSink)
	}
	own, installed := create(100), create(200)
	d.afterList = func() {
		if err := installed.finish(); err != nil {
			t.Error(err)
		}
	}
	if err := own.Close(); err != nil {
		t.Fatal(err)
	}
	kept, err := store.List()
	if err != nil || len(kept) == 0 || kept[0].ID != installed.ID() {
		t.Fatalf("kept %d snapshots (error %v), want %s to be the newest", len(kept), err, installed.ID())
	}
}

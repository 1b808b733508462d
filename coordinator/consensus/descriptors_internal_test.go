package consensus

import (
	"errors"
	"log/slog"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft-wal/types"

	"github.com/sheafgrid/sheaf/internal/diskwatch"
)

func TestWaitingForADescriptorIsBoundedAndNoHangingDisk(t *testing.T) {
	for shortage, want := range map[time.Duration]error{time.Minute: nil, time.Hour: syscall.EMFILE} {
		synctest.Test(t, func(t *testing.T) {
			watch, fds := diskwatch.New(), &descriptors{log: slog.New(slog.DiscardHandler)}
			fds.start(watch)
			defer fds.Close()
			go func() { _ = watch.Run(t.Context()) }()
			defer watch.Begin("the log", "/data").End()
			end := time.Now().Add(shortage)
			err := fds.retry(func() error {
				if time.Now().Before(end) {
					return syscall.EMFILE
				}
				return nil
			})
			if !errors.Is(err, want) || watch.Err() != nil {
				t.Errorf("after a shortage of %s: got %v, and the disk has %v; want %v and a healthy disk", shortage, err, watch.Err(), want)
			}
			if len(fds.spare) != spareDescriptors {
				t.Errorf("%d spare descriptors were taken back, want %d", len(fds.spare), spareDescriptors)
			}
		})
	}
}

// unopenedDir is a new file of raft-wal whose directory could not be opened for its sync.
type unopenedDir struct {
	types.WritableFile
	logDisk
	synced bool
}

func (*unopenedDir) Sync() error            { return syscall.EMFILE }
func (d *unopenedDir) syncDir(string) error { d.synced = true; return nil }

func TestNameOfANewLogFileIsSyncedAfterAShortage(t *testing.T) {
	d := &unopenedDir{}
	f := &newLogFile{d, retryingLog{d, &descriptors{}}, "/data"}
	if err := f.Sync(); err != nil || !d.synced {
		t.Errorf("got %v, directory synced: %t; want it synced", err, d.synced)
	}
}

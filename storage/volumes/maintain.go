package volumes

import (
	"context"
	"errors"
	"fmt"
	"io/fs"

	"github.com/sheafgrid/sheaf/storage/folder"
)

// Maintain writes the slots of new records. It also makes the deletions in one volume durable and frees their space,
// while Puts go on, and reports whether other volumes are waiting for the same.
func (s *Set) Maintain(ctx context.Context) (more bool, err error) {
	s.maintaining.Lock()
	defer s.maintaining.Unlock()

	// Holding the turn for a moment makes sure that no commit is still writing the deleted records.
	select {
	case s.turn <- struct{}{}:
	case <-ctx.Done():
		return true, ctx.Err()
	}
	s.flushSlots()
	c, ok := s.index.takeChore()
	if c.empty {
		s.endVolume(c.volume)
	}
	<-s.turn

	err = s.use.MayWrite()
	switch {
	case err != nil || !ok:
		return false, err
	case c.empty:
		err = s.disk.Remove(volumeName(c.volume))
	default:
		err = s.punchOut(c)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		s.index.discard(c.volume, c.deleted...)
		s.turn <- struct{}{}
		s.endVolume(c.volume)
		<-s.turn
		return true, fmt.Errorf("free space in %s: %w", volumeName(c.volume), s.use.Wrote(err))
	}
	return s.index.chores() > 0, nil
}

func (s *Set) punchOut(c chore) (err error) {
	f, err := s.openVolume(c.volume, true)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	if err := writeSlots(f, stateDeleted, c.deleted); err != nil {
		return err
	}
	if err := f.Sync(); err != nil {
		return err
	}
	for _, l := range c.deleted {
		if err := erase(f, l); err != nil {
			return err
		}
	}
	if err := f.Sync(); err != nil {
		return err
	}
	return writeSlots(f, stateErased, c.deleted)
}

// erase punches a record out. If the directory was moved to a file system without holes, erase writes zeros instead,
// and the space comes free with the volume's last record.
func erase(f folder.File, l location) error {
	err := f.PunchHole(int64(l.offset), l.span())
	if errors.Is(err, errors.ErrUnsupported) {
		_, err = f.WriteAt(make([]byte, slotSize+l.length), int64(l.offset))
	}
	return err
}

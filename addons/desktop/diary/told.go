package diary

import (
	"maps"
	"time"
)

const maxTold = 1000 // how many notices are remembered at a time

// Told reports whether the owner knows of something, so that a notice would repeat it. While too much is remembered,
// everything counts as told.
func (d *Diary) Told(now time.Time, what string) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	maps.DeleteFunc(d.book.Told, func(_ string, until time.Time) bool { return !now.Before(until) })
	_, told := d.book.Told[what]
	return told || len(d.book.Told) >= maxTold
}

// Tell notes that the owner knows of something, until a time or up to an hour before: for less, the file is not written
// again.
func (d *Diary) Tell(what string, until time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.book.Told == nil {
		d.book.Told = map[string]time.Time{}
	}
	if before, told := d.book.Told[what]; told && until.Sub(before) >= time.Hour || !told && len(d.book.Told) < maxTold {
		d.book.Told[what], d.changed = until, true
	}
}

package state

import (
	"encoding/binary"
	"slices"
	"time"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// Month counts calendar months in UTC, from January 1970.
type Month uint32

func monthOf(t task.Millis) Month {
	year, month, _ := time.UnixMilli(int64(max(t, 0))).UTC().Date()
	return Month((year-1970)*12 + int(month-time.January))
}

// String returns the month as YYYY-MM.
func (m Month) String() string {
	return time.Date(1970, time.January+time.Month(m), 1, 0, 0, 0, 0, time.UTC).Format("2006-01")
}

// Gift is what an account or a lender gave to one project in one month.
type Gift struct {
	Month   Month          `msgpack:"m,omitempty"`
	Project task.ProjectID `msgpack:"p,omitempty"`
	Given   protocol.Given `msgpack:"g,omitempty"`
}

// Gifts is the history of an account or a lender. Its slices are replaced but never modified, so a copy can be read
// outside a view.
type Gifts struct {
	Latest Gift   `msgpack:"l,omitempty"` // updated in place, since a release pays many results of one project
	Recent []Gift `msgpack:"r,omitempty"` // the other projects of Latest's month
	Past   []byte `msgpack:"p,omitempty"` // earlier months, as four varints for each gift
}

func (g *Gifts) add(month Month, project task.ProjectID, given protocol.Given) {
	if g.Latest.Month != month || g.Latest.Project != project {
		g.switchTo(month, project)
	}
	g.Latest.Given = g.Latest.Given.Plus(given)
}

// switchTo makes Latest the gift of the given month and project.
func (g *Gifts) switchTo(month Month, project task.ProjectID) {
	next := Gift{Month: month, Project: project}
	var recent []Gift
	var packed []byte
	for _, gift := range g.unpacked() {
		switch {
		case gift.Month != month:
			for _, n := range [...]uint64{uint64(gift.Month), uint64(gift.Project), gift.Given.Results, gift.Given.Credit} {
				packed = binary.AppendUvarint(packed, n)
			}
		case gift.Project == project:
			next = gift
		default:
			recent = append(recent, gift)
		}
	}
	g.Latest, g.Recent = next, recent
	if packed != nil {
		g.Past = slices.Concat(g.Past, packed)
	}
}

func (g *Gifts) unpacked() []Gift {
	if g.Latest.Project == 0 {
		return nil
	}
	return append(slices.Clip(g.Recent), g.Latest)
}

// All returns the gifts, oldest month first.
func (g *Gifts) All() []Gift {
	all, _ := g.decode() // Restore rejects a history that cannot be decoded
	return all
}

func (g *Gifts) decode() (all []Gift, ok bool) {
	for rest := g.Past; len(rest) > 0; {
		var fields [4]uint64
		for i := range fields {
			value, size := binary.Uvarint(rest)
			if size <= 0 {
				return nil, false
			}
			fields[i], rest = value, rest[size:]
		}
		all = append(all, Gift{Month(fields[0]), task.ProjectID(fields[1]), protocol.Given{Results: fields[2], Credit: fields[3]}})
	}
	return append(all, g.unpacked()...), true
}

// Total returns the sum of all gifts.
func (g *Gifts) Total() (total protocol.Given) {
	for _, gift := range g.All() {
		total = total.Plus(gift.Given)
	}
	return total
}

// fits reports whether the history can be decoded, and names only projects that exist.
func (g *Gifts) fits(r *Registry) bool {
	all, ok := g.decode()
	return ok && !slices.ContainsFunc(all, func(gift Gift) bool { return !r.projects.Names(gift.Project) })
}

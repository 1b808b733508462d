package cli

import (
	"fmt"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/charter"
)

// SpotChecked replaces CheckText for a job that is publisher.OnlyFiltered.
const SpotChecked = "computed once and spot-checked"

// CheckText describes how each task's result is checked.
func CheckText(replicate uint8, bound uint32, proof, sites bool) string {
	by := "different accounts"
	if sites {
		by += " or different machines of a trusted site"
	}
	switch {
	case proof:
		return "computed once, with its proof verified by two accounts"
	case bound > 0:
		return SpotChecked + ", aiming for at most " + task.BoundText(bound) + " wrong"
	case replicate < 2:
		return "computed once, by one account"
	case replicate == 2:
		return "computed 2 times, by " + by + "; both results must match"
	}
	return fmt.Sprintf("computed up to %d times, by %s; %d results must match", replicate, by, replicate/2+1)
}

// WhereText describes the regions that a job requires or prefers.
func WhereText(r *task.Regions) (all []string) {
	if r != nil && len(r.Require) > 0 {
		all = append(all, "only in "+RegionsText(r.Require))
	}
	if r != nil && len(r.Prefer) > 0 {
		all = append(all, "in "+RegionsText(r.Prefer)+" first, as long as machines are available there")
	}
	return all
}

// RegionsText lists regions, separated by commas.
func RegionsText(all []task.Region) string {
	var names []string
	for _, r := range all {
		names = append(names, string(r))
	}
	return strings.Join(names, ", ")
}

// DeletionText says when a forgotten job's files leave the disks.
const DeletionText = "The coordinators are deleting the files now. This takes a day for files uploaded in the last 24 hours, and two days for files in a bucket, unless an admin runs 'sheaf operator storage --reclaim'."

// SizeText returns a size in parentheses, or "" for zero.
func SizeText(bytes uint64) string {
	if bytes == 0 {
		return ""
	}
	return " (" + quantity.BytesText(bytes) + ")"
}

// NeededText says when a job will be forgotten whose retention period is over.
func NeededText(j protocol.JobView) string {
	switch by := j.Retention.NeededBy; {
	case by.IsZero():
		return "in a moment"
	case by == j.Job:
		return "once the volunteers have checked its results for errata"
	default:
		return fmt.Sprintf("once job %s no longer needs the results", by)
	}
}

// KeptCell describes a job's retention briefly, for a table.
func KeptCell(j protocol.JobView) string {
	switch r := j.Retention; {
	case r == nil:
		return "indefinitely"
	case r.Forgotten != 0:
		return "forgotten"
	case r.Until != 0:
		return "until " + time.UnixMilli(int64(r.Until)).UTC().Format(time.DateOnly)
	default:
		return "for " + KeepText(r.Keep)
	}
}

// KeepText formats a retention period.
func KeepText(keep task.Millis) string {
	const year = 365 * charter.Day
	if keep >= year && keep%year == 0 {
		return terminal.Plural(int64(keep/year), "year")
	}
	return terminal.MillisText(uint64(keep))
}

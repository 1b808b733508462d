package client

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

const (
	briefLasts    = 10 * time.Minute // then the agent asks again, since a project's description and picture can change
	ownerPatience = 20 * time.Second // bounds a request that the owner is waiting for
)

// brief describes the job of a held attempt. It is not in the journal: after a restart, the first reply repeats it.
type brief struct {
	protocol.JobBrief
	expires time.Time
}

// briefs returns the unexpired descriptions of the jobs in the queue.
func (r *run) briefs(now time.Time) map[task.JobID]brief {
	known := map[task.JobID]brief{}
	for _, h := range r.queue {
		if now.Before(h.brief.expires) {
			known[h.brief.Job] = h.brief
		}
	}
	return known
}

// knownJobs returns the jobs that the coordinator need not describe again.
func (r *run) knownJobs(now time.Time) []task.JobID {
	jobs := slices.Collect(maps.Keys(r.briefs(now)))
	return jobs[:min(len(jobs), protocol.MaxKnownJobs)]
}

// takeBriefing records the volunteer's totals, and describes the jobs of queued and newly accepted attempts.
func (r *run) takeBriefing(now time.Time, b *protocol.Briefing, accepted []*held) {
	if b == nil {
		r.totals = nil
		return
	}
	if b.Profile != nil {
		r.profile = b.Profile.Sanitized()
		r.profile.News = r.profile.News[:min(len(r.profile.News), 1)]
	}
	r.totals = &b.Totals
	r.totals.Name = displayable(r.totals.Name, protocol.MaxNameLength)
	if team := r.totals.Team; team != nil {
		team.Team, team.Name = displayable(team.Team, protocol.MaxNameLength), displayable(team.Name, protocol.MaxNameLength)
	}
	known := r.briefs(now)
	for _, job := range b.Jobs[:min(len(b.Jobs), protocol.MaxBriefs)] {
		job.Name, job.Description = displayable(job.Name, task.MaxNameBytes), displayable(job.Description, protocol.MaxDescription)
		job.Title, job.People = displayable(job.Title, protocol.MaxTitleLength), displayable(job.People, protocol.MaxPeopleLength)
		known[job.Job] = brief{job, now.Add(briefLasts)}
	}
	for _, h := range slices.Concat(r.queue, accepted) {
		if job, ok := known[h.attempt.Task.Job]; ok {
			h.brief = job
		}
	}
}

// displayable shortens a coordinator's text to limit characters, and drops those that could control a terminal.
func displayable(text string, limit int) string {
	return strings.Map(func(r rune) rune {
		if limit == 0 || !protocol.IsNameRune(r) {
			return -1
		}
		limit--
		return r
	}, text)
}

// Appear puts the account on the cluster's public list of volunteers, with an optional team. An empty name removes it
// from the list. Status.Totals shows the change shortly afterwards. Appear may be called from any goroutine until Close.
func (a *Agent) Appear(ctx context.Context, name, team string) error {
	name, team = strings.TrimSpace(name), strings.TrimSpace(team)
	switch {
	case a.accountKey == nil:
		return errors.New("this machine joined by invitation; set the name and team on the computer that has the account's key")
	case name == "" && team != "":
		return errors.New("only listed volunteers can join a team; choose a name too")
	case !a.Status().Enrolled:
		return errors.New("this machine has not reached its cluster yet; try again in a moment")
	}
	ctx, cancel := context.WithTimeout(ctx, ownerPatience)
	defer cancel()
	_, err := a.remote.NewSession(a.accountKey).Call(ctx, protocol.PurposeAppear, protocol.Appear{Name: name, Team: team})
	if errors.Is(err, context.DeadlineExceeded) {
		return errors.New("the cluster did not answer in time; try again later")
	}
	if err == nil {
		a.callSoon()
	}
	return err
}

// callSoon brings the next exchange forward. It may be called from any goroutine.
func (a *Agent) callSoon() {
	a.callWanted.Store(true)
	a.nudge()
}

// hastenCall makes an exchange due after a change that led to callSoon. The reply to a request that is already on its way may
// predate the change, so it waits for that reply first.
func (r *run) hastenCall(now time.Time) {
	if r.contact.Busy || !r.callWanted.Load() {
		return
	}
	r.callWanted.Store(false)
	r.contact.NotAfter, r.contact.RestUntil = now, time.Time{}
}

// Picture downloads a PNG or JPEG file from the cluster, such as its logo. It may be called from any goroutine until Close.
func (a *Agent) Picture(ctx context.Context, path string) (data []byte, contentType string, err error) {
	ctx, cancel := context.WithTimeout(ctx, ownerPatience)
	defer cancel()
	data, err = a.remote.Read(ctx, path, protocol.MaxPictureBytes)
	if err != nil {
		return nil, "", err
	}
	contentType = protocol.PictureType(data)
	if contentType == "" || len(data) > protocol.MaxPictureBytes {
		return nil, "", fmt.Errorf("%s is not a PNG or JPEG file of at most %d KiB", path, protocol.MaxPictureBytes>>10)
	}
	return data, contentType, nil
}

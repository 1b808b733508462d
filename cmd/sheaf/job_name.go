package main

import (
	"crypto/ed25519"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// jobName is a job on a command line: its id, or the name in its job file.
type jobName string

const maxNamesakes = 10 // that are listed

// readerOf finds the cluster, and a job in it.
func (f *serverFlags) readerOf(a *app, name jobName) (*session, task.JobID, error) {
	s, err := f.reader(a)
	if err != nil {
		return nil, task.JobID{}, err
	}
	id, err := s.resolve(a, name)
	return s, id, err
}

// resolve finds the job that is meant: the newest of one's own with the name, or else the newest of the only account
// that uses it.
func (s *session) resolve(a *app, name jobName) (task.JobID, error) {
	jobs, err := s.named(a, name)
	if err != nil {
		return task.JobID{}, err
	}
	if slices.ContainsFunc(jobs, func(j protocol.JobView) bool { return j.Publisher != jobs[0].Publisher }) {
		return task.JobID{}, name.ambiguous("jobs of several accounts", jobs)
	}
	return s.taken(a, name, jobs), nil
}

// resolveRunning is resolve for what cannot be undone: it does not choose among jobs that run.
func (s *session) resolveRunning(a *app, name jobName) (task.JobID, error) {
	jobs, err := s.named(a, name)
	if err != nil {
		return task.JobID{}, err
	}
	if jobs[0].Name == string(name) && !s.published(jobs[0]) {
		return task.JobID{}, name.ambiguous("only jobs of other accounts", jobs)
	}
	switch running := slices.DeleteFunc(slices.Clone(jobs), func(j protocol.JobView) bool { return j.State != "running" }); {
	case len(running) > 1:
		return task.JobID{}, name.ambiguous("several running jobs", running)
	case len(running) == 1:
		jobs = running
	}
	return s.taken(a, name, jobs), nil
}

// named are the jobs that may be meant, at least one, the newest first. One's own hide those of others, and nobody
// else's name can pass for an id.
func (s *session) named(a *app, name jobName) ([]protocol.JobView, error) {
	id, notID := task.ParseJobID(string(name))
	missing := terminal.Usagef("no job is named %q, and it is no id (want 16 of the characters a-z, 2-7); %s", name, s.seeJobs())
	if notID == nil {
		j, err := s.job(a.Context, id)
		if !protocol.HasCode(err, protocol.CodeNotFound) {
			return []protocol.JobView{j}, err
		}
		missing = err
	}
	jobs, err := get[[]protocol.JobView](a.Context, s, protocol.PathJobs+"?name="+url.QueryEscape(string(name)))
	if err != nil {
		return nil, err
	}
	jobs = slices.DeleteFunc(jobs, func(j protocol.JobView) bool { return j.Name != string(name) }) // older coordinators list all
	if notID == nil || slices.ContainsFunc(jobs, s.published) {
		jobs = slices.DeleteFunc(jobs, func(j protocol.JobView) bool { return !s.published(j) })
	}
	if len(jobs) == 0 || name == "" {
		return nil, missing
	}
	return jobs, nil
}

// published reports whether a job is the reader's own.
func (s *session) published(j protocol.JobView) bool {
	return s.Key != nil && j.Publisher == task.Key(s.Key.Public().(ed25519.PublicKey))
}

// taken says that a name stands for the first of some jobs.
func (s *session) taken(a *app, name jobName, jobs []protocol.JobView) task.JobID {
	j, more := jobs[0], ""
	if !s.published(j) {
		more = " by another account"
	}
	if len(jobs) > 1 {
		more += fmt.Sprintf(", the newest of %d with this name", len(jobs))
	}
	if j.Name == string(name) {
		fmt.Fprintf(a.Stderr, "%q is job %s, submitted %s UTC%s.\n", name, j.Job, dateText(j.Submitted), more)
	}
	return j.Job
}

func (name jobName) ambiguous(what string, jobs []protocol.JobView) error {
	var list strings.Builder
	for _, j := range jobs[:min(len(jobs), maxNamesakes)] {
		fmt.Fprintf(&list, "\n  %s  %-9s  %s UTC  project %s", j.Job, j.State, dateText(j.Submitted), j.Project)
	}
	if len(jobs) > maxNamesakes {
		fmt.Fprintf(&list, "\n  and %d older ones", len(jobs)-maxNamesakes)
	}
	return terminal.Usagef("%s are named %q; give the id of the one that you mean:%s", what, name, &list)
}

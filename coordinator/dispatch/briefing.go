package dispatch

import (
	"cmp"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// briefing returns the host's totals, and describes the cluster and the jobs of the host's held and new attempts.
func (c *contact) briefing(s *state.State, assigned []task.AttemptID) *protocol.Briefing {
	b := &protocol.Briefing{Totals: s.Totals(c.host.ID)}
	if profile := &s.Cluster().Profile; profile.Changed != c.exchange.KnownProfile {
		b.Profile = new(profile.Public())
		b.Profile.News = profile.News[:min(len(profile.News), 1)]
	}
	known := map[task.JobID]bool{}
	for _, job := range c.exchange.KnownJobs {
		known[job] = true
	}
	for _, attempts := range [][]task.AttemptID{c.exchange.Held, assigned} {
		for _, id := range attempts {
			a, ok := s.Attempt(id)
			if !ok || a.Host != c.host.ID { // otherwise a host could probe for the attempts of others (T3)
				continue
			}
			n := s.Stage(a.Stage).Job
			j, _ := s.Job(n)
			if known[j.ID] || len(b.Jobs) == protocol.MaxBriefs {
				continue
			}
			known[j.ID] = true
			p := s.Project(j.Project)
			brief := protocol.JobBrief{Job: j.ID, Name: jobName(s, n), Description: p.Description, Picture: p.Picture.Sum()}
			if p.Profile != nil {
				brief.Title, brief.People = p.Profile.Title, p.Profile.People
			}
			b.Jobs = append(b.Jobs, brief)
		}
	}
	return b
}

// jobName returns the name under which the website lists a job, which for a round is the name of its chain. An
// examination keeps its generic name: naming the examined job would reveal that its results differ (T3).
func jobName(s *state.State, n task.JobNumber) string {
	_, spec := s.Job(n)
	place := s.Chains.PlaceOf(n)
	if s.Work.Hidden(n) {
		return protocol.WithheldName
	}
	if place == nil {
		return spec.Name
	}
	chain, _ := s.Chains.ByID(place.Chain)
	return cmp.Or(s.Chains.At(chain).Name, spec.Name, place.Step)
}

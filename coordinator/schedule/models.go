package schedule

import (
	"slices"

	"github.com/sheafgrid/sheaf/task"
)

// Cards, and hosts that already hold a job's model, get a head start of a few seconds. It does not depend on what other
// hosts say, so boasting keeps nobody from a task.

const headStart = patience / 2

// standsBack reports whether the host must still leave a job with tensors to others.
func (c *contact) standsBack(j *job) bool {
	if j.since == 0 {
		j.since = c.host.Now
	}
	turn := j.since
	if !j.Model.OnCard(c.host.Hardware) {
		turn += 2 * headStart
	}
	if c.overlay.weights[c.host.ID] != j.Weights {
		turn += headStart
	}
	return c.host.Now < turn
}

// models adds tasks of the model that the host holds, and then any for its card. A job that nobody computes, or that is
// behind with its share, is worth changing models for.
func (c *contact) models(picks []Pick, n int) []Pick {
	onCard := func(j *job) bool { return j.Model.OnCard(c.host.Hardware) }
	if held, ok := c.overlay.weights[c.host.ID]; ok {
		picks = c.only(picks, n, func(j *job) bool {
			return (c.host.CardMemory == 0 || onCard(j)) && (j.Weights == held || j.out == 0 || c.overlay.shares.lags(j))
		})
	}
	if c.host.CardMemory > 0 {
		picks = c.only(picks, n, onCard)
	}
	return picks
}

// CardTakes returns how long a task of a project's job would take on the host's card, or 0 if it may not run there.
func (h *Host) CardTakes(f JobFacts, project string) task.Millis {
	c := contact{host: *h}
	allowed := (h.AllowAll || slices.Contains(h.Allow, project)) && f.Regions.Admit(h.Region)
	if !allowed || !f.Model.OnCard(h.Hardware) || c.unable(&job{JobFacts: f}) != task.ReasonNone {
		return 0
	}
	return f.Model.Takes(h.Hardware)
}

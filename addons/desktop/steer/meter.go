package steer

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/sheafgrid/sheaf/addons/desktop/diary"
	"github.com/sheafgrid/sheaf/addons/desktop/machine"
	"github.com/sheafgrid/sheaf/client"
	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/task"
)

// How often tasks are measured for the diary, and how often that is saved.
const (
	meterEvery = 10 * time.Second
	saveEvery  = time.Minute
)

// keepDiary records the CPU time and electricity that tasks use, until ctx is done. Event records everything else.
func (c *Client) keepDiary(ctx context.Context) {
	power := machine.OpenEnergy()
	last, saved := map[*client.Agent]time.Duration{}, time.Now()
	meter := func(now time.Time) {
		took, others := time.Duration(0), map[string]time.Duration{}
		maps.DeleteFunc(last, func(a *client.Agent, _ time.Duration) bool { return !c.holds(a) })
		for _, m := range c.everyone() {
			if m.agent == nil {
				continue
			}
			s := m.agent.Status()
			total := s.Counts.CPU
			for _, t := range s.Tasks {
				total += t.CPU
			}
			if more := total - last[m.agent]; more > 0 {
				took += more
				if !m.id.IsZero() {
					others[m.id.String()] = more
				}
			}
			last[m.agent] = total
		}
		if took > 0 {
			joules, measured := power.Of(took)
			day := diary.Day{CPU: took, Joules: joules, Others: others}
			if !measured {
				day.Guessed = joules
			}
			if c.Intensity != nil {
				if grams, from := c.Intensity(now); from != "" {
					day.CO2e, day.Priced, day.Said = joules/3.6e6*float64(grams), joules, []string{from}
				}
			}
			c.Diary.Spent(now, day)
		}
	}
	save := func() {
		c.keepOwed()
		if err := c.Diary.Save(); err != nil {
			c.Config.Logger.Warn("cannot save the history file", "error", err)
		}
	}
	_ = pace.Every(ctx, meterEvery, func() error {
		now := time.Now()
		meter(now)
		if now.Sub(saved) >= saveEvery {
			save()
			saved = now
		}
		return nil
	})
	meter(time.Now())
	save()
}

// holds reports whether an agent is still the latest of some cluster or partner.
func (c *Client) holds(a *client.Agent) bool {
	c.at.Lock()
	defer c.at.Unlock()
	return slices.ContainsFunc(c.all, func(k *cluster) bool { return k.agent == a }) ||
		slices.ContainsFunc(c.lending.all, func(p *partner) bool { return p.agent == a })
}

const lately = 7 // over how many days the clusters are compared

// had is the processor time that each cluster got lately. The zero id is the first one.
func (c *Client) had() map[task.ClusterID]time.Duration {
	had, first := map[task.ClusterID]time.Duration{}, time.Now().AddDate(0, 0, 1-lately).Format(time.DateOnly)
	for _, d := range c.Diary.Days() {
		if d.Day < first {
			continue
		}
		had[task.ClusterID{}] += d.CPU
		for text, took := range d.Others {
			if id, err := task.ParseClusterID(text); err == nil {
				had[id] += took
				had[task.ClusterID{}] -= took
			}
		}
	}
	return had
}

// keepOwed writes down what clusters are owed: their turns may be longer than a day on which the machine is on.
func (c *Client) keepOwed() {
	c.at.Lock()
	defer c.at.Unlock()
	all := slices.Clone(c.all)
	for _, p := range c.lending.all {
		all = append(all, &p.cluster)
	}
	if len(all) == 1 {
		return
	}
	owed := map[string]time.Duration{}
	for _, k := range all {
		owed[k.id.String()] = k.owed
		if k.runs() {
			owed[k.id.String()] = k.part.Owed()
		}
	}
	c.Diary.Owes(owed)
}

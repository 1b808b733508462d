package volunteers

import (
	"context"
	"time"

	"github.com/sheafgrid/sheaf/addons/desktop/settings"
	"github.com/sheafgrid/sheaf/client/plan"
)

// Kinds are the kinds of machines.
func Kinds() (names []string) {
	for i := range lives {
		names = append(names, lives[i].name)
	}
	return names
}

// Kind is that of the n'th machine.
func Kind(n int) string { return lifeOf(n).name }

// Live lets the n'th machine of a seed live for so many days. What becomes of it is the same each
// time, on every computer. Its owner wants tasks to run in so many of the cleanest hours of each
// day; 0: whenever. It ends early when ctx does.
func Live(ctx context.Context, seed uint64, n, days, cleanest int) *Tally {
	m := born(seed, n, days, cleanest)
	end := m.now.Add(time.Duration(days) * day)
	for steps := 0; m.now.Before(end) && (steps%1000 > 0 || ctx.Err() == nil); steps++ {
		m.step(end)
	}
	return m.tally
}

// born is a machine on its first day, a Monday.
func born(seed uint64, n, days, cleanest int) *machine {
	began := time.Date(2026, 1, 5, 0, 0, 0, 0, time.UTC)
	d := dice(seed*1_000_003 + uint64(n))
	m := &machine{
		life: lifeOf(n), now: began, cluster: newCluster(seed, began, days),
		tally: &Tally{Machines: 1},
		rules: plan.Rules{Memory: 1 << 30, Projects: plan.Projects{AllowAll: true}},
	}
	m.script = m.life.write(began, days, &d)
	m.dice = d
	m.speed = 50 + m.dice.below(150)
	here := plan.Machine{Cores: m.life.cores, Senses: plan.Senses{Known: plan.AllSenses}}
	if _, err := settings.Preset(&m.rules, settings.Presets[m.dice.below(len(settings.Presets))], &here); err != nil {
		panic(err) // it is one of plan's own
	}
	if m.dice.chance(20) {
		m.rules.When.Programs = []string{"game"}
	}
	if cleanest > 0 {
		m.rules.When.Power.Hours = cleanest
		withPower(m.script)
	}
	m.is, m.changes, m.feltAt = m.script.At(began), m.script.Next(began), began.Add(feelEvery)
	m.crash, m.cut = m.dice.rarely(began, crashes), m.dice.rarely(began, cuts)
	m.full, m.clock = m.dice.rarely(began, fullDisks), m.dice.rarely(began, newClocks)
	m.pause = m.dice.rarely(began, pauses)
	return m
}

package script

import (
	"context"
	"iter"
	"time"

	"github.com/sheafgrid/sheaf/client/plan"
)

// Player plays a script beside the real time, or faster.
type Player struct {
	script *Script
	began  time.Time
	from   time.Time     // where the script was then
	day    time.Duration // that a day takes
}

// Play begins at now with what the script says of that time, and goes on beside it. Where a day is
// to take another time, it begins on a Monday at 8:00: who watches wants to see something happen.
func (s *Script) Play(now time.Time, length time.Duration) *Player {
	if length <= 0 {
		return &Player{s, now, now, day}
	}
	return &Player{s, now, s.Began.Add(8 * time.Hour), length}
}

// at is what the script takes now for.
func (p *Player) at(now time.Time) time.Time {
	return p.from.Add(time.Duration(float64(now.Sub(p.began)) * (float64(day) / float64(p.day))))
}

// Changes are those that lie ahead of now, without an end: when each happens beside the real time,
// and what the file says of it, as in "Mon 9:00: plugged in, used". Some say nothing.
func (p *Player) Changes(now time.Time) iter.Seq2[time.Time, string] {
	return func(yield func(time.Time, string) bool) {
		for at := p.at(now); ; {
			at = p.script.Next(at)
			i, _ := p.script.at(at)
			says := p.script.Changes[i].Says
			if says != "" {
				says = at.Format("Mon 15:04: ") + says
			}
			if !yield(p.began.Add(time.Duration(float64(at.Sub(p.from))*(float64(p.day)/float64(day)))), says) {
				return
			}
		}
	}
}

// Feel is what the client feels of the machine (client.Config.Feel). It feels everything.
func (p *Player) Feel(now time.Time, c *plan.Conditions) plan.Senses {
	at := p.at(now)
	s := p.script.Feel(at, c)
	if !s.UsedAt.IsZero() {
		s.UsedAt = now.Add(-at.Sub(s.UsedAt)) // as long ago, so that what counts as use goes faster, too
	}
	if !s.Grid.Next.IsZero() {
		s.Grid.Next = now.Add(time.Duration(float64(s.Grid.Next.Sub(at)) * (float64(p.day) / float64(day))))
	}
	return s
}

// Intensity is what a kilowatt-hour costs, in grams of CO2e, and who says so; nobody: the script
// does not.
func (p *Player) Intensity(now time.Time) (grams int, from string) {
	if grams = p.script.At(p.at(now)).Grams; grams > 0 {
		from = "this machine's script"
	}
	return grams, from
}

// Run has nothing to do: nobody is asked.
func (p *Player) Run(context.Context) {}

// Known are the senses that tell something: all.
func (p *Player) Known(time.Time) plan.Sense { return plan.AllSenses }

// Awake reports whether the machine is on.
func (p *Player) Awake(now time.Time) bool { return p.script.At(p.at(now)).Power == On }

// Close does nothing: nobody was asked.
func (p *Player) Close() {}

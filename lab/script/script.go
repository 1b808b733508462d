// Package script is a machine that is not there: a short file says what happens to it in a week,
// and the client feels that in place of the real one, for tests and demonstrations.
//
// It is pure: it does no I/O, reads no clock and draws no random number.
package script

import (
	"cmp"
	"slices"
	"time"

	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/internal/carbon"
)

// Power is whether a machine is on.
type Power uint8

// The states of its power.
const (
	On Power = iota
	Asleep
	Off
)

// Network is what a machine is connected to.
type Network uint8

// The networks.
const (
	Online  Network = iota
	Metered         // it costs by volume
	Offline
)

// State is how a machine is at a moment.
type State struct {
	Power    Power
	Used     bool // somebody is there
	Battery  bool // it runs on battery
	Charge   int  // of the battery, in percent
	Load     int  // percent of all processors that other programs take
	Heat     int  // of the processors, in degrees Celsius
	Programs []string
	Network  Network
	Grams    int // of CO2e that a kilowatt-hour costs; 0: nobody says
	Sun      int // watts that solar panels have left
}

// calm is a machine on which nothing happens.
var calm = State{Charge: 100, Heat: 45}

// Change is a state that begins at a time.
type Change struct {
	At   time.Duration // since the script began
	Says string        // what the file says of it; "": it goes on as before
	State
}

// Script is what happens to a machine, again and again.
type Script struct {
	Began   time.Time     // the first time
	Length  time.Duration // until it begins anew
	Changes []Change      // in the order of their times, the first at 0
}

// at finds the change that holds at a time, and when the script began the time before.
func (s *Script) at(t time.Time) (i int, began time.Time) {
	passed := t.Sub(s.Began) % s.Length
	if passed < 0 {
		passed += s.Length
	}
	i, found := slices.BinarySearchFunc(s.Changes, passed, func(c Change, d time.Duration) int { return cmp.Compare(c.At, d) })
	if !found {
		i--
	}
	return i, t.Add(-passed)
}

// At is how the machine is at a time.
func (s *Script) At(t time.Time) State {
	i, _ := s.at(t)
	return s.Changes[i].State
}

// Next is when that changes.
func (s *Script) Next(t time.Time) time.Time {
	i, began := s.at(t)
	if i++; i < len(s.Changes) {
		return began.Add(s.Changes[i].At)
	}
	return began.Add(s.Length)
}

// UsedAt is when somebody was there last; zero: nobody ever is.
func (s *Script) UsedAt(t time.Time) time.Time {
	i, began := s.at(t)
	if s.Changes[i].Used {
		return t
	}
	for range s.Changes {
		end := began.Add(s.Changes[i].At)
		if i--; i < 0 {
			i, began = len(s.Changes)-1, began.Add(-s.Length)
		}
		if s.Changes[i].Used {
			return end
		}
	}
	return time.Time{}
}

// curve is how clean power is from the hour of a time on, for a day and a bit.
func (s *Script) curve(now time.Time) carbon.Curve {
	c := carbon.Curve{Source: "this machine's script", Made: now}
	for at, end := now.Truncate(time.Hour), now.Add(26*time.Hour); at.Before(end); {
		next := s.Next(at)
		if grams := s.At(at).Grams; grams > 0 {
			c.Spans = append(c.Spans, carbon.Span{From: at, To: next, Grams: grams, Forecast: true})
		}
		at = next
	}
	return c
}

// Feel is what the client feels of the machine (client.Config.Feel). It feels everything.
func (s *Script) Feel(now time.Time, c *plan.Conditions) plan.Senses {
	is := s.At(now)
	senses := plan.Senses{Known: plan.AllSenses, UsedAt: s.UsedAt(now), Battery: is.Battery, Charge: is.Charge, Load: is.Load, Heat: is.Heat, Metered: is.Network == Metered}
	if c.Power.Cleaner() {
		curve := s.curve(now)
		senses.Grid = c.Power.Look(&curve, "This machine's script sets no carbon intensity; example: power 120 g", now)
	}
	senses.Sun = plan.Sun{Known: true, Watts: is.Sun}
	for _, name := range c.Programs {
		if slices.Contains(is.Programs, name) {
			senses.Programs = append(senses.Programs, name)
		}
	}
	return senses
}

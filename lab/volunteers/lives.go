package volunteers

import (
	"time"

	"github.com/sheafgrid/sheaf/lab/script"
)

// life is how a kind of machine is used, with times of the day in hours.
type life struct {
	name             string
	share            int // of all machines, in percent
	cores            int
	week, weekend    [2]int        // from when to when somebody may come to it; none: they do not
	rest             script.Power  // what it is at other times
	used, idle       time.Duration // stretches of use, and between them
	battery          int           // percent of the stretches that are on battery
	heavy            int           // percent of the stretches in which other programs need much
	metered, offline int           // percent of the stretches over a network that costs, or without any
}

var lives = []life{
	{name: "server", share: 10, cores: 8, rest: script.On, idle: 24 * time.Hour},
	{name: "office computer", share: 15, cores: 4, week: [2]int{8, 18}, rest: script.Off, used: 50 * time.Minute, idle: 25 * time.Minute, heavy: 5, offline: 1},
	{name: "office computer that stays on", share: 10, cores: 4, week: [2]int{8, 18}, rest: script.On, used: 50 * time.Minute, idle: 25 * time.Minute, heavy: 5, offline: 1},
	{name: "office laptop", share: 20, cores: 4, week: [2]int{8, 22}, weekend: [2]int{10, 13}, rest: script.Asleep, used: 40 * time.Minute, idle: 30 * time.Minute, battery: 30, heavy: 5, metered: 5, offline: 5},
	{name: "desktop at home", share: 15, cores: 6, week: [2]int{17, 23}, weekend: [2]int{10, 24}, rest: script.Off, used: time.Hour, idle: 30 * time.Minute, heavy: 25, offline: 2},
	{name: "desktop that stays on", share: 10, cores: 8, week: [2]int{17, 23}, weekend: [2]int{10, 24}, rest: script.On, used: time.Hour, idle: 30 * time.Minute, heavy: 25, offline: 2},
	{name: "family computer", share: 10, cores: 2, week: [2]int{18, 20}, weekend: [2]int{15, 18}, rest: script.Off, used: 15 * time.Minute, idle: 20 * time.Minute, offline: 2},
	{name: "student's laptop", share: 10, cores: 4, week: [2]int{9, 24}, weekend: [2]int{11, 24}, rest: script.Asleep, used: 30 * time.Minute, idle: 15 * time.Minute, battery: 50, heavy: 10, metered: 15, offline: 10},
}

// lifeOf is the kind of the n'th machine.
func lifeOf(n int) *life {
	n = n * 37 % 100 // so that the first few are of several kinds
	for i := range lives {
		if n -= lives[i].share; n < 0 {
			return &lives[i]
		}
	}
	return &lives[0]
}

const day = 24 * time.Hour

// write makes a script of so many days.
func (l *life) write(began time.Time, days int, d *dice) *script.Script {
	s := &script.Script{Began: began, Length: time.Duration(days+1) * day}
	home := script.State{Power: l.rest, Charge: 100, Heat: 45}
	add := func(at time.Duration, is script.State) {
		if n := len(s.Changes); n > 0 && s.Changes[n-1].At >= at {
			return
		}
		s.Changes = append(s.Changes, script.Change{At: at, State: is})
	}
	add(0, home)
	away := 0 // days of holidays that are left
	for n := range days {
		hours := l.week
		if n%7 >= 5 {
			hours = l.weekend
		}
		if away--; away < 0 && d.below(150) == 0 {
			away = 7 + d.below(10)
		}
		if hours[1] == 0 || away > 0 || d.chance(5) {
			continue
		}
		midnight := time.Duration(n) * day
		at := midnight + time.Duration(hours[0])*time.Hour + d.between(-30*time.Minute, 40*time.Minute)
		end := midnight + time.Duration(hours[1])*time.Hour + d.between(-time.Hour, time.Hour/2)
		for at < end {
			is := script.State{Used: true, Charge: 100, Load: 3 + d.below(10), Heat: 50 + d.below(15)}
			if d.chance(l.battery) {
				is.Battery, is.Charge = true, 20+d.below(80)
			}
			if d.chance(l.heavy) {
				is.Load, is.Heat, is.Programs = 60+d.below(40), 75+d.below(20), []string{"game"}
			}
			switch n := d.below(100); {
			case n < l.metered:
				is.Network = script.Metered
			case n < l.metered+l.offline:
				is.Network = script.Offline
			}
			add(at, is)
			at += d.about(l.used)
			is.Used, is.Load, is.Heat, is.Programs = false, 1, 45, nil
			add(at, is)
			at += d.about(l.idle)
		}
		add(at, home)
	}
	return s
}

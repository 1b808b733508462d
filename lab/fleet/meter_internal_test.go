package fleet

import (
	"testing"

	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/charter"
)

// Cores count as idle for no reason where a task waits for each that they could have.
func TestNeedless(t *testing.T) {
	s := Default()
	s.Projects = []Projects{{Memory: 100}, {Memory: 1000}}
	for _, c := range []struct {
		name                  string
		idle                  []int64 // that fit no task, small ones, all
		small, large, lasting int64   // tasks that wait; of the small ones such as are long
		running, want         int64
	}{
		{name: "nothing waits", idle: []int64{1, 2, 3}},
		{name: "everything waits", idle: []int64{1, 2, 3}, small: 10, large: 10, want: 5},
		{name: "one task waits", idle: []int64{1, 2, 3}, small: 1, want: 1},
		{name: "large tasks wait", idle: []int64{1, 2, 3}, large: 10, want: 3},
		{name: "few of each", idle: []int64{0, 5, 5}, small: 6, large: 1, want: 7},
		{name: "long tasks, and floors are free", idle: []int64{0, 0, 21}, small: 50, lasting: 50, running: 79, want: 0},
		{name: "long tasks, and more is free", idle: []int64{0, 0, 31}, small: 50, lasting: 50, running: 69, want: 10},
		{name: "long tasks and short ones", idle: []int64{0, 0, 21}, small: 50, lasting: 45, running: 79, want: 5},
	} {
		m := newMeter(&s)
		m.idle, m.running = c.idle, c.running
		m.cores[charter.Open] = c.running
		m.wait(charter.Open, 0, false, c.small-c.lasting)
		m.wait(charter.Open, 0, true, c.lasting)
		m.wait(charter.Open, 1, false, c.large)
		if got := m.needless(); got != c.want {
			t.Errorf("%s: %d cores, want %d", c.name, got, c.want)
		}
	}
}

// What a machine computes takes longer by the time in which it is away.
func TestMachinesStandStillWhileAway(t *testing.T) {
	m := machine{from: 20 * hour, stays: 6 * hour}
	for _, c := range []struct{ now, takes, want task.Millis }{
		{20 * hour, hour, 21 * hour},
		{25 * hour, hour, 26 * hour},
		{25 * hour, 2 * hour, 45 * hour},
		{25 * hour, 14 * hour, 93 * hour},
		{26 * hour, hour, 45 * hour},
	} {
		if got := m.done(c.now, c.takes); got != c.want {
			t.Errorf("%d hours begun at %d end at %v, want %v", c.takes/hour, c.now/hour, float64(got)/float64(hour), c.want/hour)
		}
	}
}

package web

import (
	"maps"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

func running(tasks, begun, released uint64) protocol.JobView {
	return protocol.JobView{State: "running", Levels: []protocol.LevelView{{Tasks: tasks, Begun: begun, Released: released}}}
}

func TestField(t *testing.T) {
	for _, k := range []struct {
		job  protocol.JobView
		want map[string]int
	}{
		{running(1, 0, 0), map[string]int{"waits": 1}},
		{running(60, 25, 0), map[string]int{"out": 25, "waits": 35}},
		{running(401, 401, 401), map[string]int{"final": 201}},
		{running(12_000, 5000, 4096), map[string]int{"final": 136, "out": 31, "waits": 233}},
		{running(1e9, 1, 0), map[string]int{"out": 1, "waits": 399}},
	} {
		f, got := fieldOf(k.job), map[string]int{}
		for _, s := range f.Squares {
			got[s.Class]++
		}
		if !maps.Equal(got, k.want) || f.Released+f.Out+f.Waiting != f.Tasks {
			t.Errorf("%+v: squares %v, want %v; %d out, %d waiting", f.LevelView, got, k.want, f.Out, f.Waiting)
		}
	}
}

func TestTimeLeft(t *testing.T) {
	const minute task.Millis = 60_000
	reused := running(1100, 1050, 0)
	reused.Reused = 1000
	for _, k := range []struct {
		now  task.Millis
		job  protocol.JobView
		want string
	}{
		{minute - 1, running(100, 50, 0), "too early"},
		{60 * minute, running(100, 0, 0), "too early"},
		{10 * minute, running(100, 25, 0), "about 30 min more"},
		{10 * minute, running(1000, 999, 0), "about 1 min more"},
		{100 * minute, running(100, 25, 0), "about 5 h more"},
		{10 * minute, reused, "about 10 min more"},
		{1000 * minute, running(1e9, 1, 0), "more than a year"},
		{minute, running(100, 100, 0), "All tasks have been handed out"},
	} {
		if got := timeLeft(k.now, k.job); !strings.Contains(got, k.want) {
			t.Errorf("%+v after %d ms: %q, want %q", k.job.Levels[0], k.now, got, k.want)
		}
	}
}

func TestHoursChart(t *testing.T) {
	if chartHours(nil) != nil || chartHours([]Hour{{Begins: 1}}) != nil {
		t.Error("there is a chart of nothing")
	}
	c := chartHours([]Hour{{Final: 1}, {}, {Final: 1000, Wrong: 2}, {Final: 500, Wrong: 1}})
	for i, want := range [][2]int{{3, 0}, {0, 0}, {100, 100}, {50, 50}} {
		if got := [2]int{c.Final.Columns[i].Height, c.Wrong.Columns[i].Height}; got != want {
			t.Errorf("column %d: the heights %v, want %v", i, got, want)
		}
	}
}

// A promise is marked within its own class, whether the class had more or less.
func TestBarOfShares(t *testing.T) {
	b := barOfShares(protocol.SharesView{Classes: []protocol.ClassToday{{Part: new(uint8(65))}, {Floor: 100, Part: new(uint8(5))}, {Floor: 100, Part: new(uint8(30))}}})
	for i, want := range [][3]int{{0, 650, 0}, {650, 50, 750}, {750, 300, 850}} {
		if s := b.Segments[i]; [3]int{s.X, s.Had, s.Promise} != want {
			t.Errorf("class %d: %+v, want %v", i, s, want)
		}
	}
	if !b.Known || b.Width != 1050 {
		t.Errorf("known: %t, %d wide", b.Known, b.Width)
	}
}

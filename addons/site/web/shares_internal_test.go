package web

import (
	"math"
	"testing"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task/charter"
)

func TestShare(t *testing.T) {
	for _, k := range []struct {
		part, whole uint64
		want        string
	}{{0, 0, "0 %"}, {1, 8, "12.5 %"}, {1, 3, "33.3 %"}, {5, 5, "100 %"}, {math.MaxUint64, math.MaxUint64, "100 %"}} {
		if got := share(k.part, k.whole); got != k.want {
			t.Errorf("%d of %d is %s, want %s", k.part, k.whole, got, k.want)
		}
	}
}

func TestKept(t *testing.T) {
	for _, k := range []struct {
		floor      uint16
		while, got uint64
		want       string
	}{{100, 0, 0, ""}, {0, 50, 10, ""}, {100, 1000, 100, "kept"}, {100, 1000, 99, "not kept"}} {
		if got := kept(protocol.ClassShare{Floor: k.floor, While: k.while, Got: k.got}); got != k.want {
			t.Errorf("%d ‰ promised, %d of %d: %q, want %q", k.floor, k.got, k.while, got, k.want)
		}
	}
}

// The parts of a day lie one on the other and fill its column.
func TestChart(t *testing.T) {
	days := []protocol.AnnouncedDay{
		{Day: 20_000, Used: 400, Classes: []protocol.ClassShare{{Used: 100}, {Class: charter.Newcomer, Used: 300}}},
		{Day: 20_001, Used: 3, Classes: []protocol.ClassShare{{Used: 1}, {Class: charter.Newcomer, Used: 1}, {Class: charter.Guest, Used: 1}}},
	}
	for i, c := range chart(days) {
		bottom := uint64(1000)
		for _, p := range c.Parts {
			if p.Y+p.Height != bottom {
				t.Errorf("%s: a part from %d on, %d high, does not end at %d", c.Label, p.Y, p.Height, bottom)
			}
			bottom = p.Y
		}
		if bottom != 0 || c.X != i*columnWidth {
			t.Errorf("%s: the column at %d ends %d below the top", c.Label, c.X, bottom)
		}
	}
	if got := chart(days)[0]; got.Label != "4 October 2024" || got.Parts[1].Height != 750 {
		t.Errorf("the first day is %+v", got)
	}
}

func TestAlike(t *testing.T) {
	for n, want := range map[uint16]string{0: "-", 10_000: "1", 5000: "2", 1000: "10", 4000: "2.5", 1: "10000"} {
		if got := alike(n); got != want {
			t.Errorf("a concentration of %d is as %s alike, want %s", n, got, want)
		}
	}
}

func TestSaid(t *testing.T) {
	for text, want := range map[string]string{"there is no job x": "There is no job x.", "Éa.": "Éa.", "é": "É."} {
		if got := said(text); got != want {
			t.Errorf("%q became %q, want %q", text, got, want)
		}
	}
}

// A project's bar is of the last seven days, or of today while no day is over.
func TestWeigh(t *testing.T) {
	day := func(n uint32, a, b uint64) protocol.AnnouncedDay {
		return protocol.AnnouncedDay{Day: n, Used: a + b, Projects: []protocol.ProjectShare{{Project: "a", Used: a}, {Project: "b", Used: b}}}
	}
	today := protocol.SharesView{Day: 100, Projects: []protocol.ProjectPart{{Project: "a", Part: 60}}}
	for want, days := range map[string][]protocol.AnnouncedDay{
		"25 % of the computing in the last 7 days": {day(92, 1000, 0), day(93, 1, 1), day(99, 1, 5)},
		"60 % of today's computing":                {day(92, 1000, 0)},
	} {
		p := Projects{Projects: []Project{{ProjectView: protocol.ProjectView{Name: "a"}}}}
		p.Weigh(days, today)
		if had := p.Projects[0].Had; share(had.Part, had.Whole)+" of "+had.When != want {
			t.Errorf("%+v, want %s", had, want)
		}
	}
}

// A project that no day names had nothing, unless a day left some out.
func TestWeighDoesNotGuess(t *testing.T) {
	for _, others := range []uint64{0, 5} {
		p := Projects{Projects: []Project{{ProjectView: protocol.ProjectView{Name: "small"}}}}
		day := protocol.AnnouncedDay{Used: 10 + others, Projects: []protocol.ProjectShare{{Project: "large", Used: 10}}, Others: others}
		p.Weigh([]protocol.AnnouncedDay{day}, protocol.SharesView{Day: 1})
		if had := p.Projects[0].Had; (had == nil) != (others > 0) {
			t.Errorf("the others used %d, and the page says %+v", others, had)
		}
	}
}

package machine

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

// TestBusiest: what compiles and plays is named, in that order, however odd its name, and by one name
// where it has many processes. What is at a low priority makes way itself.
func TestBusiest(t *testing.T) {
	sys := fstest.MapFS{}
	show := func(pid int, name string, nice, scheduling, began, ticks int) {
		fields := slices.Repeat([]string{"0"}, 52)
		fields[0], fields[1], fields[2], fields[18], fields[40] = fmt.Sprint(pid), "("+name+")", "R", fmt.Sprint(nice), fmt.Sprint(scheduling)
		fields[13], fields[14], fields[21] = fmt.Sprint(ticks-ticks/3), fmt.Sprint(ticks/3), fmt.Sprint(began)
		sys[fmt.Sprintf("proc/%d/stat", pid)] = &fstest.MapFile{Data: []byte(strings.Join(fields, " ") + "\n")}
	}
	show(1, "init", 0, 0, 1, 90000)
	show(20, "game (beta) 2", -5, 0, 50, 700)
	show(21, "niced", 10, 0, 50, 100)
	show(22, "sheaf", 0, 5, 50, 100)
	show(30, "cc1plus", 0, 3, 60, 500)
	got := busiest(sys, func() {
		show(20, "game (beta) 2", -5, 0, 50, 740)
		show(21, "niced", 10, 0, 50, 900)
		show(22, "sheaf", 0, 5, 50, 900)
		show(30, "cc1plus", 0, 3, 99, 30) // another one, of the same number
		show(31, "cc1plus", 0, 3, 99, 30)
		show(40, "top", 0, 0, 99, 1)
	})
	if want := []string{"cc1plus", "game (beta) 2"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	if got := busiest(sys, func() {}); len(got) > 0 {
		t.Errorf("when nobody does anything: %q", got)
	}
	t.Logf("here and now: %q", Busiest())
}

package dispatch

import (
	"testing"

	"github.com/sheafgrid/sheaf/task"
)

func TestRunTimeEstimate(t *testing.T) {
	var times timing
	for _, step := range []struct {
		what      string
		finished  bool
		ran, want task.Millis
	}{
		{"a task is cut off", false, 400, 500},
		{"another is cut off sooner", false, 10, 500},
		{"another is cut off later", false, 800, 1000},
		{"a task finishes", true, 900, 900},
		{"an outlier", false, 8000, 900},
		{"a typical task", true, 950, 950},
		{"tasks get longer", true, 5000, 950},
		{"most are longer", true, 5000, 5000},
	} {
		times.add(step.ran, step.finished, 0)
		if times.estimate != step.want {
			t.Errorf("%s: the estimate is %d, want %d", step.what, times.estimate, step.want)
		}
	}
	r := runTimes{timings: map[timingKey]timing{{}: times}}
	r.sweep(timingsKept)
	kept := len(r.timings)
	r.sweep(2 * timingsKept)
	if kept != 1 || len(r.timings) != 0 {
		t.Errorf("%d timings are kept at first and %d later, want 1 and 0", kept, len(r.timings))
	}
}

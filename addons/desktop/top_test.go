package desktop

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/client/plan"
)

// The view is always as high as the terminal, and no line is wider than the terminal.
func TestTopFits(t *testing.T) {
	for _, size := range [][2]int{{80, 24}, {40, 8}, {200, 60}, {20, 5}} {
		for _, tasks := range []int{0, 1, 3, 100} {
			s := control.Status{Host: "grey-fox-12", Account: "quiet-owl-3", Code: plan.CodeComputing, Text: strings.Repeat("It computes. ", 5), Computed: 12}
			for i := range tasks {
				s.Tasks = append(s.Tasks, control.Task{Project: "rare-proteins", App: "fold", Index: uint64(i), Runs: i%2 == 0, Seconds: 65, Done: float64(i%3) / 4, Text: "It is ready and waits for a core."})
			}
			log := make([]control.Line, 100)
			for i := range log {
				log[i].Text = fmt.Sprintf("Computed task %d of rare-proteins/fold.", i)
			}
			lines := topLines(s, log, time.Now(), size[0], size[1])
			if len(lines) != size[1] {
				t.Errorf("%v, %d tasks: %d lines", size, tasks, len(lines))
			}
			for _, l := range lines {
				if n := len([]rune(strings.NewReplacer("\x1b[1m", "", "\x1b[0m", "").Replace(l))); n > size[0] {
					t.Errorf("%v, %d tasks: %d letters in %q", size, tasks, n, l)
				}
			}
		}
	}
}

// Task indexes stay visible even if the cluster has a long address.
func TestTopTellsTasksApart(t *testing.T) {
	s := control.Status{Code: plan.CodeComputing}
	for i := range 3 {
		s.Tasks = append(s.Tasks, control.Task{Project: "rare-proteins@coordinator.example:7710", App: "fold", Index: uint64(70 + i), Text: "It waits."})
	}
	for _, width := range []int{60, 80, 200} {
		all := strings.Join(topLines(s, nil, time.Now(), width, 24), "\n")
		for _, number := range []string{" 70 ", " 71 ", " 72 "} {
			if !strings.Contains(all, number) {
				t.Errorf("%d wide: task%s is not named in\n%s", width, number, all)
			}
		}
	}
}

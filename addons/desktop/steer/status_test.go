package steer

import (
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/client"
	"github.com/sheafgrid/sheaf/client/plan"
)

// TestWhoMakesWayDoesNotRun: a task that stands still for other programs is not said to be computed.
func TestWhoMakesWayDoesNotRun(t *testing.T) {
	runs := client.TaskStatus{Stage: plan.StageRunning, Reason: plan.Reason{Code: plan.CodeComputing}}
	if v := taskOf(&runs, "", nil); !v.Runs || v.Code != plan.CodeComputing {
		t.Errorf("a task that runs: %+v", v)
	}
	runs.Crowded = true
	if v := taskOf(&runs, "", nil); v.Runs || v.Code != plan.CodeCrowded || v.Text == "" {
		t.Errorf("a task that makes way: %+v", v)
	}
	waits := control.Cluster{Name: "b", Code: plan.CodeElsewhere, Text: "The machine computes for another cluster now."}
	if code, text := together([]control.Cluster{waits, {Name: "a", Code: plan.CodeCrowded, Text: crowdedText}}); code != plan.CodeCrowded || text != crowdedText {
		t.Errorf("of two clusters, one whose task makes way: %s, %q", code, text)
	}
}

func TestCompilingTaskSaysSo(t *testing.T) {
	v := taskOf(&client.TaskStatus{Subject: client.Subject{App: "python"}, Stage: plan.StageRunning, Compiling: true}, "", nil)
	if !v.Runs || !v.Compiling || !strings.HasPrefix(v.Text, "Compiling python") {
		t.Errorf("got %+v", v)
	}
}

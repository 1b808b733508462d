package protocol_test

import (
	"testing"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

func TestARefereeRunsOnlyTheNativeProgramsThatItsScopeNames(t *testing.T) {
	for _, c := range []struct {
		scope   protocol.Scope
		project string
		want    bool
	}{
		{protocol.Scope{}, "science", false},
		{protocol.Scope{}, "", false},
		{protocol.Scope{Project: "science"}, "science", true},
		{protocol.Scope{Project: "science"}, "other", false},
		{protocol.Scope{Job: task.JobID{1}}, "science", true},
	} {
		if got := c.scope.AllowsNative(c.project); got != c.want {
			t.Errorf("%+v allows native programs of %q: %t", c.scope, c.project, got)
		}
	}
}

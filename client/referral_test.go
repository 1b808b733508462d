package client_test

import (
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/client"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

func TestPartnersUnfitTasksAreReturned(t *testing.T) {
	for why, change := range map[string]func(*task.Task){
		"only WebAssembly": func(k *task.Task) { k.Meter = task.MeterLinuxAMD64 },
		"disk space":       func(k *task.Task) { k.Inputs = []task.InputRange{{Path: "large", Length: 200 << 20}} },
	} {
		story(t, func(w *world) {
			w.change = func(c *client.Config) {
				c.Rules.Native = []string{"primes"}
				c.Rules = c.Rules.OfPartner(c.Rules.Projects, 16)
			}
			id := w.c.task(w.program, func(a *protocol.Attempt) { change(&a.Task); sign(a) }, "say", "1s", "x")
			w.start()
			w.untilReported(id)
			if r := w.c.reported(id); r.Failure != protocol.FailureAbandoned || !strings.Contains(r.Note, why) {
				t.Errorf("reported %v (%s), want it returned because of %q", r.Failure, r.Note, why)
			}
		})
	}
}

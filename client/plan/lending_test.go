package plan_test

import (
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/client/plan"
)

func TestPartnersTasks(t *testing.T) {
	const core = plan.WholeCore
	displaced := plan.Shared{Others: 2, Due: core, Displaced: true}
	crowded := plan.Shared{Due: 2 * core, Agreed: true, Reserved: 4 << 30}
	of := func(waited, ran time.Duration, list ...plan.Stage) []plan.Attempt {
		all := stages(list...)
		for i := range all {
			all[i].Since, all[i].Deadline, all[i].Memory = in(-waited), in(100*time.Hour), 1<<30
		}
		all[0].Progress.Ran = ran
		return all
	}
	for name, c := range map[string]struct {
		attempts []plan.Attempt
		shared   plan.Shared
		change   func(*situation)
		want     string
	}{
		"displaced just now":        {of(time.Hour, time.Minute, plan.StageRunning, plan.StageReady), displaced, nil, "hold 1"},
		"displaced briefly":         {of(time.Second, 0, plan.StageHeld, plan.StageReady), displaced, nil, ""},
		"displaced for long":        {of(time.Minute, time.Second, plan.StageHeld, plan.StageReady), displaced, nil, "forget 1, forget 2"},
		"much work waits longer":    {of(time.Minute, 9*time.Hour, plan.StageHeld, plan.StageReady), displaced, nil, "forget 2"},
		"but not for ever":          {of(time.Hour, 9*time.Hour, plan.StageHeld), displaced, nil, "forget 1"},
		"waiting for its turn":      {of(time.Hour, 0, plan.StageHeld, plan.StageHeld, plan.StageReady), plan.Shared{Others: 2, Due: core / 2, Agreed: true}, nil, "forget 2"},
		"home needs the memory":     {of(0, 0, plan.StageHeld, plan.StageRunning), plan.Shared{Others: 1, Due: core, Reserved: 3 << 30}, nil, "stop 1"},
		"home has all the memory":   {of(0, 0, plan.StageReady), plan.Shared{Others: 1, Due: core, Reserved: 4 << 30}, nil, ""},
		"a share includes one task": {of(0, 0, plan.StageReady, plan.StageReady), crowded, nil, "start 1"},
		"but not on a batch host":   {of(0, 0, plan.StageReady), crowded, func(s *situation) { s.queue.Attempts[0].Overhead = 1 }, ""},
		"displaced, asks nothing":   {nil, displaced, func(s *situation) { s.queue.Contact = plan.Contact{} }, "exchange for 0"},
		"the agreement ends":        {of(0, 0, plan.StageRunning, plan.StageReady), plan.Shared{}, func(s *situation) { s.rules.Finishing = true }, "give back 2"},
		"a denied project":          {of(0, 0, plan.StageRunning), plan.Shared{}, func(s *situation) { s.rules.Except = []string{"p"} }, "give back 1"},
		"streaming beyond the daily limit": {of(0, 0, plan.StageRunning), plan.Shared{}, func(s *situation) {
			s.rules.When.Volume, s.machine.Moved, s.queue.Attempts[0].Streams = 1, 1<<20, true
		}, "hold 1"},
		"a native program": {of(0, 0, plan.StageAccepted), plan.Shared{}, func(s *situation) {
			s.rules.Native, s.queue.Attempts[0].Platform = []string{"p"}, linux
		}, "give back 1"},
	} {
		s := given(c.attempts, c.change)
		s.rules.Lent, s.machine.Shared, s.machine.Memory = true, c.shared, 4<<30
		if got := did(plan.Decide(noon, s.rules, s.machine, s.queue)); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestPartnersLeaveHomeItsMemoryAndDisk(t *testing.T) {
	s := given(stages(plan.StageReady, plan.StageReady), nil)
	s.rules.Cores, s.rules.Partners.On, s.rules.Disk, s.rules.Cache = 8, true, 64<<30, "http://cache.test"
	s.queue.Attempts[0].Memory, s.queue.Attempts[1].Memory = 1<<30, 1<<30
	s.machine.Memory, s.machine.Shared = 2<<30, plan.Shared{Others: 6, Due: 8 * plan.WholeCore, AllMemory: true}
	if got := did(plan.Decide(noon, s.rules, s.machine, s.queue)); got != "start 1, start 2" {
		t.Errorf("got %q, want both tasks to start", got)
	}
	own, lent := s.rules.Of([16]byte{}), s.rules.OfPartner(plan.Projects{}, 16)
	if own.Disk != 48<<30 || lent.Disk != 1<<30 || lent.Cache != "" {
		t.Errorf("home has %d bytes; a partner has %d, and the cache %q", own.Disk, lent.Disk, lent.Cache)
	}
}

package reach

import (
	"testing"

	"github.com/sheafgrid/sheaf/coordinator/schedule"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

func TestForecast(t *testing.T) {
	const onCard, onCore = 180 + taskSeconds, 76_235 + taskSeconds
	card := schedule.Host{Memory: 1 << 30, Cores: 8, Hardware: protocol.Hardware{MatrixSpeed: 85, CardSpeed: 144_000, CardMemory: 8e9}}
	server := schedule.Host{Memory: 16e9, Cores: 32, Hardware: protocol.Hardware{MatrixSpeed: 85}} // has memory for six tasks
	slow, small := server, server
	slow.MatrixSpeed = 10
	small.Memory = 8e9
	for name, c := range map[string]struct {
		hosts                 []schedule.Host
		runs                  uint64
		cards, cores, seconds int
		unable                protocol.Unable
	}{
		"nobody":                      {runs: 60},
		"a card does it all":          {hosts: []schedule.Host{card, server}, runs: 60, cards: 1, cores: 6, seconds: jobSeconds + 60*onCard},
		"two cards confirm":           {hosts: []schedule.Host{card, card, server}, runs: 120, cards: 2, cores: 6, seconds: jobSeconds + 60*onCard},
		"a CPU must confirm the card": {hosts: []schedule.Host{card, server}, runs: 120, cards: 1, cores: 6, seconds: jobSeconds + 10*onCore},
		"a CPU makes spot checks":     {hosts: []schedule.Host{card, server}, runs: 66, cards: 1, cores: 6, seconds: jobSeconds + onCore},
		"nobody can confirm":          {hosts: []schedule.Host{card, slow, small}, runs: 120, cards: 1, unable: protocol.Unable{Memory: 1, Speed: 1}},
	} {
		f := NewFleet()
		for n, h := range c.hosts {
			h.ID = task.HostID(n + 1)
			h.Account = task.AccountID(n + 1)
			h.AllowAll = true
			h.TensorRoom = 1
			f.Note(&h, false)
		}
		model := protocol.Model{Tensors: 9650e6, Card: 7070e6, Work: 2.7e14, Millis: 85 * 3_600_000, Tasks: 60, Runs: c.runs}
		got := f.count("lab", &protocol.Needs{Meter: task.MeterTensors, Memory: 10e9, Model: model}, 0)
		if got.Cards != c.cards || got.Cores != c.cores || got.Seconds != c.seconds || got.Unable != c.unable {
			t.Errorf("%s: got %+v, want %d s", name, got, c.seconds)
		}
	}
}

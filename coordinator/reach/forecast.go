package reach

import (
	"sort"

	"github.com/sheafgrid/sheaf/coordinator/voters"
	"github.com/sheafgrid/sheaf/protocol"
)

const (
	memoryPerCore = 2 << 30 // assumed, since machines say only what one task may have
	taskSeconds   = 2       // to fetch, start and report a task
	jobSeconds    = 10      // until machines begin
	never         = 1 << 26 // seconds
)

// forecast finds how long some machines take for a model's tasks, if each voter computes a task at most once.
func forecast(v *protocol.ReachView, offers []*offer, needs *protocol.Needs) {
	type machine struct{ atOnce, seconds uint64 }
	m := &needs.Model
	owned := map[voters.Voter][]machine{}
	for _, o := range offers {
		atOnce := uint64(1)
		if m.OnCard(o.hardware) {
			v.Cards++
		} else {
			cores := uint64(o.allCores)
			atOnce = min(cores, max(1, max(o.memory, cores*memoryPerCore)/max(1, needs.Memory)))
			v.Cores += int(atOnce)
		}
		owned[o.voter] = append(owned[o.voter], machine{atOnce, taskSeconds + uint64(m.Takes(o.hardware))/1000})
	}
	seconds := sort.Search(never, func(seconds int) bool {
		var all uint64
		for _, machines := range owned {
			var runs uint64
			for _, x := range machines {
				runs += uint64(seconds) / x.seconds * x.atOnce
			}
			all += min(runs, m.Tasks)
		}
		return all >= m.Runs
	})
	if seconds < never {
		v.Seconds = jobSeconds + seconds
	}
}

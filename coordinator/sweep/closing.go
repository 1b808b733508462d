package sweep

import (
	"context"
	"slices"

	"github.com/sheafgrid/sheaf/coordinator/state"
)

// closeSilent closes the browser tabs and batch hosts that have gone without a farewell.
func (s *Sweeper) closeSilent(ctx context.Context) (bool, error) {
	var hosts []state.SilentHost
	s.node.View(func(st *state.State) {
		if s.callers == nil || s.lenient {
			return
		}
		for id, h := range st.Registry.TransientHosts() {
			hosts = append(hosts, state.SilentHost{Host: id, Seen: h.Seen})
		}
	})
	now := s.node.Now()
	hosts = slices.DeleteFunc(hosts, func(h state.SilentHost) bool {
		_, silent := s.callers.Silent(h.Host)
		return !silent || now-h.Seen < aWhile // it may have enrolled, and not yet made its first exchange
	})
	for some := range slices.Chunk(hosts, maxPerCommand) {
		if err := s.commit(ctx, &state.CloseHosts{Hosts: some}); err != nil {
			return true, err
		}
		for _, h := range some {
			s.callers.Fleet().Forget(h.Host)
		}
	}
	return len(hosts) > 0, nil
}

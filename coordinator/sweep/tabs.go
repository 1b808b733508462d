package sweep

import (
	"context"
	"slices"

	"github.com/sheafgrid/sheaf/coordinator/state"
)

// closeTabs marks silent browser tabs as closed. A tab's farewell does that sooner, but browsers often fail to send it.
func (s *Sweeper) closeTabs(ctx context.Context) (bool, error) {
	var tabs []state.SilentTab
	s.node.View(func(st *state.State) {
		if s.callers == nil || state.Fit(&state.CloseTabs{}, st.Version()) != nil {
			return
		}
		for id, h := range st.Registry.OpenTabs() {
			tabs = append(tabs, state.SilentTab{Host: id, Seen: h.Seen})
		}
	})
	now := s.node.Now()
	tabs = slices.DeleteFunc(tabs, func(tab state.SilentTab) bool {
		_, silent := s.callers.Silent(tab.Host)
		return !silent || now-tab.Seen < aWhile // it may have enrolled, and not yet made its first exchange
	})
	for some := range slices.Chunk(tabs, maxPerCommand) {
		if err := s.commit(ctx, &state.CloseTabs{Tabs: some}); err != nil {
			return true, err
		}
	}
	return len(tabs) > 0, nil
}

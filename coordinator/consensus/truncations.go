package consensus

import (
	"slices"
	"sync"
)

// truncations remembers where uncommitted entries were cut off the log. Each truncation begins a new segment, and the
// old segment keeps its descriptor and its disk space until a snapshot drops it. On a quiet cluster, the size of the log
// would not call for that snapshot for weeks.
type truncations struct {
	mu sync.Mutex
	at []uint64 // the first entry of each new segment
}

func (t *truncations) add(index uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.at = append(t.at, index)
}

// takeDue reports whether a snapshot would now drop such a segment, and forgets the truncations that it would clean up.
func (t *truncations) takeDue(applied uint64) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	before := len(t.at)
	t.at = slices.DeleteFunc(t.at, func(index uint64) bool { return index+trailingEntries <= applied })
	return len(t.at) < before
}

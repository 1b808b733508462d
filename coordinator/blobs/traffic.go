package blobs

import (
	"sync"
	"time"
)

// A node is busy once it has sent more than one small output per quietGap for a while. It may send a second's worth at
// once.
const quietGap = 2 * time.Millisecond

// traffic tells whether a node sends so many small outputs that copies beyond a majority would slow it down.
type traffic struct {
	mu    sync.Mutex
	until time.Time // when the recent outputs would all have been sent, at one per quietGap
}

// note counts the outputs of a parcel, and reports whether the node is busy.
func (t *traffic) note(outputs int) (busy bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	ahead := min(max(time.Until(t.until), 0)+time.Duration(outputs)*quietGap, 2*time.Second)
	t.until = time.Now().Add(ahead)
	return ahead > time.Second
}

package admin

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/protocol"
)

// quietPolls is how many polls in a row must find no coordinator at work. A busy one can miss a poll, and then looks as
// if it had failed.
const quietPolls = 3

// Reclaim has every coordinator delete its unused blobs now, and waits for them. Progress is reported to say.
func (c *Client) Reclaim(ctx context.Context, say func(format string, args ...any)) ([]protocol.ReclaimView, error) {
	path := fmt.Sprint(protocol.PathReclaim, rand.Uint64())
	for polls, quiet := 1, 0; ; polls++ {
		var nodes []protocol.ReclaimView
		b, err := c.Remote.Post(ctx, path, nil, protocol.MaxReply, c.Key)
		if err == nil {
			err = json.Unmarshal(b, &nodes)
		}
		busy := slices.IndexFunc(nodes, func(v protocol.ReclaimView) bool { return v.Running })
		quiet++
		if busy >= 0 {
			quiet = 0
		}
		if err != nil || quiet == quietPolls {
			return nodes, err
		}
		if busy >= 0 && polls%20 == 0 {
			say("Still waiting for %s.", nodes[busy].Node)
		}
		pace.Sleep(ctx, 300*time.Millisecond)
	}
}

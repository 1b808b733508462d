package reclaim

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/collect"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/internal/pace"
)

// claims says what a member needs that the asking node's state may not show.
type claims struct {
	Pending collect.Pending
	Index   uint64 // the log up to here refers to the uploads that are no longer pending
	Leader  bool   // it also has everything that the leader was about to propose
	Veto    string // why nothing may be deleted now
}

// Hold postpones reclaiming until shortly after a backup's request has ended.
func (c *Reclaimer) Hold(r *http.Request) {
	c.backups.Add(1)
	context.AfterFunc(r.Context(), func() { time.AfterFunc(backupPause, func() { c.backups.Add(-1) }) })
}

func (c *Reclaimer) claims(ctx context.Context) (own claims) {
	if c.Node.Serving() && c.Finish(ctx) == nil {
		// An empty command queues behind those whose proposers have stopped waiting, and proves that this node leads.
		_, err := c.Node.Propose(ctx, &state.Expire{})
		own.Leader = err == nil
	}
	own.Pending = c.Pending()
	own.Index = c.Node.Index()
	if err := c.Alarm(); err != nil {
		own.Veto = err.Error()
	} else if c.backups.Load() > 0 {
		own.Veto = "a backup is running; stop it or let it finish"
	}
	return own
}

// settle implements collect.Settle.
func (c *Reclaimer) settle(ctx context.Context, everyone bool) (collect.Pending, error) {
	ctx, cancel := context.WithTimeout(ctx, settleTimeout)
	defer cancel()
	all, veto := c.gather(ctx, everyone), "the leader is busy or unreachable; see 'sheaf operator health'"
	for ; !all.Leader || all.Veto != ""; all = c.gather(ctx, everyone) {
		if ctx.Err() == nil { // after the deadline, every member seems silent
			veto = cmp.Or(all.Veto, veto)
		}
		if !pace.Sleep(ctx, time.Second) {
			return nil, errors.New(veto)
		}
	}
	for c.Node.Index() < all.Index {
		if !pace.Sleep(ctx, 50*time.Millisecond) {
			return nil, errors.New("it has not caught up with the log yet")
		}
	}
	return all.Pending, nil
}

// gather merges the members' claims. A silent member keeps its own copies, so it counts as a veto only if everyone must
// answer. Otherwise a dead node would keep the others' disks full.
func (c *Reclaimer) gather(ctx context.Context, everyone bool) claims {
	all := c.claims(ctx)
	for _, node := range c.members() {
		var more claims
		if node != c.Name && c.call(ctx, node, pathClaims, &more) != nil && everyone {
			more.Veto = fmt.Sprintf("%s may still need files in the bucket; start or remove it", node)
		}
		maps.Copy(all.Pending, more.Pending)
		all = claims{all.Pending, max(all.Index, more.Index), all.Leader || more.Leader, cmp.Or(all.Veto, more.Veto)}
	}
	return all
}

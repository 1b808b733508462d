package members

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/consensus"
	"github.com/sheafgrid/sheaf/coordinator/peers"
	"github.com/sheafgrid/sheaf/internal/quantity"
	"github.com/sheafgrid/sheaf/task"
)

const pathTestimony = "/internal/v1/testimony"

// serveTestimony answers whoever has a certificate of the cluster. It is asked for right after a start, when the state
// names nobody yet, and tells nothing that raft's messages would not.
func (m *Members) serveTestimony(w http.ResponseWriter, r *http.Request) {
	if _, ok := peers.CallerOf(r.Context()); !ok {
		http.Error(w, "only coordinators of this cluster are served here", http.StatusForbidden)
		return
	}
	sendJSON(w, http.StatusOK, m.node.Testify())
}

// Witness asks another node for its testimony (consensus.Witnesses).
func (m *Members) Witness(ctx context.Context, node task.NodeID, address string) (t consensus.Testimony, err error) {
	client := m.cfg.Peers.Client()
	if m.AddressOf(node) == "" {
		client = m.cfg.Peers.ClientAt(node, address)
	}
	err = plain(get(ctx, client, node, pathTestimony, answersSoon, &t))
	return t, err
}

// timeOff is how far cluster time may be from the wall's before people are told.
const timeOff = time.Minute

// wrongTime says why dates are wrong, if they are, in a cluster of a version.
func wrongTime(behind time.Duration, version uint16) []string {
	switch {
	case behind <= -timeOff:
		return []string{fmt.Sprintf("cluster time is %s ahead of the coordinators' clocks, and dates are wrong by as much; see that the clocks are right: it never goes back, and slows down by a sixteenth until it agrees", quantity.DurationText(-behind))}
	case behind < timeOff:
		return nil
	}
	remedy := "see that the clock is right, and add a coordinator: one alone does not trust its clock for more than 7 days"
	if version < 2 {
		remedy = "upgrade all coordinators: then it catches up at once"
	}
	return []string{fmt.Sprintf("cluster time is %s behind the coordinators' clocks, and dates are wrong by as much; %s", quantity.DurationText(behind), remedy)}
}

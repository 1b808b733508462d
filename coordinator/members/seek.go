package members

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/peers"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/task"
)

// complainEvery is how often a node that is refused, or waits, says so.
const complainEvery = time.Minute

// patientFor is how long it waits before it says so.
const patientFor = 5 * time.Second

// url returns the address at which clients reach this node now.
func (m *Members) url() string {
	if m.cfg.Front == nil {
		return m.id.URL
	}
	return m.cfg.Front.URL()
}

// announceURL tells the leader when a change of certificate has changed this node's address.
func (m *Members) announceURL(ctx context.Context) error {
	select {
	case <-m.admitted:
	case <-ctx.Done():
		return nil
	}
	return pace.Every(ctx, 500*time.Millisecond, func() error {
		self, leader := m.present(m.id.Node), m.node.Leader()
		if self == nil || self.URL == m.url() || leader == "" {
			return nil
		}
		if _, err := m.askAdmission(ctx, Place{Node: leader, Raft: m.AddressOf(leader)}); err != nil {
			m.log.Debug("the new address is not announced yet", "error", err)
		}
		return nil
	})
}

// request is what a node asks to be admitted with.
func (m *Members) request() joinRequest {
	trouble, _ := m.copyTrouble.Load().(string)
	return joinRequest{
		Node: m.id.Node, URL: m.url(), Raft: m.id.Raft, Key: m.cfg.Key,
		Replaces: m.id.Replaces, Instance: m.instance, Copied: m.hasCopied.Load(), Trouble: trouble, Version: state.Newest,
	}
}

// seekAdmission asks the leader or any known member to admit this node, until it is admitted. Meanwhile the node copies
// what the members have. A node that must not run ends with an error.
func (m *Members) seekAdmission(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	var copying sync.WaitGroup
	defer copying.Wait()
	defer cancel()
	copying.Go(func() { m.copyBlobs(ctx) })
	complained := time.Now().Add(patientFor - complainEvery)
	complain := func(text string, by task.NodeID, why any) {
		if time.Since(complained) >= complainEvery {
			complained = time.Now()
			m.log.Warn(text, "by", by, "why", why)
		}
	}
	for {
		for i, p := range m.admitters(ctx) {
			if i > 0 && m.node.Leader() != "" {
				break // the others were asked for want of one, and may take long
			}
			answer, err := m.askAdmission(ctx, p)
			for node, address := range answer.Met {
				_ = m.meet(ctx, node, address, "") // who still runs where it was is found there
			}
			switch {
			case err == nil && answer.Done && answer.Cluster == m.id.Cluster:
				close(m.admitted)
				return nil
			case ctx.Err() != nil:
			case err == nil && m.hasCopied.Load():
				complain("this node is not a voting member yet", p.Node, answer.Waits)
			case err == nil:
			case answer.Stop:
				return m.mustStop(answer, err)
			case answer.Refused, errors.Is(err, peers.ErrOtherCluster):
				complain("the cluster refused to admit this node", p.Node, err)
			case errors.Is(err, errUnreachable) && m.node.Leader() == "":
				complain("a coordinator is unreachable at its last known address; if all coordinators have moved, start this node with --join URL, giving another node's new address", p.Node, err)
			default:
				m.log.Debug("not admitted yet", "by", p.Node, "error", err)
			}
		}
		select {
		case <-ctx.Done():
			return nil
		case <-m.elected:
		case <-time.After(500 * time.Millisecond):
		}
	}
}

// askAdmission asks one coordinator, or this one, once.
func (m *Members) askAdmission(ctx context.Context, p Place) (joinAnswer, error) {
	if p.Node != m.id.Node {
		return ask(ctx, m.cfg.Peers.ClientAt(p.Node, p.Raft), peers.URL(p.Node, pathAdmit), m.request())
	}
	answer, err := m.admit(ctx, m.request())
	if refused, ok := errors.AsType[*refusal](err); ok {
		return refused.answer, err
	}
	return answer, err
}

// admitters are whom a node asks: the leader, or, if it knows none, every coordinator that it knows.
func (m *Members) admitters(ctx context.Context) []Place {
	if m.node.Serving() {
		return []Place{{Node: m.id.Node, Raft: m.id.Raft}}
	}
	leader := m.node.Leader()
	if address := m.AddressOf(leader); address != "" {
		return []Place{{Node: leader, Raft: address}}
	}
	places := append(slices.Clone(m.id.Others), m.others()...)
	slices.SortFunc(places, Place.compare)
	places = slices.Compact(places)
	if m.cfg.Find != nil {
		if node, address, err := m.cfg.Find(ctx); err == nil && node != m.id.Node {
			_ = m.meet(ctx, node, address, "") // as in seekAdmission
			found := Place{Node: node, Raft: address}
			places = append([]Place{found}, slices.DeleteFunc(places, func(p Place) bool { return p.compare(found) == 0 })...)
		}
	}
	return places
}

// copyAgainAfter is how long a node waits after it could not copy.
const copyAgainAfter = 3 * time.Second

// copyBlobs copies what the members have while this node follows the log and has no vote yet. What fails it tries
// again.
func (m *Members) copyBlobs(ctx context.Context) {
	told := false
	for wait := 300 * time.Millisecond; ctx.Err() == nil; {
		if m.mayCopy() {
			if !told {
				told = true
				m.log.Info("copying blobs from the other members before becoming a voter")
			}
			gathered, err := m.cfg.Blobs.Gather(ctx, m.cfg.CopyRate, &m.copied)
			if err == nil {
				m.log.Info("copied blobs", "blobs", m.copied.Blobs.Load(), "bytes", m.copied.Bytes.Load(), "not there any more", gathered.Missed)
				m.copyTrouble.Store("")
				m.hasCopied.Store(true)
				return
			}
			if last := m.copyTrouble.Swap(err.Error()); last != err.Error() && ctx.Err() == nil {
				m.log.Warn("blobs cannot be copied now; trying again", "error", err)
			}
			wait = copyAgainAfter
		}
		pace.Sleep(ctx, wait)
	}
}

// mayCopy reports whether this node knows of voters, and is none.
func (m *Members) mayCopy() bool {
	own := m.find(m.id.Node)
	if own == nil || !own.Joining {
		return false
	}
	voters, err := m.node.Voters()
	_, votes := voters[m.id.Node]
	return err == nil && len(voters) > 0 && !votes
}

// gone is what a member that was removed ends with. Its folder may hold the only copy of the operator's key.
func gone(node task.NodeID, dir string) error {
	first := ""
	if dir != "" && fsutil.Exists(filepath.Join(dir, "operator.key")) {
		first = "copy the operator's key, operator.key, out of its data directory, then "
	}
	return fmt.Errorf("node %s was removed from the cluster, and must no longer run; %sjoin with an empty directory under a new --name. "+
		"If the cluster was rescued without this node, keep the old directory, since it may hold results that the survivor lacked", node, first)
}

// mustStop is why this node must not run, as another one answered.
func (m *Members) mustStop(answer joinAnswer, err error) error {
	m.notLost.Store(answer.NotLost)
	if answer.Removed {
		m.removed.Store(true)
		return gone(m.id.Node, m.cfg.Dir)
	}
	return err
}

// outOfTouch is for how many seconds a member knows of no leader before it asks whether it is still one.
const outOfTouch = 5

// watchMembership ends a node that was removed. The log tells it so; or, if it was away then and is asked nothing any
// more, any other member.
func (m *Members) watchMembership(ctx context.Context) error {
	silent := 0
	for {
		if own := m.find(m.id.Node); own != nil && own.Removed {
			m.removed.Store(true)
			return gone(m.id.Node, m.cfg.Dir)
		}
		if !pace.Sleep(ctx, time.Second) {
			return nil
		}
		silent++
		if m.node.Leader() != "" {
			silent = 0
		}
		if silent == 0 || silent%outOfTouch != 0 {
			continue
		}
		for _, p := range m.admitters(ctx) {
			if answer, err := m.askAdmission(ctx, p); err != nil && answer.Stop {
				return m.mustStop(answer, err)
			}
		}
	}
}

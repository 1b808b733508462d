package members

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/answer"
	"github.com/sheafgrid/sheaf/coordinator/consensus"
	"github.com/sheafgrid/sheaf/coordinator/peers"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/task"
)

// standing is how a node stands, as only it can say.
type standing struct {
	Node        task.NodeID `json:"node"`
	Changes     uint64      `json:"changes"` // of the members, that it knows of
	Applied     uint64      `json:"applied"`
	LastContact int64       `json:"last_contact_ms"`
	LogBytes    int64       `json:"log_bytes"`
	DiskFree    int64       `json:"disk_free"`
	Copied      int64       `json:"copied"`
	CopiedBytes int64       `json:"copied_bytes"`
	// Digests are those of its state at entries that all nodes choose.
	Digests []consensus.DigestAt `json:"digests,omitempty"`
	Vitals  *vitals              `json:"vitals,omitempty"`
}

// ownStanding is how this node stands.
func (m *Members) ownStanding() standing {
	s := standing{
		Node: m.id.Node, Changes: m.Changes(), Applied: m.node.Status().Applied, LastContact: -1, DiskFree: -1,
		Copied: m.copied.Blobs.Load(), CopiedBytes: m.copied.Bytes.Load(), Digests: m.node.Digests(), Vitals: m.ownVitals(),
	}
	if d := m.node.LastContact(); d >= 0 {
		s.LastContact = d.Milliseconds()
	}
	if m.cfg.Disk != nil {
		s.LogBytes, s.DiskFree = m.cfg.Disk()
	}
	return s
}

func (m *Members) serveStanding(w http.ResponseWriter, _ *http.Request) {
	answer.SendJSON(w, http.StatusOK, m.ownStanding())
}

// answersSoon is how long a member may take to say how it stands.
const answersSoon = 2 * time.Second

// asked is a member and what it answered.
type asked struct {
	member   state.Member
	standing standing
	err      error
}

// askAll asks members at the same time how they stand.
func (m *Members) askAll(ctx context.Context, members []state.Member) []asked {
	all := make([]asked, len(members))
	var wg sync.WaitGroup
	for i, member := range members {
		wg.Go(func() {
			s, err := m.ask(ctx, member)
			all[i] = asked{member, s, err}
		})
	}
	wg.Wait()
	return all
}

// ask asks a member how it stands, and remembers the answer.
func (m *Members) ask(ctx context.Context, member state.Member) (s standing, err error) {
	if member.Node == m.id.Node {
		return m.ownStanding(), nil
	}
	client := m.cfg.Peers.Client()
	if m.AddressOf(member.Node) == "" {
		client = m.cfg.Peers.ClientAt(member.Node, member.Raft)
	}
	began := time.Now()
	if err = plain(get(ctx, client, peers.URL(member.Node, pathStanding), answersSoon, &s)); err == nil {
		m.heard(s.Vitals, time.Since(began))
		m.seen.note(member.Node, s.Applied)
	}
	if ctx.Err() == nil {
		m.answers.note(member.Node, s, m.node.Status().Applied, err)
	}
	return s, err
}

// plain takes out of a connection's error what only the code of coordinators knows.
func plain(err error) error {
	if errors.Is(err, context.DeadlineExceeded) {
		return fmt.Errorf("timed out after %g s", answersSoon.Seconds())
	}
	if sys, ok := errors.AsType[*os.SyscallError](err); ok {
		return sys.Err
	}
	if u, ok := errors.AsType[*url.Error](err); ok {
		return u.Err
	}
	return err
}

func (m *Members) isSilent(ctx context.Context, member state.Member) bool {
	_, err := m.ask(ctx, member)
	return err != nil && !errors.Is(err, errStarting)
}

// answers are what the other members answered last: whoever opens a page does not wait for those that are silent.
type answers struct {
	mu   sync.Mutex
	last map[task.NodeID]lastAnswer
}

type lastAnswer struct {
	at       time.Time // zero: none since this node started
	silent   bool      // it was asked since, and did not answer
	standing standing
	then     uint64 // the last entry that this node had applied
}

func (a *answers) note(node task.NodeID, s standing, applied uint64, err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.last == nil {
		a.last = map[task.NodeID]lastAnswer{}
	}
	if err != nil && !errors.Is(err, errStarting) {
		was := a.last[node]
		was.silent = true
		a.last[node] = was
		return
	}
	a.last[node] = lastAnswer{at: time.Now(), standing: s, then: applied}
}

func (a *answers) of(node task.NodeID) lastAnswer {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.last[node]
}

// askEvery is how often a node asks the others how they stand.
const askEvery = 5 * time.Second

// askRegularly keeps the answers fresh.
func (m *Members) askRegularly(ctx context.Context) error {
	m.askAll(ctx, m.everybody())
	return pace.Every(ctx, askEvery, func() error {
		m.askAll(ctx, m.everybody())
		return nil
	})
}

// compareEvery is how often a node compares its state with the others'.
const compareEvery = 30 * time.Second

// compareStates ends the node if its state is not that of a majority (R3).
func (m *Members) compareStates(ctx context.Context) error {
	return pace.Every(ctx, compareEvery, func() error {
		voters, err := m.node.Voters()
		if err != nil {
			return nil // it ends
		}
		var others [][]consensus.DigestAt
		for _, q := range m.askAll(ctx, m.all()) {
			if _, votes := voters[q.member.Node]; votes && q.err == nil && q.member.Node != m.id.Node {
				others = append(others, q.standing.Digests)
			}
		}
		end, tell := compareDigests(m.node.Digests(), others).verdict(m.id.Node, len(voters))
		if tell != nil {
			m.log.Error("the coordinators' states differ", "error", tell)
		}
		return end
	})
}

// comparison is what a node's digests say beside those of others.
type comparison struct {
	index uint64      // of the last entry that could be compared; 0: none
	own   task.Digest // after it
	equal int         // other nodes that have the same
	most  task.Digest // the digest that most of the others have instead
	other int         // how many those are
}

// compareDigests compares, at the last entry of which this node and any other have a digest.
func compareDigests(own []consensus.DigestAt, others [][]consensus.DigestAt) (c comparison) {
	theirs := slices.Concat(others...)
	for i := len(own) - 1; i >= 0 && c.index == 0; i-- {
		counts := map[task.Digest]int{}
		for _, d := range theirs {
			if d.Index == own[i].Index {
				c.index, c.own = d.Index, own[i].Digest
				counts[d.Digest]++
			}
		}
		c.equal = counts[c.own]
		for _, d := range theirs { // in a fixed order, and not by the map's
			if d.Index == c.index && d.Digest != c.own && counts[d.Digest] > c.other {
				c.most, c.other = d.Digest, counts[d.Digest]
			}
		}
	}
	return c
}

// verdict is what a node of a cluster of so many voters makes of a comparison: an error that it must end with, or one
// to be told to people, or none.
func (c comparison) verdict(node task.NodeID, voters int) (end, tell error) {
	switch {
	case c.other == 0:
		return nil, nil
	case c.other > voters/2:
		return fmt.Errorf("R3: after entry %d node %s has state %s, but %d of %d coordinators have %s: this node has diverged and must stop; "+
			"keep its data directory for diagnosis, and start a node with an empty directory, a new --name, --join URL and --replace %s",
			c.index, node, c.own.Short(), c.other, voters, c.most.Short(), node), nil
	case c.equal+1 > voters/2:
		return nil, fmt.Errorf("R3: after entry %d the state of %d other coordinators is %s, but the majority, including this node, has %s; the diverged nodes will exit on their own",
			c.index, c.other, c.most.Short(), c.own.Short())
	}
	return nil, fmt.Errorf("R3: after entry %d the coordinators' states differ, and no majority agrees: this node has state %s, but the state is %s on %d other nodes; stop the cluster and restore a backup",
		c.index, c.own.Short(), c.most.Short(), c.other)
}

// readyLag is how many committed entries a node may have to apply and still count as caught up: a moment's work.
const readyLag = 1000

// Ready returns why clients should rather ask another node than this one.
func (m *Members) Ready() error {
	if err := m.node.Waits(); err != nil {
		return err
	}
	s := m.node.Status()
	switch {
	case s.Leader == "":
		return errors.New("no leader is known; a majority of coordinators must be running and able to reach each other")
	case s.Leader == s.Node && !s.Serving:
		return fmt.Errorf("this node was elected leader, and is replaying its log up to entry %d; it has reached entry %d", s.Last, s.Applied)
	case s.Commit == 0: // heartbeats name the leader, but do not carry the commit index
		return errors.New("this node has just started and is waiting for the leader's log, which usually takes under 10 s")
	case s.Commit > s.Applied+readyLag:
		return fmt.Errorf("it is %d entries behind", s.Commit-s.Applied)
	}
	return cmp.Or(m.probe.Get(probeEvery, m.writeProbe), m.cfg.Front.Trouble())
}

// probeEvery is how often the disk is tried, at most.
const probeEvery = 5 * time.Second

// writeProbe writes a file into the data directory, if there is one, and takes it away again.
func (m *Members) writeProbe() error {
	if m.cfg.Dir == "" {
		return nil
	}
	path := filepath.Join(m.cfg.Dir, ".probe")
	err := os.WriteFile(path, []byte("written to see that it can be\n"), 0o600)
	removed := fsutil.RemoveIfExists(path)
	switch {
	case fsutil.IsNoSpace(err):
		return fmt.Errorf("the data directory's disk is full: %w", err)
	case err != nil:
		return fmt.Errorf("cannot write to the data directory: %w", err)
	case removed != nil:
		return fmt.Errorf("cannot delete files in the data directory: %w", removed)
	}
	return nil
}

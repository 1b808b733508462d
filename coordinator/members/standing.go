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
	"sync"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/answer"
	"github.com/sheafgrid/sheaf/coordinator/consensus"
	"github.com/sheafgrid/sheaf/coordinator/peers"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/internal/fsutil"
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
	Vitals  *Vitals              `json:"vitals,omitempty"`
	// Version is the newest cluster version that its program supports. Programs before version 5 send none.
	Version uint16 `json:"version,omitempty"`

	// A testimony has these fields too, for a node that cannot recognize its peers yet.
	Waits string `json:"waits,omitempty"`
	Kept  bool   `json:"alarm,omitempty"`
}

// ownStanding is how this node stands.
func (m *Members) ownStanding() standing {
	s := standing{
		Node: m.id.Node, Changes: m.Changes(), Applied: m.node.Status().Applied, LastContact: -1, DiskFree: -1,
		Copied: m.copied.Blobs.Load(), CopiedBytes: m.copied.Bytes.Load(), Digests: m.node.Digests(), Vitals: m.ownVitals(),
		Waits: errorText(m.node.Waits()), Kept: m.node.Alarm() != nil, Version: state.Newest,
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
		s = m.ownStanding()
		m.answers.note(member.Node, s, consensus.Status{}, nil)
		return s, nil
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
	if errors.Is(err, peers.ErrStarting) || err == nil && s.LastContact < 0 {
		if get(ctx, client, peers.URL(member.Node, pathTestimony), answersSoon, &s) != nil {
			s.Kept = s.Kept || m.answers.of(member.Node).standing.Kept
		}
	}
	if ctx.Err() == nil {
		m.answers.note(member.Node, s, m.node.Status(), err)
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
	return err != nil && !errors.Is(err, peers.ErrStarting)
}

// answers are what the other members answered last: whoever opens a page does not wait for those that are silent.
type answers struct {
	mu   sync.Mutex
	last map[task.NodeID]lastAnswer
}

type lastAnswer struct {
	at        time.Time // zero: none since this node started
	silent    string    // why it has not answered since
	missed    int       // see health.Node.Missed
	outOfDate bool      // the reason is the date of a certificate
	starting  bool
	standing  standing
	then      uint64 // the last entry that this node had applied
}

func (a *answers) note(node task.NodeID, s standing, own consensus.Status, err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.last == nil {
		a.last = map[task.NodeID]lastAnswer{}
	}
	if err != nil && !errors.Is(err, peers.ErrStarting) {
		was := a.last[node]
		was.silent, was.outOfDate = err.Error(), peers.IsWrongDate(err)
		was.missed++
		if own.Leader == "" {
			was.missed = 0
		}
		a.last[node] = was
		return
	}
	a.last[node] = lastAnswer{at: time.Now(), starting: err != nil, standing: s, then: own.Applied}
}

func (a *answers) of(node task.NodeID) lastAnswer {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.last[node]
}

// askEvery is how often a node asks the others how they stand.
const askEvery = 5 * time.Second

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
	return cmp.Or(m.probe.Get(probeEvery, m.writeProbe), m.cfg.Front.Status().Trouble, m.awaitsVote())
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

package consensus

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/sheafgrid/sheaf/coordinator/metrics"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// ErrNotLeader is returned by Propose on a node that does not lead, or has not caught up yet. Nothing was proposed. A
// node cannot tell whether there will be a leader soon.
var ErrNotLeader error = &protocol.Error{Code: protocol.CodeNoLeader, Text: noLeader, RetryMillis: 300}

// ErrUnknown is returned by Propose when leadership was lost on the way: the command may have been applied or not.
// Repeating the same numbered request, to any node, settles it.
var ErrUnknown error = &protocol.Error{Code: protocol.CodeNoLeader, Text: noLeader, RetryMillis: 300}

const noLeader = "the cluster has no leader at the moment; it will elect one within seconds, unless most of its coordinators are down or cannot reach each other"

// ErrOverloaded is returned by Propose when the queue is full. Nothing was proposed.
var ErrOverloaded error = &protocol.Error{
	Code: protocol.CodeOverloaded, Text: "the cluster is overloaded; send the same request again later", RetryMillis: 2000,
}

// ErrUnreachable is returned by AddVoter when no node of that name answers at the address. Nothing was changed.
var ErrUnreachable = errors.New("the leader cannot reach the node")

// Config describes one node.
type Config struct {
	Node   task.NodeID
	Stores Stores
	Timing Timing
	Logger *slog.Logger

	// Lead runs while this node leads. Its context ends when leadership does; it must then return. Nil means nothing to
	// do.
	Lead func(ctx context.Context) error

	// Keeper stores blobs that entries of older versions hold. Nil: they hold none.
	Keeper Keeper

	// Trailing is how many entries stay behind a snapshot at most, for followers that are a little slow: those further
	// behind are sent the snapshot. 0 means 2048.
	Trailing uint64

	// Now reads the monotonic clock that a leader's cluster time runs by, in milliseconds from any point. Nil means the
	// process's own.
	Now func() int64

	// Wall reads this machine's wall clock. Cluster time follows those of a majority. Nil means time.Now.
	Wall func() time.Time

	// Witnesses reaches the other nodes beside raft. Nil: none answers.
	Witnesses Witnesses

	// Refill gets back what the node keeps beside the log, after its folder turned out to be a copy. It is called until
	// it succeeds. Nil: there is nothing.
	Refill func(ctx context.Context) error
}

func (c *Config) validate() error {
	switch {
	case c.Node == "":
		return errors.New("consensus: the node has no name")
	case c.Stores.Log == nil || c.Stores.Stable == nil || c.Stores.Snapshots == nil || c.Stores.Transport == nil:
		return errors.New("consensus: a store is missing")
	case c.Timing.Heartbeat < 10*time.Millisecond || c.Timing.Lease > c.Timing.Heartbeat:
		return fmt.Errorf("consensus: heartbeat %s, lease %s: the heartbeat must be at least 10 ms, and the lease must not exceed it", c.Timing.Heartbeat, c.Timing.Lease)
	case c.Logger == nil:
		return errors.New("consensus: no logger")
	}
	return nil
}

func (c *Config) raft() *raft.Config {
	r := raft.DefaultConfig()
	r.LocalID = raft.ServerID(c.Node)
	r.HeartbeatTimeout, r.ElectionTimeout, r.LeaderLeaseTimeout = c.Timing.Heartbeat, c.Timing.Heartbeat, c.Timing.Lease
	r.CommitTimeout = min(50*time.Millisecond, c.Timing.Heartbeat/10)
	r.MaxAppendEntries = 128 // of up to 512 KiB each, within 10 s
	r.BatchApplyCh = true
	r.ShutdownOnRemove = true
	// raft counts entries; ours hold up to 512 KiB. Snapshots are asked for by bytes (watch.go), and few entries stay
	// behind for slow followers (trailing.go).
	r.SnapshotThreshold = 1 << 40
	r.SnapshotInterval = time.Hour
	r.TrailingLogs = c.Trailing
	r.Logger = hclogTo(c.Logger)
	return r
}

// Stores are what a node keeps its log, votes and snapshots in, and what it talks to its peers through. OpenDir makes
// those of a real node; tests use raft's in-memory ones.
type Stores struct {
	Log       raft.LogStore
	Stable    raft.StableStore
	Snapshots raft.SnapshotStore
	Transport Transport
	Close     []io.Closer // closed, in order, when Run ends
	Dir       string      // where they are, for what an error says
	Copied    bool        // they may be an older copy

	reached *reached     // how far the log has been applied; nil where nothing is kept of that
	fds     *descriptors // nil where no files are opened

	segmentStarts []uint64 // the first entry of each segment but the oldest, when the log was opened

	named bool // addresses carry the name of their node, as a Stream wants them
}

// Transport carries raft's messages. raft finds out by itself whether it can carry the second kind; every transport
// here can.
type Transport interface {
	raft.Transport
	raft.WithPreVote
}

// hclogTo gives raft a logger whose lines go to l, with raft's own level.
func hclogTo(l *slog.Logger) hclog.Logger {
	return hclog.New(&hclog.LoggerOptions{Level: hclog.Info, DisableTime: true, Output: &lineWriter{log: l, told: map[string]*telling{}}})
}

// tellEvery is how often the same complaint is passed on: raft repeats itself several times a second while a peer is
// away.
const tellEvery = time.Minute

// lineWriter turns raft's lines ("[WARN]  text: key=value") into log records.
type lineWriter struct {
	log *slog.Logger

	mu   sync.Mutex
	told map[string]*telling // by the text before the first colon
}

// telling is one complaint: when it was passed on, and how often it came since.
type telling struct {
	at    time.Time
	since int
}

// Write takes one or more whole lines.
func (w *lineWriter) Write(b []byte) (int, error) {
	for line := range bytes.Lines(b) {
		level, text, ok := strings.Cut(strings.TrimSpace(string(line)), "]")
		if !ok {
			level, text = "[INFO", level
		}
		text = strings.TrimSpace(text)
		if beginning.MatchString(text) {
			level = "[INFO"
		}
		switch strings.TrimSpace(strings.TrimPrefix(level, "[")) {
		case "WARN":
			w.complain(slog.LevelWarn, text)
		case "ERROR":
			w.complain(slog.LevelError, text)
		default:
			w.log.Debug("raft", "text", text)
		}
	}
	return len(b), nil
}

// beginning matches complaints that tell of nothing but a beginning: of a node that has no log yet, to which the leader
// then sends it from the first entry on, and of an election by somebody who knew no leader.
var beginning = regexp.MustCompile(`^failed to get previous log: .*\blast-index=0 |^appendEntries rejected, sending older logs: .*\bnext=1$|^heartbeat timeout reached, starting election: .*\blast-leader-id=$`)

// complain passes a complaint on, unless the same was passed on a moment ago.
func (w *lineWriter) complain(level slog.Level, text string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	kind, _, _ := strings.Cut(text, ":")
	t := w.told[kind]
	if t == nil {
		t = &telling{}
		w.told[kind] = t // raft's own texts: there are a few dozen
	}
	now := time.Now()
	if t.since++; now.Sub(t.at) < tellEvery {
		return
	}
	args := []any{"text", text}
	if t.since > 1 {
		args = append(args, "times", t.since)
	}
	w.log.Log(context.Background(), level, "raft", args...)
	*t = telling{at: now}
}

// Measures counts what a node does, for whoever watches it. It is read and written by many goroutines at once.
type Measures struct {
	Propose  metrics.Durations // one command, from Propose until it is applied here
	Apply    metrics.Durations // entries that were committed together
	LogWrite metrics.Durations // one write of entries to the log, synced
	Persist  metrics.Durations // one snapshot, written and synced

	Commands atomic.Uint64 // that were proposed here
	Entries  atomic.Uint64 // applied
	LogBytes atomic.Uint64 // written to the log
	Terms    atomic.Uint64 // in which this node led

	snapshotAt    atomic.Int64 // Unix seconds of the last snapshot; 0: none since the start
	snapshotBytes atomic.Int64
}

// Snapshot is when the last snapshot was written since the start, and how large it was; at is zero where there was
// none.
func (m *Measures) Snapshot() (at time.Time, bytes int64) {
	if s := m.snapshotAt.Load(); s != 0 {
		at = time.Unix(s, 0)
	}
	return at, m.snapshotBytes.Load()
}

// wroteLog counts one write to the log.
func (m *Measures) wroteLog(began time.Time, entries []*raft.Log) {
	m.LogWrite.Since(began)
	bytes := 0
	for _, l := range entries {
		bytes += len(l.Data) + len(l.Extensions)
	}
	m.LogBytes.Add(uint64(bytes))
}

// persisted counts a snapshot.
func (m *Measures) persisted(began time.Time, bytes int64) {
	m.Persist.Since(began)
	m.snapshotAt.Store(time.Now().Unix())
	m.snapshotBytes.Store(bytes)
}

// countingSink counts what is written to a snapshot.
type countingSink struct {
	raft.SnapshotSink
	bytes int64
}

// Write writes on.
func (s *countingSink) Write(b []byte) (int, error) {
	n, err := s.SnapshotSink.Write(b)
	s.bytes += int64(n)
	return n, err
}

// BytesSinceSnapshot is how many bytes of entries were applied since the last snapshot.
func (n *Node) BytesSinceSnapshot() int64 { return n.fsm.unsnapshotted.Load() }

// Measures is what the node has counted since it was opened.
func (n *Node) Measures() *Measures { return &n.measures }

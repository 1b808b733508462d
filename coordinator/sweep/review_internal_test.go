package sweep

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/binary"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/sheafgrid/sheaf/coordinator/archive"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/task"
)

// oldCluster replays the log of a released program, and keeps the sheaves that it seals.
type oldCluster struct {
	Node
	archive.Blobs
	t       *testing.T
	state   *state.State
	sheaves map[task.Digest][]byte
}

func (c *oldCluster) View(fn func(*state.State)) { fn(c.state) }

func (c *oldCluster) ReadAll(_ context.Context, digest task.Digest, _ int64) ([]byte, error) {
	return c.sheaves[digest], nil
}

func (c *oldCluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

// replay applies a log, and calls searched just before each search that the old leader recorded.
func (c *oldCluster) replay(path string, searched func(*state.Revise)) {
	packed, err := os.ReadFile(path)
	c.must(err)
	z, err := gzip.NewReader(bytes.NewReader(packed))
	c.must(err)
	log, err := io.ReadAll(z)
	c.must(err)
	for len(log) > 0 {
		end := 4 + binary.BigEndian.Uint32(log)
		now, commands, err := state.DecodeEntry(log[4:end])
		c.must(err)
		log = log[end:]
		for _, command := range commands {
			switch command := command.(type) {
			case *state.Seal:
				if kept, _ := c.state.Collect(command.Stage, command.Chunk, new(state.SheafRoom)); kept != nil {
					c.sheaves[kept.Digest()] = kept.Encode()
				}
			case *state.Revise:
				searched(command)
			}
		}
		c.state.Apply(now, commands)
	}
}

// upgraded returns a copy of the cluster at the newest version.
func (c *oldCluster) upgraded() *oldCluster {
	var snapshot bytes.Buffer
	frozen := c.state.Freeze()
	defer frozen.Release()
	_, err := frozen.Write(&snapshot)
	c.must(err)
	next := *c
	next.state, err = state.Restore(&snapshot)
	c.must(err)
	var commands []state.Command
	next.state.Members.All(func(m *state.Member) {
		set := &state.SetMember{Member: *m}
		set.Member.Version = state.Newest
		commands = append(commands, set)
	})
	next.state.Apply(c.state.Cluster().Now, append(commands, &state.RaiseVersion{Version: state.Newest}))
	return &next
}

// caught lists the exams for a stage's released results that rest on a host that the old rules caught.
func (c *oldCluster) caught(released *archive.Archive, r *revision) (exams []state.Exam) {
	for i := r.from; i < c.state.Stage(r.stage).Count; i++ {
		chunk, err := released.Chunk(c.t.Context(), r.stage, i/state.ChunkTasks)
		c.must(err)
		if host, caught := c.state.Trust.RestsOnCaught(r.stage, chunk, i); caught {
			exams = append(exams, state.Exam{Index: i, Host: host})
		}
	}
	return exams
}

// A cluster is upgraded while an old job waits to be searched. The converted job has no referee, so its suspects go to
// a vote: first the results of hosts that were caught, then the reductions of results that were corrected.
func TestSuspectsOfAConvertedJob(t *testing.T) {
	paths, _ := filepath.Glob("../state/testdata/old-jobs/*.gz")
	var results, reductions int
	for _, path := range paths {
		old := &oldCluster{t: t, state: state.New(), sheaves: map[task.Digest][]byte{}}
		old.replay(path, func(recorded *state.Revise) {
			if len(recorded.Exams) == 0 {
				return
			}
			c := old.upgraded()
			released := archive.New(c, c, c)
			s := New(c, nil, nil, released, nil, slog.New(slog.DiscardHandler))
			r, due := s.nextRevision(recorded.Stage)
			if !due || r.stage != recorded.Stage {
				t.Fatalf("%s: stage %d is not searched after the conversion", path, recorded.Stage)
			}
			c.must(s.suspects(t.Context(), r))

			want := c.caught(released, r)
			results += len(want)
			for i := r.from; i < r.next; i++ {
				if r.readsCorrection(i) {
					want = append(want, state.Exam{Index: i})
					reductions++
				}
			}
			if !slices.Equal(r.exams, want) {
				t.Errorf("%s: the suspects of stage %d are %v, want %v", path, r.stage, r.exams, want)
			}
		})
	}
	if results == 0 || reductions == 0 {
		t.Errorf("the logs have %d suspect results and %d suspect reductions, want some of each", results, reductions)
	}
}

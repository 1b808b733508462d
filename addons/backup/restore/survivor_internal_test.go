package restore

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/coordinator/consensus"
	"github.com/sheafgrid/sheaf/coordinator/members"
	"github.com/sheafgrid/sheaf/coordinator/peers"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/task"
)

// writeSurvivor returns a node's directory whose last entry has the given term and index.
func writeSurvivor(t *testing.T, id members.Identity, term, index uint64) string {
	t.Helper()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	dir, s := t.TempDir(), state.New()
	s.Apply(1, []state.Command{&state.InitCluster{ID: id.Cluster, Secret: id.Secret, Operator: task.Key{1}}})
	check(id.Write(dir))
	check(consensus.WriteRestored(filepath.Join(dir, "raft"), id.Node, index, s))
	paths, err := filepath.Glob(filepath.Join(dir, "raft", "snapshots", "*", "meta.json"))
	check(err)
	meta, err := os.ReadFile(paths[0])
	check(err)
	check(os.WriteFile(paths[0], regexp.MustCompile(`"Term":\d+`).ReplaceAll(meta, fmt.Appendf(nil, `"Term":%d`, term)), 0o600))
	return dir
}

func TestTheSurvivorIsChosenByTermAndThenByIndex(t *testing.T) {
	key, err := peers.NewKey()
	if err != nil {
		t.Fatal(err)
	}
	id, err := members.NewCluster("n1", nil, key)
	if err != nil {
		t.Fatal(err)
	}
	deposed, behind, best := writeSurvivor(t, id, 3, 90), writeSurvivor(t, id, 4, 50), writeSurvivor(t, id, 4, 60)
	damaged := writeSurvivor(t, id, 9, 99)
	if err := os.RemoveAll(filepath.Join(damaged, "raft", "snapshots")); err != nil {
		t.Fatal(err)
	}
	choose := func(dirs ...string) (*survivor, error) {
		r := &restorer{cfg: Config{File: dirs[0], Others: dirs[1:]}, log: slog.New(slog.DiscardHandler)}
		err := r.chooseSurvivor()
		return r.survivor, err
	}
	for _, dirs := range [][]string{{best, behind, deposed}, {deposed, behind, best}, {damaged, best, deposed}} {
		if got, err := choose(dirs...); err != nil || got.dir != best {
			t.Errorf("chose %+v (%v), want entry 60 of term 4", got, err)
		}
	}
	id.Secret = make([]byte, 32) // as after a restore, which also resets the term
	if _, err := choose(best, writeSurvivor(t, id, 2, 70)); err == nil || !strings.Contains(err.Error(), "at the same time") {
		t.Errorf("nodes from before and after a restore: %v", err)
	}
}

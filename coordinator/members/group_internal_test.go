package members

import (
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/task"
)

func TestGroupTokenNeedsTheKeyAndTheCurrentAuthority(t *testing.T) {
	ours, other := &Group{key: []byte("ours")}, &Group{key: []byte("other")}
	current, beforeRestore := task.Digest{1}, task.Digest{2}
	m := &Members{cfg: Config{Group: ours}, proof: ours.prove(current)}
	for _, c := range []struct {
		group     *Group
		authority task.Digest
		want      bool
	}{{ours, current, true}, {ours, beforeRestore, false}, {other, current, false}} {
		token, err := c.group.token(c.group.prove(c.authority), task.Digest{}, time.Now())
		if err != nil || m.fromGroup(token) != c.want || new(Members).fromGroup(token) {
			t.Errorf("key %s, authority %s: accepted = %v, %v", c.group.key, c.authority.Short(), m.fromGroup(token), err)
		}
	}
	if _, err := ours.token(GroupProof{beforeRestore, m.proof.MAC}, task.Digest{}, time.Now()); err == nil {
		t.Error("a token was made for an authority that the proof does not cover")
	}
}

package coordinatortest

import (
	"errors"

	"github.com/hashicorp/raft"
)

// Copy copies the log and the votes of a node that is down and has written no snapshot. What it returns puts the copy
// back, and empties the node's stores of blobs. A copy of files can be told from the original; an image of a disk
// cannot.
func (c *Cluster) Copy(n *Node) (putBack func(image bool)) {
	c.TB.Helper()
	kept := raft.NewInmemStore()
	last, err := n.raft.Log.LastIndex()
	for i := uint64(1); i <= last; i++ {
		var l raft.Log
		err = errors.Join(err, n.raft.Log.GetLog(i, &l), kept.StoreLog(&l))
	}
	for _, key := range []string{"CurrentTerm", "LastVoteTerm"} {
		v, e := n.raft.Stable.GetUint64([]byte(key))
		err = errors.Join(err, e, kept.SetUint64([]byte(key), v))
	}
	if err != nil {
		c.TB.Fatal(err)
	}
	return func(image bool) {
		n.raft.Log, n.raft.Stable, n.raft.Copied = c.Net.disk(kept), kept, !image
		n.public, n.outputs = blobs(c.TB), blobs(c.TB)
		n.kept = collected(c.TB, n)
	}
}

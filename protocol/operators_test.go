package protocol_test

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"testing"

	"github.com/sheafgrid/sheaf/internal/wire"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// A node's signature holds for what it signed, and for nothing else.
func FuzzReplaceOperator(f *testing.F) {
	node, err := ecdsa.ParseRawPrivateKey(elliptic.P256(), bytes.Repeat([]byte{1}, 32))
	if err != nil {
		f.Fatal(err)
	}
	sender, signed := task.Key{1}, protocol.ReplaceOperator{Lost: task.Key{2}, At: 3}
	if err := signed.Sign(rand.Reader, node, cluster, sender); err != nil || !signed.Verify(cluster, sender) {
		f.Fatalf("a signed request does not verify: %v", err)
	}
	otherKey, otherTime := signed, signed
	otherKey.Lost, otherTime.At = task.Key{3}, 4
	for _, p := range []protocol.ReplaceOperator{signed, otherKey, otherTime, {}} {
		f.Add(wire.Marshal(p))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		var p protocol.ReplaceOperator
		if wire.Unmarshal(b, &p) != nil {
			return
		}
		if p.Verify(cluster, sender) && (p.Lost != signed.Lost || p.At != signed.At) || p.Verify(cluster, task.Key{9}) || p.Verify(task.ClusterID{9}, sender) {
			t.Errorf("%+v verifies", p)
		}
	})
}

package state_test

import (
	"reflect"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

func clusterRef(id task.ClusterID) protocol.ClusterRef {
	return protocol.ClusterRef{ID: id, URLs: []string{"https://partner.test"}, Key: id.String() + "+00000000+" + strings.Repeat("A", 44)}
}

func (w *world) lend(n, share uint8) *state.ChangePartners {
	return &state.ChangePartners{Request: w.request(operator), Add: &protocol.Partner{Cluster: clusterRef(task.ClusterID{'p', n}), Share: share}}
}

func TestPartnersStayWithinLimits(t *testing.T) {
	w := staffed(t)
	w.must(w.lend(0, 50))
	before := w.s.Cluster().Partners
	w.refusedAs(protocol.CodeNotAllowed, &state.ChangePartners{Request: w.request(moderator), Remove: before.Partners[0].Cluster.ID})
	w.refusedAs(protocol.CodeNotAllowed, &state.SetClosing{Request: w.request(moderator)})
	w.refusedAs(protocol.CodeInvalid, w.lend(1, 31))
	self := w.lend(1, 0)
	self.Add.Cluster = clusterRef(w.s.Cluster().ID)
	w.refusedAs(protocol.CodeInvalid, self)
	again := w.must(w.lend(0, 50))
	if !again.Existed || !reflect.DeepEqual(w.copied().Cluster().Partners, before) {
		t.Errorf("refused and repeated requests changed the list to %+v", w.s.Cluster().Partners)
	}
	for n := range uint8(protocol.MaxPartners) {
		w.must(w.lend(n, 5))
	}
	w.refusedAs(protocol.CodeTooLarge, w.lend(protocol.MaxPartners, 0))
	if before.Partners[0].Share != 50 {
		t.Error("a list that a snapshot may share was modified")
	}
	w.audited()
}

func TestPartnerKeyChangesOnlyOnRequest(t *testing.T) {
	w := newWorld(t)
	w.must(w.lend(0, 0))
	change := w.lend(0, 0)
	change.Add.Cluster.Key = strings.ReplaceAll(change.Add.Cluster.Key, "A", "B")
	w.refusedAs(protocol.CodeConflict, change)
	change.Request, change.Remove = w.request(operator), change.Add.Cluster.ID
	w.must(change)
	if got := w.s.Cluster().Partners.Partners; !reflect.DeepEqual(got, []protocol.Partner{*change.Add}) {
		t.Errorf("the partners are %v", got)
	}
}

// A cluster that only borrows has never changed its list.
func TestRestoredEmptyListHasANewVersion(t *testing.T) {
	w := newWorld(t)
	for range 2 {
		before := w.s.Cluster().Partners.Version
		err := w.s.Renew(state.Renewal{Secret: make([]byte, 32), Now: w.now})
		if got := w.copied().Cluster().Partners.Version; err != nil || got <= before {
			t.Errorf("got version %d after %d (%v)", got, before, err)
		}
	}
}

func TestRestoredPartnerListHasANewVersion(t *testing.T) {
	for _, moving := range []bool{false, true} {
		w := newWorld(t)
		successor := task.ClusterID{'s'}
		if moving {
			successor = w.s.Cluster().ID
		}
		w.must(w.lend(0, 10))
		w.must(&state.SetClosing{Request: w.request(operator), Closing: &protocol.Closing{Successor: clusterRef(successor)}})
		backup := w.copied()
		w.must(w.lend(1, 10))
		w.must(w.lend(2, 10))
		err := backup.Renew(state.Renewal{Secret: make([]byte, 32), Now: w.now + 60_000})
		if err != nil {
			t.Fatal(err)
		}
		got, lost := backup.Cluster().Partners, w.s.Cluster().Partners
		if got.Version <= lost.Version || len(got.Partners) != 1 || (got.Closing == nil) != moving {
			t.Errorf("moving=%v: restored %+v after version %d", moving, got, lost.Version)
		}
	}
}

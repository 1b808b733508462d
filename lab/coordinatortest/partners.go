package coordinatortest

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// NewNamed is like New, but the cluster has an ID and a log key of its own, and addresses such as http://n1.NAME.test.
// The name must be lower case, and at most 14 bytes long.
func NewNamed(tb testing.TB, name string, n int) *Cluster {
	tb.Helper()
	return populate(&Cluster{TB: tb, domain: "." + name}, n)
}

// ID returns the cluster's ID. All clusters without a name have the same one.
func (c *Cluster) ID() task.ClusterID {
	id := task.ClusterID{0xc1}
	copy(id[1:], c.domain)
	return id
}

// Ref returns how the cluster identifies itself in its partner list.
func (c *Cluster) Ref() protocol.ClusterRef {
	c.TB.Helper()
	var list protocol.PartnerList
	c.GetJSON(protocol.PathPartners, &list)
	return list.Cluster
}

// Lend makes another cluster a partner, or changes its share, which is a percentage.
func (c *Cluster) Lend(to *Cluster, share uint8) {
	c.TB.Helper()
	c.operate(protocol.PurposeChangePartners, protocol.ChangePartners{Add: &protocol.Partner{Cluster: to.Ref(), Share: share}})
}

// StopLending ends an agreement.
func (c *Cluster) StopLending(to *Cluster) {
	c.TB.Helper()
	c.operate(protocol.PurposeChangePartners, protocol.ChangePartners{Remove: to.ID()})
}

// NameSuccessor publishes a closing notice.
func (c *Cluster) NameSuccessor(successor *Cluster, message string) {
	c.TB.Helper()
	c.operate(protocol.PurposeSetClosing, protocol.SetClosing{Closing: &protocol.Closing{Successor: successor.Ref(), Message: message}})
}

// operate sends an operator's request in a session that does not collide with the test's own Operator.
func (c *Cluster) operate(purpose protocol.Purpose, payload any) {
	c.TB.Helper()
	if c.admin == nil {
		c.admin = c.Operator()
		c.admin.session++
	}
	c.admin.Do(purpose, payload)
}

// Internet returns a transport that reaches the nodes of all the clusters.
func Internet(clusters ...*Cluster) http.RoundTripper { return internet(clusters) }

type internet []*Cluster

func (all internet) RoundTrip(r *http.Request) (*http.Response, error) {
	for _, c := range all {
		if d := (direct{c: c}); d.node(r.URL.Host) != nil {
			return d.RoundTrip(r)
		}
	}
	return nil, fmt.Errorf("dial %s: no such host", r.URL.Host)
}

package account

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// A signature names its cluster only by ID, and any server can claim any ID. A partner that claimed the ID of the user's
// own cluster could replay the user's requests there. Asking for proof of the log key would not help, because the
// partner could relay that too. So the list of known clusters records which addresses came from partner lists.
// A partner or a directory can hand out other addresses too, so their users must also confirm unknown ones.

// ErrFalseClaim is wrapped if an address claims the ID of a cluster that is known to be elsewhere.
var ErrFalseClaim = errors.New("claims the ID of another cluster that you know")

// listedCluster is a partner or a successor that a known cluster has named.
type listedCluster struct {
	Cluster task.ClusterID `json:"cluster"`
	URLs    []string       `json:"urls"` // without fingerprints
}

// maxListed leaves room for former partners, since commands with their addresses may still be in use.
const maxListed = 2 * protocol.MaxPartners

// refreshListed reads the cluster's partner list if it has changed since the cluster was last seen. known is nil on the
// first contact. After a failure, the next command tries again.
func (a *Account) refreshListed(ctx context.Context, known *knownCluster) {
	version := a.Remote.Contact().View.PartnersVersion
	if version == 0 || known != nil && known.ListVersion == version {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, SlowAnswer)
	defer cancel()
	_, _ = a.Partners(ctx)
}

// rememberListed records the addresses in the partner list of a known cluster.
func rememberListed(path string, list *protocol.PartnerList) {
	k := readKnown(path)
	c := k.byID(list.Cluster.ID)
	if c == nil {
		return
	}
	var listed []listedCluster
	for _, ref := range Named(list) {
		listed = append(listed, listedAt(ref.ID, ref.URLs))
	}
	for _, old := range c.Listed {
		current := slices.ContainsFunc(listed, func(l listedCluster) bool { return l.Cluster == old.Cluster && slices.Equal(l.URLs, old.URLs) })
		if !current && old.Cluster != c.Cluster && len(listed) < maxListed { // a withdrawn move must not stay trusted
			listed = append(listed, old)
		}
	}
	c.Listed, c.ListVersion = listed, list.Version
	k.Strangers = k.Strangers || len(listed) > 0
	k.save(path)
}

// ExpectStrangers records that the user has been shown addresses that anybody could have published. From then on,
// Connect refuses an unknown address that claims the ID of a known cluster.
func ExpectStrangers() {
	k := readKnown(knownFile())
	if !k.Strangers {
		k.Strangers = true
		k.save(knownFile())
	}
}

// Named returns a list's partners, followed by its successor if it has one.
func Named(list *protocol.PartnerList) (refs []protocol.ClusterRef) {
	for _, p := range list.Partners {
		refs = append(refs, p.Cluster)
	}
	if list.Closing != nil {
		refs = append(refs, list.Closing.Successor)
	}
	return refs
}

func (k *knownClusters) byID(id task.ClusterID) *knownCluster {
	i := slices.IndexFunc(k.Clusters, func(c knownCluster) bool { return c.Cluster == id })
	if i < 0 {
		return nil
	}
	return &k.Clusters[i]
}

// isListed reports whether any known cluster has named a cluster that matches.
func (k *knownClusters) isListed(match func(listedCluster) bool) bool {
	return slices.ContainsFunc(k.Clusters, func(c knownCluster) bool { return slices.ContainsFunc(c.Listed, match) })
}

// checkClaim returns an error if the address that answered, or another of urls, must not receive signatures for the
// cluster in the answer.
func (k *knownClusters) checkClaim(answer remote.Contact, urls []string) error {
	id := answer.View.Cluster
	if k.isFalseClaim(id, answer.At.Base) {
		return fmt.Errorf("%s %w (%s), so nothing was signed for it. If it really is a new address of that cluster, run any command with an old address first, or delete %s", answer.At.Base, ErrFalseClaim, id, knownFile())
	}
	if k.isUnconfirmed(id, answer.At.Base, urls) {
		return fmt.Errorf("%s %w (%s), so nothing was signed for it. If it really is a new address of that cluster, give it once together with an old address, even one that is gone: --server NEW,OLD", answer.At.Base, ErrFalseClaim, id)
	}
	genuine := knownCluster{Members: answer.View.Members}
	for _, url := range urls {
		if !genuine.has(url) && k.isFalseClaim(id, BaseURL(url)) {
			return fmt.Errorf("%w: %s belongs to cluster %s, but %s comes from a partner list and is not one of its coordinators; give the addresses of only one cluster", remote.ErrMixedClusters, answer.At.Base, id, BaseURL(url))
		}
	}
	return nil
}

func listedAt(id task.ClusterID, urls []string) listedCluster {
	l := listedCluster{Cluster: id}
	for _, url := range urls {
		l.URLs = append(l.URLs, BaseURL(url))
	}
	return l
}

func (k *knownClusters) isFalseClaim(id task.ClusterID, base string) bool {
	here := func(l listedCluster) bool { return slices.Contains(l.URLs, base) }
	owner := k.byID(id)
	if owner == nil { // the user has not been there yet, but one partner may be posing as another
		return k.isListed(func(l listedCluster) bool { return l.Cluster != id && here(l) }) &&
			k.isListed(func(l listedCluster) bool { return l.Cluster == id && !here(l) })
	}
	return k.isListed(here) && !owner.isAt(base)
}

// isUnconfirmed reports whether an address is new for a known cluster, and was given without any of its known addresses.
// A loopback address is the user's own, such as a tunnel.
func (k *knownClusters) isUnconfirmed(id task.ClusterID, base string, given []string) bool {
	owner := k.byID(id)
	return k.Strangers && owner != nil && !owner.isAt(base) && !slices.ContainsFunc(given, owner.has) && !remote.IsLoopback(base)
}

// isAt reports whether the cluster has an address, or is moving there.
func (c *knownCluster) isAt(base string) bool {
	return c.has(base) || slices.ContainsFunc(c.Listed, func(l listedCluster) bool { return l.Cluster == c.Cluster && slices.Contains(l.URLs, base) })
}

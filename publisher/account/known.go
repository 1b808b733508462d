package account

import (
	"cmp"
	"encoding/json"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/internal/userdir"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// knownClusters is the list of clusters that the user has connected to, most recent first. With this list, the address
// of a coordinator that is gone is enough to find the other members. Volunteers' clients keep their own list in their
// journals.
type knownClusters struct {
	Clusters []knownCluster `json:"clusters"`
}

// knownCluster is an entry of that list.
type knownCluster struct {
	Cluster task.ClusterID    `json:"cluster"`
	Given   []string          `json:"given"` // addresses that the user gave for the cluster
	Members []protocol.Member `json:"members"`

	Fingerprint task.Digest `json:"fingerprint,omitzero"` // see remote.Remote.Fingerprint
	Confirmed   []string    `json:"confirmed,omitempty"`  // the given addresses that named it; any server can claim a cluster's ID
}

// Limits on the number of clusters, the addresses of each cluster, and the size of the file.
const (
	maxKnownClusters = 32
	maxKnownGiven    = 16
	maxKnownFile     = 1 << 20
)

// knownFile returns the path of the list.
func knownFile() string { return filepath.Join(userdir.Data(), "clusters.json") }

// readKnown reads the list. A missing or damaged file counts as empty.
func readKnown(path string) (k knownClusters) {
	f, err := os.Open(path)
	if err != nil {
		return k
	}
	defer f.Close()
	if json.NewDecoder(io.LimitReader(f, maxKnownFile)).Decode(&k) != nil {
		return knownClusters{}
	}
	return k
}

// find returns the cluster that last had any of the addresses.
func (k *knownClusters) find(urls []string) (knownCluster, bool) {
	for _, c := range k.Clusters {
		addresses := slices.Clone(c.Given)
		for _, m := range c.Members {
			addresses = append(addresses, BaseURL(m.URL))
		}
		if slices.ContainsFunc(urls, func(u string) bool { return slices.Contains(addresses, BaseURL(u)) }) {
			return c, true
		}
	}
	return knownCluster{}, false
}

// fingerprintFor returns the fingerprint that a cluster named when it last answered at these addresses.
func (k *knownClusters) fingerprintFor(urls []string) task.Digest {
	for _, c := range k.Clusters {
		if !slices.ContainsFunc(urls, func(u string) bool { return !slices.Contains(c.Confirmed, BaseURL(u)) }) {
			return c.Fingerprint
		}
	}
	return task.Digest{}
}

// BaseURL returns an address without its fingerprint, which may have changed.
func BaseURL(url string) string {
	a, err := protocol.ParseAddress(url)
	if err != nil {
		return url
	}
	return a.Base
}

// learn records the members of a cluster, and reports whether anything is new.
func (k *knownClusters) learn(c knownCluster, urls []string) bool {
	for _, u := range urls {
		c.Given = append(c.Given, BaseURL(u))
	}
	if !c.Fingerprint.IsZero() {
		c.Confirmed = slices.Clone(c.Given)
	}
	i := slices.IndexFunc(k.Clusters, func(old knownCluster) bool { return old.Cluster == c.Cluster })
	if i >= 0 {
		old := k.Clusters[i]
		c.Given, c.Fingerprint = union(c.Given, old.Given), cmp.Or(c.Fingerprint, old.Fingerprint)
		if c.Fingerprint == old.Fingerprint {
			c.Confirmed = union(c.Confirmed, old.Confirmed)
		}
		if i == 0 && len(c.Given) == len(old.Given) && slices.Equal(c.Members, old.Members) &&
			c.Fingerprint == old.Fingerprint && len(c.Confirmed) == len(old.Confirmed) {
			return false
		}
		k.Clusters = slices.Delete(k.Clusters, i, i+1)
	}
	c.Given, c.Confirmed = c.Given[:min(len(c.Given), maxKnownGiven)], c.Confirmed[:min(len(c.Confirmed), maxKnownGiven)]
	k.Clusters = append([]knownCluster{c}, k.Clusters[:min(len(k.Clusters), maxKnownClusters-1)]...)
	return true
}

// union appends the elements of old that are not in list.
func union(list, old []string) []string {
	for _, s := range old {
		if !slices.Contains(list, s) {
			list = append(list, s)
		}
	}
	return list
}

// remember saves the members that a cluster reported. The list is only a convenience, so write errors are
// ignored.
func remember(path string, r *remote.Remote, urls []string) {
	members := r.Members()
	if len(members) == 0 {
		return
	}
	k := readKnown(path)
	if !k.learn(knownCluster{Cluster: r.ClusterID(), Members: members, Fingerprint: r.Fingerprint()}, urls) {
		return
	}
	b, err := json.MarshalIndent(k, "", "  ")
	if err != nil || fsutil.MkdirAllSync(filepath.Dir(path), 0o700) != nil {
		return
	}
	_ = fsutil.WriteFileAtomic(path, append(b, '\n'), 0o600)
}

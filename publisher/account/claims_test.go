package account

import (
	"errors"
	"testing"

	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

var homeID, southID, northID, otherID = task.ClusterID{1}, task.ClusterID{2}, task.ClusterID{3}, task.ClusterID{4}

func knownWithPartners() knownClusters {
	return knownClusters{Clusters: []knownCluster{
		{Cluster: otherID, Given: []string{"https://other.test"}, Listed: []listedCluster{{task.ClusterID{9}, []string{"https://home.test"}}}},
		{Cluster: homeID, Given: []string{"https://home.test"}, Listed: []listedCluster{
			{southID, []string{"https://south.test"}}, {northID, []string{"https://north.test"}}, {homeID, []string{"https://moved.test"}},
		}},
	}}
}

func answerFrom(url string, id task.ClusterID) remote.Contact {
	return remote.Contact{At: protocol.Address{Base: BaseURL(url)}, View: protocol.ClusterView{Cluster: id}}
}

func TestSilentPartnerIsNotAFallbackForHome(t *testing.T) {
	k := knownWithPartners()
	err := k.checkClaim(answerFrom("https://home.test", homeID), []string{"https://home.test", "https://south.test"})
	if !errors.Is(err, remote.ErrMixedClusters) {
		t.Errorf("got %v", err)
	}
}

func TestListedAddressCannotClaimAKnownID(t *testing.T) {
	k := knownWithPartners()
	for name, c := range map[string]struct {
		url     string
		claims  task.ClusterID
		refused bool
	}{
		"an honest partner":            {"https://south.test", southID, false},
		"a partner that started anew":  {"https://south.test", task.ClusterID{8}, false},
		"a tunnel to home":             {"http://localhost:1", homeID, false},
		"home after an announced move": {"https://moved.test", homeID, false},
		"home, mislisted by another":   {"https://home.test", homeID, false},
		"a partner as home":            {"https://SOUTH.test/", homeID, true},
		"a partner as a known cluster": {"https://south.test", otherID, true},
		"a partner as another partner": {"https://south.test", northID, true},
	} {
		if err := k.checkClaim(answerFrom(c.url, c.claims), nil); errors.Is(err, ErrFalseClaim) != c.refused {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

func TestPartnerCannotDisplaceHome(t *testing.T) {
	k := knownWithPartners()
	for n := range byte(2 * maxKnownClusters) {
		k.learn(knownCluster{Cluster: task.ClusterID{2, n}, Members: []protocol.Member{{URL: "https://home.test"}}}, []string{"https://south.test"})
	}
	if found, _ := k.find([]string{"https://home.test"}); found.Cluster != homeID {
		t.Errorf("home's address leads to cluster %s", found.Cluster)
	}
}

func TestUnlistedAddressCannotClaimAKnownID(t *testing.T) {
	const home, unknown = "https://home.test", "https://unknown.test"
	list := protocol.PartnerList{Cluster: protocol.ClusterRef{ID: homeID}, Version: 1}
	for name, use := range map[string]func(){
		"browsing": ExpectStrangers,
		"a withdrawn move": func() {
			moving := list
			moving.Closing = &protocol.Closing{Successor: protocol.ClusterRef{ID: homeID, URLs: []string{unknown}}}
			rememberListed(knownFile(), &moving)
			rememberListed(knownFile(), &list)
		},
	} {
		t.Setenv("XDG_DATA_HOME", t.TempDir())
		k := knownClusters{Clusters: []knownCluster{{Cluster: homeID, Given: []string{home}}}}
		k.save(knownFile())
		refuses := func(urls ...string) bool { return k.checkClaim(answerFrom(urls[0], homeID), urls) != nil }
		if refuses(unknown) {
			t.Errorf("a new address was refused before %s", name)
		}
		use()
		k = readKnown(knownFile())
		if !refuses(unknown) || refuses(home) || refuses(unknown, home) || refuses("http://localhost:1") {
			t.Errorf("after %s, only the unknown address by itself should be refused", name)
		}
	}
}

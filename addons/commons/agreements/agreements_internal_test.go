package agreements

import (
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

func TestAddressWarnings(t *testing.T) {
	for _, c := range []struct {
		url     string
		network remote.Network
		want    string
	}{
		{"https://south.test", remote.Internet, ""},
		{"http://south.test", remote.Internet, "plain HTTP"},
		{"https://south.test", remote.LocalNetwork, "private network"},
		{"http://localhost:7710", remote.ThisMachine, "loopback"},
	} {
		got := addressWarnings([]string{c.url}, c.network)
		if len(got) != min(len(c.want), 1) || !strings.Contains(strings.Join(got, ""), c.want) {
			t.Errorf("%s on network %d: got %q, want %q", c.url, c.network, got, c.want)
		}
	}
}

func TestFindPartner(t *testing.T) {
	partner := func(id byte, name, url string) protocol.Partner {
		return protocol.Partner{Cluster: protocol.ClusterRef{ID: task.ClusterID{id}, Name: name, URLs: []string{url}}}
	}
	all := []protocol.Partner{
		partner(1, "b.test", "https://a.test"), partner(2, "South", "https://b.test"), partner(3, "Twin", "https://c.test"), partner(4, "Twin", "https://d.test"),
	}
	for text, want := range map[string]byte{"south": 2, "b.test": 2, "https://A.test/": 1, all[3].Cluster.ID.String(): 4, "Twin": 0, "test": 0, "": 0} {
		got, err := FindPartner(all, text)
		if got.Cluster.ID[0] != want || (err != nil) != (want == 0) {
			t.Errorf("%q: got %v, %v; want partner %d", text, got, err, want)
		}
	}
}

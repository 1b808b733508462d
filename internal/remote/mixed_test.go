package remote_test

import (
	"errors"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

func TestAddressesMustLeadToOneCluster(t *testing.T) {
	cluster := func(id byte, delay time.Duration, members ...string) http.HandlerFunc {
		v := protocol.ClusterView{Cluster: task.ClusterID{id}, Protocol: protocol.Version}
		for _, name := range members {
			v.Members = append(v.Members, member(name, "http://"+name))
		}
		return func(w http.ResponseWriter, r *http.Request) {
			select {
			case <-time.After(delay):
				text(200, "application/json", asJSON(t, v))(w, r)
			case <-r.Context().Done():
			}
		}
	}
	alone, pair := cluster(1, 0, "a"), cluster(1, 0, "a", "b")
	for name, c := range map[string]struct {
		a, b  http.HandlerFunc
		mixed bool
		takes time.Duration
	}{
		"two members":               {pair, pair, false, 0},
		"an alias":                  {alone, alone, false, 0},
		"a dead member":             {pair, nil, false, 0},
		"the second member hangs":   {pair, hang, false, 200 * time.Millisecond},
		"the first member hangs":    {hang, pair, false, 600 * time.Millisecond},
		"an unlisted address hangs": {alone, hang, false, 1500 * time.Millisecond},
		"two clusters":              {alone, cluster(2, 0, "b"), true, 0},
		"a distant cluster":         {alone, cluster(2, time.Second, "b"), true, time.Second},
		"one claims the other":      {pair, cluster(2, 0, "b"), true, 0},
		"a restored copy":           {alone, cluster(1, 0, "b"), true, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			n := newNetwork(t)
			defer n.close()
			n.serve("a:80", c.a)
			if c.b != nil {
				n.serve("b:80", c.b)
			}
			config := n.config("http://a", "http://b")
			config.Cluster = task.ClusterID{}
			r, err := remote.Open(config)
			if err != nil {
				t.Fatal(err)
			}
			began := time.Now()
			_, err = r.Cluster(t.Context())
			if (err != nil) != c.mixed || time.Since(began) > c.takes {
				t.Errorf("%s: got %v after %s", name, err, time.Since(began))
			}
			_, err = r.Cluster(t.Context())
			namesBoth := errors.Is(err, remote.ErrMixedClusters) && strings.Contains(err.Error(), "http://a") && strings.Contains(err.Error(), "http://b")
			if namesBoth != c.mixed {
				t.Errorf("%s: the second call returned %v", name, err)
			}
		})
	}
}

package coordinatortest_test

import (
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sheafgrid/sheaf/lab/coordinatortest"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// visit sends a browser's request to a node, and follows no redirect.
func visit(t *testing.T, c *coordinatortest.Cluster, n *coordinatortest.Node, method, path string, cookies ...*http.Cookie) *http.Response {
	t.Helper()
	r, err := http.NewRequest(method, n.URL+path, http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	for _, cookie := range cookies {
		r.AddCookie(cookie)
	}
	response, err := c.Client().Transport.RoundTrip(r)
	if err != nil {
		t.Fatal(err)
	}
	response.Body.Close()
	return response
}

// signIn returns a party's cookie. A link checker looks at the link first.
func signIn(t *testing.T, c *coordinatortest.Cluster, p *coordinatortest.Party) *http.Cookie {
	t.Helper()
	var v protocol.SignInView
	p.Read(protocol.PathSignIn, &v)
	if got := visit(t, c, c.LeaderNode(), http.MethodHead, "/signin?code="+v.Code).Cookies(); len(got) > 0 {
		t.Fatalf("a HEAD request got the cookie %v", got)
	}
	got := visit(t, c, c.LeaderNode(), http.MethodGet, "/signin?code="+v.Code).Cookies()
	if len(got) != 1 || !strings.HasSuffix(got[0].Name, c.ID().String()) {
		t.Fatalf("got the cookies %v, want one that is named after the cluster", got)
	}
	return got[0]
}

func closeToStrangers(c *coordinatortest.Cluster, member task.Key) {
	c.Operator().Do(protocol.PurposeSetAccess, protocol.SetAccess{MembersOnly: new(true), Approve: member})
	time.Sleep(time.Second) // until the followers know
}

func TestSigningOutEndsCopiesOfTheCookie(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.New(t, 3)
		defer c.Stop()
		member := c.NewPublisher(1).Party
		closeToStrangers(c, member.Public())
		for _, n := range c.Nodes { // followers forward the request
			cookie := signIn(t, c, member)
			if got := visit(t, c, n, http.MethodGet, protocol.PathJobs, cookie).StatusCode; got != http.StatusOK {
				t.Fatalf("%s: status %d after signing in", n.Name, got)
			}
			out := visit(t, c, n, http.MethodPost, "/signout", cookie)
			if got := out.Cookies(); out.StatusCode != http.StatusSeeOther || len(got) != 1 || got[0].MaxAge >= 0 {
				t.Errorf("%s: signing out gave status %d and the cookies %v", n.Name, out.StatusCode, got)
			}
			if got := visit(t, c, n, http.MethodGet, protocol.PathJobs, cookie).StatusCode; got != http.StatusForbidden {
				t.Errorf("%s: status %d for a copy of the cookie", n.Name, got)
			}
		}

		ended, kept := signIn(t, c, member), signIn(t, c, c.Operator())
		visit(t, c, c.LeaderNode(), http.MethodPost, "/signout", ended)
		c.Kill(c.LeaderNode())
		for cookie, want := range map[*http.Cookie]int{ended: http.StatusForbidden, kept: http.StatusOK} {
			if got := visit(t, c, c.LeaderNode(), http.MethodGet, protocol.PathJobs, cookie).StatusCode; got != want {
				t.Errorf("the next leader answers with status %d, want %d", got, want)
			}
		}
	})
}

func TestAClusterForMembersForbidsSharedCaches(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.New(t, 3)
		defer c.Stop()
		member := c.NewPublisher(1, program(t)).Party
		blob := protocol.PathBlobs + task.Sum(program(t)).String()
		if got := visit(t, c, c.LeaderNode(), http.MethodGet, blob).Header.Get("Cache-Control"); !strings.HasPrefix(got, "public") {
			t.Errorf("a public cluster's blob has Cache-Control %q", got)
		}
		closeToStrangers(c, member.Public())
		cookie := signIn(t, c, member)
		for _, n := range c.Nodes {
			for _, path := range []string{blob, blob + "/parts/0/8", protocol.PathLog + "tile/0/000.p/1", protocol.PathLog + "checkpoint", protocol.PathJobs, protocol.PathCluster, "/"} {
				r := visit(t, c, n, http.MethodGet, path, cookie)
				got := r.Header.Get("Cache-Control")
				if r.StatusCode != http.StatusOK || strings.Contains(got, "public") || got != "no-store" && !strings.HasPrefix(got, "private, ") {
					t.Errorf("%s%s: status %d, Cache-Control %q", n.Name, path, r.StatusCode, got)
				}
			}
		}
	})
}

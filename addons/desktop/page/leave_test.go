package page_test

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/addons/desktop/rules"
	"github.com/sheafgrid/sheaf/addons/desktop/steer"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// claim starts a server that claims a cluster ID and lists the project stars. It returns the form that joins it.
func (l *lab) claim(t *testing.T, id task.ClusterID) string {
	var view protocol.ClusterView
	l.GetJSON(protocol.PathCluster, &view)
	view.Cluster, view.Members = id, nil
	mux := http.NewServeMux()
	for path, answer := range map[string]any{protocol.PathCluster: view, protocol.PathProjects: []protocol.ProjectView{{Name: "stars"}}} {
		mux.HandleFunc(path, func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			_ = json.NewEncoder(w).Encode(answer)
		})
	}
	return serve(t, mux, id)
}

// proxy gives the cluster an address that it does not announce, and returns the form that joins it there.
func (l *lab) proxy(t *testing.T) string {
	target, err := url.Parse(l.URLs()[0])
	must(t, err)
	return serve(t, &httputil.ReverseProxy{Transport: l, Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(target) }}, l.id)
}

func serve(t *testing.T, h http.Handler, id task.ClusterID) (form string) {
	server := httptest.NewServer(h)
	t.Cleanup(server.Close)
	return "project=stars&cluster=" + server.URL + "&id=" + id.String()
}

func (l *lab) awaitTotals(c *steer.Client) {
	l.WaitFor("the cluster's reply", func() bool {
		return slices.ContainsFunc(c.Status().Clusters, func(k control.Cluster) bool { return k.ID == l.id && k.Totals != nil })
	})
}

// V2: consent to one address must not bring back a cluster at another.
func TestClaimedIDDoesNotRejoinAFormerCluster(t *testing.T) {
	for position, name := range []string{"first", "additional"} {
		t.Run(name, func(t *testing.T) {
			l := newLab(t)
			genuine, other, impostor := l.proxy(t), l.claim(t, task.ClusterID{7}), l.claim(t, l.id)
			c := l.run(t, t.TempDir())
			_, base, browser := open(t, c)
			for _, form := range slices.Insert([]string{other}, position, genuine) {
				post(t, browser, base+"/join/confirm", own, form, http.StatusOK)
			}
			l.awaitTotals(c)
			must(t, c.Change(t.Context(), control.Change{Leave: []string{control.First, c.Status().Clusters[1].Name}[position]}))

			for _, path := range []string{"/join/confirm", "/join"} {
				contains(t, post(t, browser, base+path, own, impostor, http.StatusUnprocessableEntity), "a cluster that you left")
			}
			if got := c.Status().Clusters; len(got) != 1 {
				t.Fatalf("the client computes for %+v", got)
			}
			post(t, browser, base+"/join/confirm", own, genuine, http.StatusOK)
			l.awaitTotals(c)
		})
	}
}

func TestLeavingTheOnlyCluster(t *testing.T) {
	l, dir := newLab(t), t.TempDir()
	genuine := l.proxy(t)
	c, err := l.client(dir)
	must(t, err)
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	ended := make(chan error, 1)
	go func() { ended <- c.Run(ctx) }()
	_, base, browser := open(t, c)
	post(t, browser, base+"/join/confirm", own, genuine, http.StatusOK)
	l.awaitTotals(c)
	before := c.Status()

	_, body := get(t, browser, base+"/projects")
	contains(t, body, `href="/leave?cluster=first"`)
	_, body = get(t, browser, base+"/leave?cluster=first")
	contains(t, body, "Leave "+before.Clusters[0].Name+"?", "your only cluster")
	post(t, browser, base+"/leave", "cross-site", "cluster=first", http.StatusForbidden)
	post(t, browser, base+"/leave?cluster=first", own, "", http.StatusOK)
	if c.Current().Left {
		t.Fatal("the client left without confirmation")
	}
	for range 2 { // a double click
		contains(t, post(t, browser, base+"/leave", own, "cluster=first", http.StatusOK), "You have left", "Cluster address")
	}
	if s := c.Status(); len(s.Clusters)+len(s.Rules.Projects) > 0 || s.Owner != before.Owner {
		t.Errorf("after leaving: %+v", s)
	}
	if err := c.Change(ctx, control.Change{Allow: []string{"stars"}}); err == nil || !strings.Contains(err.Error(), "sheaf client join") {
		t.Errorf("allowing a project without a cluster: %v", err)
	}
	stop()
	if err := errors.Join(<-ended, c.Close()); !errors.Is(err, context.Canceled) {
		must(t, err)
	}
	if saved, err := rules.Load(c.Rules, &here); err != nil || !saved.Left {
		t.Fatalf("the saved rules are %+v (%v)", saved, err)
	}

	c = l.run(t, dir)
	_, base, browser = open(t, c)
	_, body = get(t, browser, base+"/")
	contains(t, body, "You have left")
	post(t, browser, base+"/join/confirm", own, genuine, http.StatusOK)
	l.awaitTotals(c)
	if got := c.Status().Host; got != before.Host {
		t.Errorf("machine %s came back as %s", before.Host, got)
	}
}

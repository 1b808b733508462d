package page_test

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/addons/desktop/diary"
	"github.com/sheafgrid/sheaf/addons/desktop/rules"
	"github.com/sheafgrid/sheaf/addons/desktop/settings"
	"github.com/sheafgrid/sheaf/addons/desktop/steer"
	"github.com/sheafgrid/sheaf/client"
	"github.com/sheafgrid/sheaf/client/journal"
	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/lab/coordinatortest"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// lab is a real cluster in memory, with the projects stars and cells. It counts a client's requests.
type lab struct {
	*coordinatortest.Cluster
	requests atomic.Int64
	id       task.ClusterID
	address  string                     // the form field that names the cluster
	confirm  string                     // the hidden fields of the second form
	strict   bool                       // clients start without --plain-http
	others   []*coordinatortest.Cluster // that clients can reach too
}

func newLab(t *testing.T) *lab {
	l := &lab{Cluster: coordinatortest.New(t, 1)}
	t.Cleanup(l.Stop)
	publisher := l.NewParty(3000)
	publisher.Do(protocol.PurposeCreateProject, protocol.CreateProject{Name: "stars", Description: "Finds <b>pulsars</b>."})
	publisher.Do(protocol.PurposeCreateProject, protocol.CreateProject{Name: "cells"})
	var view protocol.ClusterView
	l.GetJSON(protocol.PathCluster, &view)
	l.id, l.address = view.Cluster, "cluster="+l.URLs()[0]
	l.confirm = l.address + "&id=" + view.Cluster.String()
	return l
}

func (l *lab) RoundTrip(r *http.Request) (*http.Response, error) {
	l.requests.Add(1)
	if r.URL.Hostname() == "127.0.0.1" { // a server that the test has started
		return http.DefaultTransport.RoundTrip(r)
	}
	return coordinatortest.Internet(append([]*coordinatortest.Cluster{l.Cluster}, l.others...)...).RoundTrip(r)
}

// client returns a client like that of "sheaf client run --setup", and the error from opening it.
func (l *lab) client(dir string) (*steer.Client, error) {
	history, err := diary.Open(filepath.Join(dir, diary.FileName))
	c := &steer.Client{Setup: true, Rules: filepath.Join(dir, "rules.yaml"), Here: here, Diary: history, Config: client.Config{
		Dir: dir, Rules: settings.Usual(&here), Transport: l, PlainHTTP: !l.strict, Sandbox: sandbox.Runner{},
		Random: remote.NewRandom(), Logger: slog.New(slog.DiscardHandler), Observe: func(client.Event) {},
		Feel: func(time.Time, *plan.Conditions) plan.Senses { return here.Senses },
	}}
	if saved, err := rules.Load(c.Rules, &here); err == nil {
		c.Config.Rules = saved
	}
	return c, errors.Join(err, c.Open())
}

// run runs a client until the test ends.
func (l *lab) run(t *testing.T, dir string) *steer.Client {
	t.Helper()
	c, err := l.client(dir)
	must(t, err)
	var running sync.WaitGroup
	running.Go(func() {
		if err := errors.Join(c.Run(t.Context()), c.Close()); err != nil && !errors.Is(err, context.Canceled) {
			t.Error(err)
		}
	})
	t.Cleanup(running.Wait)
	return c
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// post submits a form as a browser would from a site, checks the status, and returns the resulting page.
func post(t *testing.T, browser *http.Client, url, site, form string, status int) string {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, url, strings.NewReader(form))
	must(t, err)
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	r.Header.Set("Sec-Fetch-Site", site)
	answer, err := browser.Do(r)
	must(t, err)
	defer answer.Body.Close()
	body, err := io.ReadAll(answer.Body)
	must(t, err)
	if answer.StatusCode != status {
		t.Fatalf("%s with %s: status %d, want %d\n%s", url, form, answer.StatusCode, status, body)
	}
	return string(body)
}

func contains(t *testing.T, body string, wanted ...string) {
	t.Helper()
	for _, want := range wanted {
		if !strings.Contains(body, want) {
			t.Errorf("the page lacks %q:\n%s", want, body)
		}
	}
}

const own = "same-origin"

// V2: nothing is contacted before the owner's first click, and nothing is joined or allowed before the second.
func TestJoiningNeedsTheOwner(t *testing.T) {
	l := newLab(t)
	c := l.run(t, t.TempDir())
	p, base, browser := open(t, c)
	form := l.confirm + "&project=stars&preset=max&native=stars&allow_native=stars"

	_, body := get(t, browser, base+"/join?login="+p.Login(os.Getuid())+"&"+form)
	contains(t, body, "A link suggested", `value="`+l.URLs()[0]+`"`)
	for _, path := range []string{"/", "/projects", "/results", "/limits", "/join/confirm"} {
		get(t, browser, base+path+"?"+form)
	}
	for _, path := range []string{"/join", "/join/confirm"} {
		post(t, browser, base+path, "cross-site", form, http.StatusForbidden)
		post(t, browser, base+path, "same-site", form, http.StatusForbidden)
		post(t, &http.Client{}, base+path, own, form, http.StatusForbidden)
		post(t, browser, base+path+"?"+form, own, "", http.StatusUnprocessableEntity)
	}
	if n := l.requests.Load(); n > 0 {
		t.Fatalf("%d requests reached the cluster before the owner asked", n)
	}

	body = post(t, browser, base+"/join", own, form+"&project=all&project=gone", http.StatusOK)
	contains(t, body, "Finds &lt;b&gt;pulsars", `value="stars" checked`, `value="cells">`, `value="all">`, `value="standard" checked`, "this cluster: gone")
	for bad, want := range map[string]string{
		l.confirm:                                "at least one project",
		l.confirm + "&project=gone":              "no project",
		l.confirm + "&project=stars&preset=huge": "huge",
		l.address + "&id=other&project=stars":    "A different cluster",
	} {
		contains(t, post(t, browser, base+"/join/confirm", own, bad, http.StatusUnprocessableEntity), want)
	}
	if s := c.Status(); s.Code != control.CodeSetup || len(s.Rules.Projects) > 0 {
		t.Fatalf("before the confirmation: %+v", s)
	}

	post(t, browser, base+"/join/confirm", own, form, http.StatusOK)
	post(t, browser, base+"/join/confirm", own, form, http.StatusOK) // a double click
	l.WaitFor("the client to enroll", func() bool { return c.Status().Enrolled })
	contains(t, post(t, browser, base+"/join", own, l.address, http.StatusOK), "You already compute for", "stars (already allowed)")
	post(t, browser, base+"/join/confirm", own, l.confirm+"&project=cells", http.StatusOK)
	if r := c.Current(); !slices.Equal(r.Allow, []string{"stars", "cells"}) || r.Cores != here.Cores || len(r.Native)+len(r.Clusters) > 0 || r.Left {
		t.Errorf("the rules are %+v", r)
	}
}

func TestSetupSurvivesFailureAndRestart(t *testing.T) {
	l, dir := newLab(t), t.TempDir()
	c, err := l.client(dir)
	must(t, err)
	_, base, browser := open(t, c)
	key := filepath.Join(dir, "account.key")
	must(t, os.WriteFile(key, []byte("damaged"), 0o600))
	contains(t, post(t, browser, base+"/join/confirm", own, l.confirm+"&project=stars", http.StatusUnprocessableEntity), "account.key")
	if _, err := l.client(dir); !errors.Is(err, client.ErrInUse) {
		t.Fatalf("a second client in the same directory: %v", err)
	}
	must(t, os.Remove(key))
	post(t, browser, base+"/join/confirm", own, l.confirm+"&project=stars", http.StatusOK)
	must(t, c.Close()) // its agent never ran

	c = l.run(t, dir)
	l.WaitFor("the restarted client to enroll", func() bool { return c.Status().Enrolled })
}

// For a cluster without encryption, /give tells the owner to run "sheaf client join --plain-http".
func TestSetupRemembersTheOwnersChoice(t *testing.T) {
	l, dir := newLab(t), t.TempDir()
	l.strict = true
	c, err := l.client(dir)
	must(t, err)
	_, base, browser := open(t, c)
	contains(t, post(t, browser, base+"/join/confirm", own, l.confirm+"&project=stars", http.StatusUnprocessableEntity), "--plain-http")
	var view protocol.ClusterView
	l.GetJSON(protocol.PathCluster, &view)
	join := &control.Join{URL: l.URLs()[0], ID: view.Cluster, Weight: 1, Allow: []string{"stars"}}
	must(t, errors.Join(c.Change(t.Context(), control.Change{Join: join}), c.Close()))

	// A coordinator behind a proxy may announce an address that volunteers cannot reach.
	j, err := journal.Open(filepath.Join(dir, "journal.db"))
	must(t, err)
	must(t, errors.Join(j.SetMembers([]protocol.Member{{URL: "https://unreachable.test"}}), j.Close()))
	c = l.run(t, dir)
	l.WaitFor("the restarted client to enroll", func() bool { return c.Status().Enrolled })
}

func TestJoinFlagReplacesTheOwnersChoice(t *testing.T) {
	l, dir := &lab{strict: true}, t.TempDir()
	c, err := l.client(dir)
	must(t, err)
	join := &control.Join{URL: "http://old.test", ID: task.ClusterID{1}, Weight: 1}
	must(t, errors.Join(c.Change(t.Context(), control.Change{Join: join}), c.Close()))
	c.Config.URLs = []string{"https://new.test"}
	agent, err := client.Open(c.Config)
	must(t, err)
	must(t, agent.Close())
	if _, err := l.client(dir); !errors.Is(err, protocol.ErrBadAddress) {
		t.Errorf("got %v, want the old address to be refused", err)
	}
}

func TestFinishEndsSetup(t *testing.T) {
	c, err := new(lab).client(t.TempDir())
	must(t, err)
	ended := make(chan error)
	go func() { ended <- c.Run(t.Context()) }()
	must(t, c.Change(t.Context(), control.Change{Finishing: new(true)}))
	must(t, errors.Join(<-ended, c.Close()))
}

func TestUnsavedChangeIsReportedTruthfully(t *testing.T) {
	l := newLab(t)
	c := l.run(t, t.TempDir())
	_, base, browser := open(t, c)
	post(t, browser, base+"/join/confirm", own, l.confirm+"&project=stars", http.StatusOK)
	must(t, os.WriteFile(c.Rules, []byte("cores: many"), 0o600))
	contains(t, post(t, browser, base+"/pause", own, "", http.StatusUnprocessableEntity), `"alert">The change is in effect`)
	contains(t, post(t, browser, base+"/preset", own, "preset=max", http.StatusUnprocessableEntity), `"alert">Nothing was changed: the rules`)
}

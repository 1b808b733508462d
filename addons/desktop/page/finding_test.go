package page_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/lab/coordinatortest"
	"github.com/sheafgrid/sheaf/protocol"
)

func TestBrowseDuringSetup(t *testing.T) {
	l := newLab(t)
	l.Operator().Do(protocol.PurposeSetProfile, protocol.SetProfile{Name: new("<i>North")})
	web := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, l.URLs()[0]+"\n<img src=x>") }))
	defer web.Close()
	c := l.run(t, t.TempDir())
	_, base, browser := open(t, c)
	get(t, browser, base+"/browse?list="+web.URL)
	post(t, browser, base+"/browse", "cross-site", "list="+web.URL, http.StatusForbidden)
	if l.requests.Load() > 0 {
		t.Fatal("a cluster was contacted before the owner asked")
	}
	const referrer = `name="referrer" value="3"`
	contains(t, post(t, browser, base+"/browse", own, "list="+web.URL, http.StatusOK), "&lt;i&gt;North", "stars", "&lt;img src=x", referrer)
	listed := "&project=stars&referrer=3&key="
	for _, path := range []string{"/join", "/join/confirm"} {
		contains(t, post(t, browser, base+path, own, l.confirm+listed+"wrong", http.StatusUnprocessableEntity), "does not have the key", `name="cluster" value=""`)
	}
	listed += url.QueryEscape(l.Ref().Key)
	contains(t, post(t, browser, base+"/join", own, l.address+listed, http.StatusOK), referrer, `name="key" value="`+l.id.String())
	post(t, browser, base+"/join/confirm", own, l.confirm+listed, http.StatusOK)
	l.awaitTotals(c)
}

// A cluster from a list on the Internet may later resolve to an address on this machine. Here, the lab's transport stands
// for the Internet, and the real one finds the same address on loopback.
func TestListedClusterStaysOutOfThisMachine(t *testing.T) {
	l := newLab(t)
	l.strict = true
	form := l.proxy(t) + "&referrer=1"
	c, err := l.client(t.TempDir())
	must(t, err)
	_, base, browser := open(t, c)
	c.Config.Transport = nil
	contains(t, post(t, browser, base+"/join/confirm", own, form, http.StatusUnprocessableEntity), "own network")
	c.Config.Transport = l
	post(t, browser, base+"/join/confirm", own, form, http.StatusOK)
	must(t, c.Close())

	c.Config.Transport, c.Config.URLs, c.Config.Rules = nil, nil, c.Current()
	l.requests.Store(0)
	must(t, c.Open())
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- c.Run(ctx) }()
	l.WaitFor("the refusal", func() bool { return strings.Contains(c.Status().Text, remote.ErrLocalAddress.Error()) })
	stop()
	must(t, errors.Join(<-ended, c.Close()))
	if n := l.requests.Load(); n > 0 {
		t.Errorf("%d requests reached this machine after the restart", n)
	}
}

func TestPartnerBecomesSuccessor(t *testing.T) {
	const south = "n1.south.test"
	l, other := newLab(t), coordinatortest.NewNamed(t, "south", 1)
	t.Cleanup(other.Stop)
	other.NewParty(3000).Do(protocol.PurposeCreateProject, protocol.CreateProject{Name: "stars", Description: "<i>Other stars"})
	l.others = append(l.others, other)
	l.Lend(other, 20)
	l.NameSuccessor(other, "<i>Thanks")
	c := l.run(t, t.TempDir())
	_, base, browser := open(t, c)
	await := func(state control.PartnerState) {
		l.WaitFor("the partner to be "+string(state), func() bool {
			return slices.ContainsFunc(c.Status().Partners, func(p control.Partner) bool { return p.State == state })
		})
	}
	press := func(path, form string) string {
		post(t, browser, base+path, "cross-site", form, http.StatusForbidden)
		return post(t, browser, base+path, own, form, http.StatusOK)
	}
	press("/join/confirm", l.confirm+"&project=stars")
	await(control.PartnerOff)
	contains(t, press("/partners?turn=on", ""), `aria-checked="false"`, south, "20% from")
	contains(t, press("/partners", "turn=on"), `aria-checked="true"`)
	await(control.PartnerServing)
	_, body := get(t, browser, base+"/")
	contains(t, body, "<b>stars@"+south+"</b>, needs your permission", "is closing")
	contains(t, press("/partners", ""), "may it run here?", "&lt;i&gt;Other stars")
	contains(t, press("/partners", "allow=stars@"+south), ">allowed<")
	contains(t, press("/partners", "deny=stars@"+south), ">denied<")
	contains(t, press("/partners", "deny_partner="+south), "Allow partner")
	contains(t, press("/partners", "allow_partner="+south), "Deny partner")

	_, body = get(t, browser, base+"/projects")
	contains(t, body, `name="shown" value="`+l.id.String())
	home := "cluster=" + l.id.String()
	body = press("/follow", home+"&decline=")
	if strings.Contains(body, "is closing") || strings.Contains(body, "your permission") {
		t.Errorf("the page repeats a question:\n%s", body)
	}
	accept := home + "&accept=" + c.Status().Clusters[0].Closing.Token
	contains(t, press("/follow", home), "&lt;i&gt;Thanks", `value="stars">`, `value="all">`)
	contains(t, post(t, browser, base+"/follow", own, accept, http.StatusUnprocessableEntity), "at least one project")
	for range 2 { // a double click
		press("/follow", accept+"&project=stars")
	}
	if r := c.Current(); !r.Left || len(r.Clusters) != 1 || !r.Clusters[0].Allows("stars") {
		t.Errorf("the rules are %+v", r)
	}
	l.WaitFor("the successor's agent", func() bool {
		all := c.Status().Clusters
		return len(all) == 1 && !all[0].ID.IsZero()
	})
	for _, stale := range []string{"shown=" + l.id.String(), ""} {
		for path, form := range map[string]string{"/native": "&allow=stars", "/project": "&allow=all"} {
			contains(t, post(t, browser, base+path, own, stale+form, http.StatusUnprocessableEntity), "clusters have changed")
		}
	}
	if k := c.Current().Clusters[0]; k.AllowAll || k.AllowsNative("stars") {
		t.Errorf("a page from before the change gave the successor %+v", k)
	}
	shown := "shown=" + c.Status().Clusters[0].ID.String()
	contains(t, press("/project", shown), `name="allow" value="all@`+south)
	contains(t, press("/project", shown+"&allow=all@"+south), "Every project may compute")
}

package coordinatortest_test

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/sheafgrid/sheaf/lab/coordinatortest"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/task"
)

// trustSite trusts an account, and returns it with a function that starts an allocation on one of its nodes.
func trustSite(j *pinnedJob, operator *coordinatortest.Party) (task.Key, func(node uint64, cpu string) *coordinatortest.Host) {
	site := j.c.NewParty(77)
	operator.Do(protocol.PurposeSetSite, protocol.SetSite{Account: site.Public(), Name: "<b>Campus"})
	return site.Public(), func(node uint64, cpu string) *coordinatortest.Host {
		h := j.c.NewHostOf(site, len(j.hosts)+1, func(*task.Task) (task.Exit, map[string]string) { return 0, map[string]string{"stdout": "x\n"} })
		h.Facts.Machine, h.Facts.CPU, h.Native, h.ImageRoom = node, cpu, []string{j.p.Project}, 1<<30
		j.hosts = append(j.hosts, h)
		return h
	}
}

func TestSiteFinishesAPinnedJobAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.New(t, 1)
		defer c.Stop()
		j := preparePinned(t, c)
		site, allocate := trustSite(j, c.Operator())
		plain := j.p.Submit(j.spec)
		j.spec.Check.TrustedSites = true
		j.id = j.p.Submit(j.spec)
		for range 2 {
			if r := allocate(1, intel).Contact(4); len(r.Attempts) > 0 {
				t.Fatal("a single node began tasks that nobody can confirm")
			}
		}
		if v := j.ownView(); !strings.Contains(v.Helps, "same node") {
			t.Errorf("with one node: %s %s", v.WaitsFor, v.Helps)
		}
		allocate(2, amd)
		want := []protocol.SiteResults{{Account: site, Name: "<b>Campus", Results: pinnedTasks}}
		if v := work(t, c, j.id, j.hosts, nil); !slices.Equal(v.Sites, want) {
			t.Errorf("the job has %v, want %v", v.Sites, want)
		}
		j.verify(t)
		shows(t, c, "/jobs/"+j.id.String(), http.StatusOK, "40 results were confirmed within", "&lt;b&gt;Campus", "!<b>Campus")
		shows(t, c, "/shares", http.StatusOK, "&lt;b&gt;Campus", site.String())
		shows(t, c, "/log", http.StatusOK, "is trusted as the site &#34;&lt;b&gt;Campus")

		j.id = plain
		if v := j.ownView(); v.Levels[0].Begun > 0 || !strings.Contains(v.Helps, "--trusted-sites") {
			t.Errorf("the job that did not ask began %d tasks: %s %s", v.Levels[0].Begun, v.WaitsFor, v.Helps)
		}
		var reach protocol.ReachView
		var quote protocol.QuoteView
		needs := protocol.NeedsOf(j.spec, 0)
		j.p.Read(needs.Path(j.p.Project), &reach)
		j.p.Read(protocol.QuotePath(j.p.Project, 1, 1, j.spec.Meter), &quote)
		if reach.Accounts != 1 || reach.WithSites != 2 || reach.AlikeWithSites != 1 || quote.Able != 1 || quote.AbleWithSites != 2 {
			t.Errorf("got the reach %+v, and a quote with %d and %d", reach, quote.Able, quote.AbleWithSites)
		}
	})
}

func TestChainDoesNotReuseRoundsOfARemovedSite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.New(t, 1)
		defer c.Stop()
		j := &pinnedJob{c: c, p: c.NewPublisher(1, program(t)), spec: spec(t, 3, 2)}
		j.spec.Check.TrustedSites = true
		operator := c.Operator()
		site, allocate := trustSite(j, operator)
		allocate(1, intel)
		allocate(2, intel)
		run := func() protocol.JobView {
			return work(t, c, j.p.SubmitChain(task.Step{Name: "only", Job: *j.spec}), j.hosts, nil)
		}
		first, again := run(), run()
		if again.Chain.Reused != 1 || !again.TrustedSites || len(again.Sites) != 1 || again.Sites[0].Results != 3 {
			t.Errorf("the second chain reused %d jobs, and has %v", again.Chain.Reused, again.Sites)
		}

		operator.Do(protocol.PurposeSetSite, protocol.SetSite{Account: site})
		j.joinWith(intel, j.hosts[0].Compute)
		if v := run(); v.Chain.Reused != 0 || len(v.Sites) > 0 {
			t.Errorf("after the removal, the chain reused %d jobs, and has %v", v.Chain.Reused, v.Sites)
		}
		chain, err := protocol.DecodeChain(c.Get(protocol.SpecPath(first.Job)))
		if err != nil {
			t.Fatal(err)
		}
		dir := t.TempDir()
		if _, err := publisher.FetchChain(t.Context(), fetched{c}, &first, chain, dir, publisher.FetchOptions{}); err != nil {
			t.Fatal(err)
		}
		report, err := publisher.VerifyChain(t.Context(), dir, publisher.VerifyOptions{})
		if err != nil || len(report.Sites) != 1 || report.Sites[0].Results != 3 || !report.Sites[0].Removed {
			t.Errorf("got %+v, %v", report, err)
		}
		c.Check()
	})
}

func TestLeaderChecksSiteNames(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.New(t, 1)
		defer c.Stop()
		admin := c.Operator()
		admin.Do(protocol.PurposeSetSite, protocol.SetSite{Account: task.Key{1}, Name: "école"})
		admin.Do(protocol.PurposeSetSite, protocol.SetSite{Account: task.Key{1}, Name: "École"})
		for name, want := range map[string]string{"ÉCOLE": "another trusted site", "two\nlines": "not printable"} {
			wantProfileRefusal(t, admin, protocol.PurposeSetSite, protocol.SetSite{Account: task.Key{2}, Name: name}, want)
		}
	})
}

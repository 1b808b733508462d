package steer

import (
	"bytes"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/client"
	"github.com/sheafgrid/sheaf/internal/integrity/publiclog"
	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/internal/text/textfile"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// review asks what following would do.
func (v *lentMachine) review(notice []byte) *control.Succession {
	v.w.Helper()
	s, err := v.Follow(v.w.Context(), control.Follow{Notice: notice})
	v.w.must(err)
	return s
}

func (v *lentMachine) follow(projects ...string) {
	v.w.Helper()
	_, err := v.Follow(v.w.Context(), control.Follow{Accept: v.review(nil).Token, Allow: projects})
	v.w.must(err)
}

func (v *lentMachine) refuses(q control.Follow, want string) {
	v.w.Helper()
	_, err := v.Follow(v.w.Context(), q)
	if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "the log failed") {
		v.w.Errorf("got %v, want an error with %q", err, want)
	}
}

func (v *lentMachine) awaitList(h *hub) {
	v.w.Helper()
	v.within(time.Minute, "the list arrives", func() bool { return v.ListOf(h.ID()) != nil })
}

func (v *lentMachine) isAsked() bool {
	return slices.ContainsFunc((&notifier{client: v.Client}).needs(v.w.Context()), func(n need) bool { return strings.Contains(n.text, "sheaf client follow") })
}

func TestFollowAfterHomeIsGone(t *testing.T) {
	inCommons(t, func(w *commons, home, away *hub) {
		homeDone := w.submit(home, 1, 40*time.Second)
		w.submit(away, 1, time.Second)
		chosenDone := w.submit(away, 1, time.Second)
		v := w.volunteer(home, 1, "project-1")
		v.do(control.Change{AllowNative: []string{"project-1"}})
		v.awaitList(home)
		home.NameSuccessor(away.Cluster, "Thank you!")
		w.must(v.Appear(w.Context(), "Ada", "Physics Club"))
		v.within(20*time.Second, "the log asks", func() bool { return v.count(client.EventClosing, "") == 1 })
		home.locked(func() { home.cut = true })
		v.within(time.Minute, "a result is ready", func() bool { return v.count(client.EventComputed, "project-1") == 1 })
		v.restart()
		if !v.isAsked() {
			w.Error("the owner is not asked after a restart")
		}
		_, err := v.Follow(w.Context(), control.Follow{Decline: true})
		w.must(err)
		v.restart()
		s, account := v.review(nil), v.Status().Owner
		if n, _ := away.seen(); n > 0 || v.isAsked() || len(s.Suggested) > 0 || s.ListedAs != "Ada" {
			w.Errorf("after declining: %d signed requests, %+v", n, s)
		}
		v.refuses(control.Follow{Accept: s.Token}, "at least one project")

		v.follow("project-2")
		v.restart()
		v.within(time.Minute, "the chosen project's job ends", chosenDone)
		v.within(time.Minute, "the name and team arrive", func() bool {
			return v.Status().Listing() == control.Listing{Name: "Ada", Team: "Physics Club"}
		})
		got := v.Status()
		if got.Owner != account || len(got.Clusters) != 1 || got.Clusters[0].Referrer != remote.Internet || got.Rules.ProjectsText() != "project-2@"+away.address {
			w.Errorf("after following: %+v", got)
		}
		if m := v.memberships.of(away.ID()); m.FoundIn != remote.Internet {
			w.Errorf("the successor's network was not recorded: %+v", m)
		}
		home.locked(func() { home.cut = false })
		v.within(time.Minute, "home gets its result", homeDone)
	})
}

func TestFollowChecksTheNotice(t *testing.T) {
	inCommons(t, func(w *commons, home, away *hub) {
		third, admin := w.hub("third"), home.Operator()
		v := w.volunteer(home, 1)
		v.awaitList(home)
		v.refuses(control.Follow{}, "none of your clusters")
		v.refuses(control.Follow{Notice: home.Get(protocol.PathSignedPartners)}, "names no successor")
		home.NameSuccessor(third.Cluster, "")
		stale, staleToken := home.Get(protocol.PathSignedPartners), v.review(nil).Token
		admin.Do(protocol.PurposeSetClosing, protocol.SetClosing{})
		v.refuses(control.Follow{Notice: stale}, "withdrawn")

		home.locked(func() { home.cut = true })
		home.NameSuccessor(away.Cluster, "Bye")
		genuine := home.Get(protocol.PathSignedPartners)
		forged := w.withNewKey(protocol.PartnerList{Cluster: home.Ref(), Version: 1 << 31, Closing: &protocol.Closing{Successor: third.Ref()}})
		v.refuses(control.Follow{Notice: forged}, "may be forged")
		v.refuses(control.Follow{Notice: bytes.Replace(genuine, []byte("Bye"), []byte("Hi!"), 1)}, "modified")
		v.refuses(control.Follow{Notice: genuine[:len(genuine)/2]}, "truncated")
		v.refuses(control.Follow{Notice: third.Get(protocol.PathSignedPartners)}, "does not compute for")
		v.refuses(control.Follow{}, "none of your clusters")
		crlf := bytes.ReplaceAll(append(genuine, '\n'), []byte("\n"), []byte("\r\n"))
		for _, mark := range []string{"\xff\xfe", "\ufeff", ""} {
			if s := v.review(textfile.Like([]byte(mark), crlf)); s.Message != "Bye" || !slices.Equal(s.Suggested, []string{control.All}) {
				w.Errorf("with the mark %q: %+v", mark, s)
			}
		}
		v.refuses(control.Follow{Notice: stale}, "replaced by a newer")
		v.refuses(control.Follow{Accept: staleToken, Allow: []string{control.All}}, "different successor")

		token := v.review(nil).Token
		impostor := w.withNewKey(protocol.PartnerList{Cluster: away.Ref()})
		away.locked(func() { away.list = impostor })
		v.refuses(control.Follow{Accept: token, Allow: []string{control.All}}, "does not have the key")
		if r := v.Current(); r.Left || len(r.Clusters) > 0 {
			w.Errorf("the rules changed: %+v", r)
		}
	})
}

func TestFollowToAPartnerKeepsDenials(t *testing.T) {
	inCommons(t, func(w *commons, home, away *hub) {
		home.Lend(away.Cluster, 0)
		done := w.submit(away, 4, 5*time.Second)
		away.NewParty(3000).Do(protocol.PurposeCreateProject, protocol.CreateProject{Name: "unwanted"})
		v := w.volunteer(home, 1)
		v.within(time.Minute, "the partner's task runs", func() bool { return v.partner(away).Runs == 1 })
		v.do(control.Change{Deny: []string{"unwanted@" + away.address}})
		home.NameSuccessor(away.Cluster, "")
		v.follow(v.review(nil).Suggested...)
		v.within(time.Minute, "the job ends", done)
		v.within(time.Minute, "it is no longer a partner", func() bool { return len(v.Status().Partners) == 0 })
		if got := v.Status().Rules.ProjectsText(); got != "project-1@"+away.address {
			w.Errorf("the projects are %s", got)
		}
	})
}

func TestFollowToAJoinedClusterAndBack(t *testing.T) {
	inCommons(t, func(w *commons, home, away *hub) {
		v := w.volunteer(home, 1)
		v.awaitList(home)
		v.do(control.Change{Join: &control.Join{URL: away.URLs()[0], ID: away.ID(), Weight: 3, Allow: []string{"stars"}}})
		v.awaitList(away)
		home.NameSuccessor(away.Cluster, "")
		v.follow(v.review(nil).Suggested...)
		if s := v.Status(); len(s.Clusters) != 1 || s.Rules.ProjectsText() != "stars@"+away.address {
			w.Errorf("after following: %+v", s)
		}
		away.NameSuccessor(home.Cluster, "")
		v.follow(control.All)
		v.within(time.Minute, "home's job ends", w.submit(home, 1, time.Second))
		if r := v.Current(); r.Left || r.First != 3 || len(r.Clusters) > 0 {
			w.Errorf("after coming back: %+v", r)
		}
	})
}

func TestSuccessorsProjectsNeedNoAddress(t *testing.T) {
	inCommons(t, func(w *commons, home, away *hub) {
		w.submit(away, 1, time.Second)
		w.submit(away, 1, time.Second)
		v := w.volunteer(home, 1)
		v.awaitList(home)
		home.NameSuccessor(away.Cluster, "")
		v.follow(control.All)
		v.awaitList(away)
		v.do(control.Change{Deny: []string{"project-1"}})
		if got := v.Status().Rules.ProjectsText(); got != "project-2@"+away.address {
			w.Errorf("the projects are %s", got)
		}
	})
}

func TestFollowAMove(t *testing.T) {
	for _, first := range []bool{true, false} {
		inCommons(t, func(w *commons, home, away *hub) {
			mover, project := away, "project-1@"+away.address
			if first {
				mover, project = home, "project-1"
			}
			w.hubs = append(w.hubs, &hub{Cluster: mover.Cluster, address: "new.test"})
			done := w.submit(mover, 1, 10*time.Second)
			v := w.volunteer(home, 1)
			v.awaitList(home)
			v.do(control.Change{Join: &control.Join{URL: away.URLs()[0], ID: away.ID(), Weight: 1, Allow: []string{control.All}}})
			v.awaitList(away)
			hosts := func() (keys []task.Key) {
				for _, m := range v.members() {
					keys = append(keys, m.agent.Status().HostKey)
				}
				return keys
			}
			before, to := hosts(), mover.Ref()
			to.URLs = []string{"http://new.test"}
			mover.Operator().Do(protocol.PurposeSetClosing, protocol.SetClosing{Closing: &protocol.Closing{Successor: to}})
			v.review(nil)
			mover.locked(func() { mover.cut = true })
			v.within(time.Minute, "a result is ready", func() bool { return v.count(client.EventComputed, project) == 1 })
			v.follow()
			v.within(9*time.Second, "the result arrives without being recomputed", done)
			v.restart()
			v.within(time.Minute, "another job ends", w.submit(mover, 1, time.Second))
			if v.isAsked() || !slices.Equal(hosts(), before) {
				w.Errorf("after the move: %+v", v.Status())
			}
		})
	}
}

func TestListedImpostorCannotChangePermissionsAtHome(t *testing.T) {
	inCommons(t, func(w *commons, home, _ *hub) {
		w.hubs = append(w.hubs, &hub{Cluster: home.Cluster, address: "impostor.test"})
		v := w.volunteer(home, 1, "stars")
		v.awaitList(home)
		for i, url := range []string{"http://impostor.test", home.URLs()[0]} {
			_, err := v.JoinListed(w.Context(), control.Listed{URLs: []string{url}, Referrer: remote.Internet, Allow: []string{control.All}})
			if genuine := i == 1; (err == nil) != genuine || v.Current().AllowAll != genuine {
				w.Errorf("%s: got %v, and %s", url, err, v.Status().Rules.ProjectsText())
			}
		}
		v.stop()
		v.all[0].agent = nil // as when it cannot be reopened
		_, err := v.JoinListed(w.Context(), control.Listed{URLs: []string{"http://impostor.test"}, Allow: []string{control.All}})
		if err == nil || len(v.Current().Clusters) > 0 {
			w.Errorf("the impostor became an additional cluster: %v", err)
		}
	})
}

func TestMoveWithANewKeyComesWithAWarning(t *testing.T) {
	inCommons(t, func(w *commons, home, _ *hub) {
		to := home.Ref()
		to.URLs = []string{"http://new.test"}
		signed := w.withNewKey(protocol.PartnerList{Cluster: to})
		list, err := publiclog.OpenPartners(signed)
		w.must(err)
		w.hubs = append(w.hubs, &hub{Cluster: home.Cluster, address: "new.test", list: signed})
		home.Operator().Do(protocol.PurposeSetClosing, protocol.SetClosing{Closing: &protocol.Closing{Successor: list.Cluster}})
		v := w.volunteer(home, 1)
		v.awaitList(home)
		home.locked(func() { home.cut = true })
		if got := v.review(nil).Effects(); !strings.Contains(got[0], "new key") {
			w.Errorf("the owner is told: %q", got)
		}
	})
}

func TestTodaysCreditKeepsUpWithTheTotal(t *testing.T) {
	inCommons(t, func(w *commons, home, _ *hub) {
		w.submit(home, 3, time.Second)
		v := w.volunteer(home, 1)
		var total protocol.Tally
		v.within(20*time.Second, "credit is confirmed", func() bool {
			total, _, _ = v.Status().Tallies()
			return total.Valid == 3
		})
		if days := v.Energy(); len(days) != 1 || days[0].Credit != total.Credit {
			w.Errorf("the days are %+v, but the total is %d", days, total.Credit)
		}
	})
}

func TestBatchClientIsToldTheAddressToJoin(t *testing.T) {
	inCommons(t, func(w *commons, home, away *hub) {
		home.NameSuccessor(away.Cluster, "")
		v := w.volunteer(home, 1)
		v.awaitList(home)
		if got := v.closerOf(v.members()[0]).advice(true); !strings.HasSuffix(got, "--join to "+away.Ref().URLs[0]) {
			w.Error(got)
		}
	})
}

func TestMachineThatLeavesIsRetired(t *testing.T) {
	inCommons(t, func(w *commons, home, away *hub) {
		v := w.volunteer(home, 2)
		counts := func(h *hub, want int) {
			w.Helper()
			time.Sleep(time.Minute)
			var page protocol.MachinesPage
			var quote protocol.QuoteView
			var reach protocol.ReachView
			h.Operator().Read(protocol.PathMachines, &page)
			h.Operator().Read(protocol.QuotePath("new", 1, 1, 1), &quote)
			h.Operator().Read(protocol.PathReach+"new?meter=1", &reach)
			listed, cores := len(page.Machines), quote.Cores
			if listed != want || reach.Machines != want || int(cores) != 2*want {
				w.Fatalf("%d machines are listed and %d in reach, with %d cores; want %d machines", listed, reach.Machines, cores, want)
			}
		}
		home.Lend(away.Cluster, 0)
		v.within(time.Minute, "the partner's job ends", w.submit(away, 2, time.Second))
		former := v.borrowers()[0].agent
		home.StopLending(away.Cluster)
		counts(away, 0)
		home.Lend(away.Cluster, 0)
		counts(away, 1)
		if got := v.partner(away).Totals; got.Account.Valid != 2 || v.holds(former) {
			w.Errorf("want the account's two results, and a new agent: %+v", got)
		}
		v.do(control.Change{Partners: new(false)})
		counts(away, 0)
		v.do(control.Change{Partners: new(true)})
		counts(away, 1)
		home.NameSuccessor(away.Cluster, "")
		v.follow(control.All)
		counts(home, 0)
		before, _ := home.seen()
		v.restart()
		counts(away, 1)
		if after, _ := home.seen(); after != before {
			w.Error("the former home was contacted after a restart")
		}
	})
}

package coordinatortest_test

import (
	"flag"
	"fmt"
	"net/http/httptest"
	"os"
	"os/exec"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sheafgrid/sheaf/addons/site/download"
	"github.com/sheafgrid/sheaf/cmd/sheaf/fullnode"
	"github.com/sheafgrid/sheaf/coordinator"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/lab/coordinatortest"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/charter"
)

var (
	browser  = flag.Bool("browser", false, "try the site in Chromium (.ci/browser/site.mjs)")
	pictures = flag.String("pictures", "", "with -browser: folder for pictures of all pages")
)

// hostile is what somebody calls himself who would like to run something in others' browsers.
const hostile = `<img src=x onerror="document.title='broken'">`

// named enrols a host under names of its owner's choice.
func named(c *coordinatortest.Cluster, n int, name string, compute func(*task.Task) (task.Exit, map[string]string), facts protocol.HostFacts) *coordinatortest.Host {
	h := &coordinatortest.Host{Party: c.NewParty(1000 + n), Compute: compute, Facts: facts}
	account := c.NewParty(2000 + n)
	h.Do(protocol.PurposeEnrol, protocol.Enrol{
		Account: account.Public(), AccountName: name, HostName: name, Certificate: protocol.Certify(account.Key, h.Public()), Facts: facts,
	})
	return h
}

// TestSiteInABrowser shows a cluster at work to a real browser.
func TestSiteInABrowser(t *testing.T) {
	if !*browser {
		t.Skip("needs Chromium and node: -args -browser")
	}
	offer, err := download.Running()
	if err != nil {
		t.Fatal(err)
	}
	defer offer.Close()
	c := coordinatortest.NewOf(t, 3, func(p *coordinator.Parts) { p.Addons = fullnode.Addons{Downloads: offer} })
	defer c.Stop()
	describe := func(p *coordinatortest.Publisher, text string) {
		p.Do(protocol.PurposeCreateProject, protocol.CreateProject{Name: p.Project, Description: text})
	}
	proteins, odd := c.NewPublisher(1, program(t)), c.NewPublisher(2, program(t))
	c.NewPublisher(3) // says nothing of itself
	operator := c.Operator()
	operator.Do(protocol.PurposeVouch, protocol.Vouch{Account: proteins.Public()})
	operator.Do(protocol.PurposeAdmit, protocol.Admit{Project: odd.Project, Class: charter.Education})
	describe(proteins, "How proteins of rare diseases fold, to find out where a medicine could hold on to them.")
	describe(odd, hostile)

	machine := func(system, arch string, cores uint16) protocol.HostFacts {
		return protocol.HostFacts{Client: "test", OS: system, Arch: arch, Cores: cores, Memory: 4 << 30}
	}
	hosts := []*coordinatortest.Host{
		named(c, 1, "Ada", epidemic, machine("linux", "amd64", 8)), named(c, 2, hostile, epidemic, machine("windows", "amd64", 4)),
		named(c, 3, "Public library of Northtown", epidemic, machine("linux", "arm64", 16)), named(c, 4, "brave-otter-12", liar, machine("darwin", "arm64", 4)),
	}
	for n, name := range []string{"Ada", hostile, "Public library of Northtown"} { // the fourth does not want to be listed
		c.NewParty(2001+n).Do(protocol.PurposeAppear, protocol.Appear{Name: name, Team: []string{"engines", "engines", ""}[n]})
	}
	crowd := func() { // enough machines to be seen on the map; they only say that they are there
		n := 10
		for _, in := range []protocol.CountryHosts{{Country: "DE", Hosts: 12}, {Country: "US", Hosts: 110}, {Country: "BR", Hosts: 30}, {Country: "NZ", Hosts: 10}, {Country: "FR", Hosts: 4}, {Hosts: 11}} {
			for range in.Hosts {
				facts := machine("linux", "amd64", 2)
				facts.Region = in.Country
				named(c, n, "", honest, facts)
				n++
			}
		}
	}
	submit := func(p *coordinatortest.Publisher, name string, tasks int64) task.JobID {
		s := spec(t, tasks, 2)
		s.Name = name
		return p.Submit(s)
	}
	var done task.JobID
	for day := range 5 { // each with an account in the public log
		if day == 4 {
			crowd()
		}
		done = submit(proteins, fmt.Sprint("folding, first look, part ", day+1), 10+int64(10*day))
		work(t, c, done, hosts, nil)
		work(t, c, submit(odd, "lesson", 4+int64(5*day)), hosts, nil)
		c.Skip(24 * time.Hour)
	}
	work(t, c, submit(odd, "homework", 12), hosts, nil) // with wrong results, for the chart of the last hours
	betas := strings.Fields("0.10 0.15 0.20 0.25 0.30 0.35 0.40 0.50 0.60 0.70")
	sweep := work(t, c, proteins.Submit(sweepSpec(t, betas...)), hosts[:3], nil).Job
	undecided := sweepSpec(t, betas...)
	undecided.Check.Replicate = 7 // more than those who compute can agree on, so it runs to the end of the test
	sweepRuns := proteins.Submit(undecided)
	strange := submit(odd, hostile, 60)
	gone := submit(proteins, "folding, wrong settings", 5000)
	proteins.Do(protocol.PurposeCancel, protocol.Cancel{Job: gone})
	runs := submit(proteins, "folding, all 12,000 shapes", 12_000)
	rounds := task.Step{Name: "fit", Job: *spec(t, 1, 1), Rounds: 5000}
	rounds.Job.Args = []string{"0.{round}", "0.05", "1"}
	chain := odd.SubmitChain(rounds, step(t, "plot", "x", "", 0, "fit"))

	server := httptest.NewServer(c.Leader().Handler())
	defer server.Close()
	defer server.CloseClientConnections()
	node := exec.CommandContext(t.Context(), "node", "../../.ci/browser/site.mjs", server.URL, proteins.Project, odd.Project, done.String(), runs.String(), strange.String(), sweep.String(), sweepRuns.String(), chain.String(), *pictures)
	node.Stdout, node.Stderr = os.Stdout, os.Stderr
	if err := node.Start(); err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- node.Wait() }()
	for i := 0; ; i++ {
		hosts[i%len(hosts)].Contact(3)
		select {
		case err := <-ended:
			if err != nil {
				t.Error(fmt.Errorf("the browser found something wrong: %w", err))
			}
			return
		case <-time.After(300 * time.Millisecond):
		}
	}
}

// A node that is still joining is missing from the list of coordinators, but its pages need its address.
func TestAJoiningNodeShowsItsAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.NewOn(t, 1, coordinatortest.NewNetwork(1))
		defer c.Stop()
		c.Net.Hold("/internal/v1/blobs") // it cannot vote until it has copied them
		joined := make(chan struct{})
		go func() { c.Add(""); close(joined) }()
		time.Sleep(10 * time.Second) // of virtual time: it has caught up with the log
		joiner := c.Newest()
		var view protocol.ClusterView
		c.GetJSON(protocol.PathCluster, &view)
		if len(view.Members) != 1 {
			t.Errorf("the new node is already listed: %v", view.Members)
		}
		link, page := joiner.URL+protocol.PathJoin+strings.Repeat("A", 26), httptest.NewRecorder()
		joiner.Running().Handler().ServeHTTP(page, httptest.NewRequest("GET", link, nil))
		if !strings.Contains(page.Body.String(), link) {
			t.Errorf("the page lacks the invitation's link:\n%s", page.Body)
		}
		c.Net.Hold("")
		<-joined
	})
}

func TestTheLiveFeedEndsWhenAClusterClosesToStrangers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.New(t, 1)
		defer c.Stop()
		c.WaitFor("version 4", func() (raised bool) {
			c.Leader().State(func(s *state.State) { raised = s.Version() >= 4 })
			return raised
		})
		viewer := httptest.NewRequestWithContext(t.Context(), "GET", protocol.PathLive, nil)
		ended := make(chan struct{})
		go func() { c.Leader().Handler().ServeHTTP(httptest.NewRecorder(), viewer); close(ended) }()
		endsWithin := func(d time.Duration) bool {
			select {
			case <-ended:
				return true
			case <-time.After(d):
				return false
			}
		}
		if endsWithin(time.Minute) {
			t.Fatal("the feed of a public cluster ended")
		}
		c.Operator().Do(protocol.PurposeSetAccess, protocol.SetAccess{MembersOnly: new(true)})
		if !endsWithin(time.Minute) {
			t.Error("a stranger still gets the feed")
		}
	})
}

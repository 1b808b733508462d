package web_test

import (
	"bytes"
	"compress/gzip"
	"io/fs"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/addons/site/web"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher/lineage"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/charter"
)

func write(t *testing.T, page web.Page) string {
	t.Helper()
	var b bytes.Buffer
	if err := web.Write(&b, page); err != nil {
		t.Fatal(err)
	}
	return strings.ReplaceAll(b.String(), "&#39;", "'")
}

// render is a list with a job, and the job's own page.
func render(t *testing.T, j protocol.JobView) (list, job string) {
	t.Helper()
	return write(t, web.Jobs{Jobs: []protocol.JobView{j}}), write(t, web.Job{Job: j, Results: web.Results{Statement: lineage.Reported(j.Sample, false)}})
}

// A job that is done says on both pages whether tasks of it went wrong.
func TestPagesTellErrors(t *testing.T) {
	for _, c := range []struct {
		errors, failed uint64
		want           string
	}{
		{0, 0, ""},
		{1, 0, `<span class="bad">1 error</span>`},
		{4, 0, `<span class="bad">4 errors</span>`},
		{0, 2, `<span class="bad">2 failed</span>`},
		{1200, 1, "<span class=\"bad\">1\u202f200 errors, 1 failed</span>"},
	} {
		j := protocol.JobView{
			Job: task.JobID{1}, Name: "<b>genes", State: "done", Replicate: 2,
			Levels: []protocol.LevelView{{Tasks: 2000, Begun: 2000, Released: 2000, Errors: c.errors, Failed: c.failed}},
		}
		list, job := render(t, j)
		for name, page := range map[string]string{"list": list, "job": job} {
			want := `<span class="state done">done</span> ` + c.want
			if c.want == "" {
				want = `<span class="state done">done</span></`
			}
			if !strings.Contains(page, want) {
				t.Errorf("%d errors, %d failed: the page %s lacks %q:\n%s", c.errors, c.failed, name, want, page)
			}
			if strings.Contains(page, "<b>genes") {
				t.Errorf("the page %s shows a name as it is, not escaped", name)
			}
		}
	}
}

// What fills a bar is final; what is only begun is told apart from it, and is of
// no interest once the job has ended.
func TestBarsShowWhatIsFinal(t *testing.T) {
	for _, c := range []struct {
		state           string
		begun, released uint64
		want, never     string
	}{
		{"running", 99, 0, `class="begun" width="99%"`, `class="final" width="99%"`},
		{"running", 80, 40, `class="final" width="40%"`, `class="final" width="80%"`},
		{"cancelled", 100, 0, `class="final" width="0%"`, `class="begun"`},
		{"done", 100, 100, `class="final" width="100%"`, `class="begun"`},
	} {
		list, job := render(t, protocol.JobView{State: c.state, Levels: []protocol.LevelView{{Tasks: 100, Begun: c.begun, Released: c.released}}})
		pages := map[string]string{"job": job}
		if c.state == "running" { // in a list, one that has ended has no bar
			pages["list"] = list
		}
		for name, page := range pages {
			if !strings.Contains(page, c.want) || strings.Contains(page, c.never) || !strings.Contains(page, `data-whole="100"`) {
				t.Errorf("%s, %d begun, %d final: the page %s lacks %q, or has %q:\n%s", c.state, c.begun, c.released, name, c.want, c.never, page)
			}
		}
	}
}

// Chromium cuts lengths off at 2^25, so a bar must not be measured in tasks or credits.
func TestBarsOfLargeNumbers(t *testing.T) {
	for _, page := range []web.Page{
		web.Job{Job: protocol.JobView{State: "running", Levels: []protocol.LevelView{{Tasks: 8e8, Released: 1e8}}}},
		web.Projects{Projects: []web.Project{{}}, Now: protocol.OverviewView{Running: []protocol.RunningView{{Levels: []protocol.LevelCount{{Tasks: 8e8, Begun: 1e8}}}}}},
	} {
		if text := write(t, page); !strings.Contains(text, `width="12.5%"`) {
			t.Errorf("%T has no bar that is an eighth full:\n%s", page, text)
		}
	}
}

func TestJobsThatEndedTakeOneLine(t *testing.T) {
	levels := []protocol.LevelView{{Tasks: 100, Released: 100}, {Level: 1, Tasks: 1, Released: 1}}
	for want, j := range map[string]protocol.JobView{
		"100 tasks in 3 min": {State: "done", Submitted: 20_000, Finished: 200_000, Levels: levels},
		"40 of 100 tasks":    {State: "cancelled", Levels: []protocol.LevelView{{Tasks: 100, Released: 40}}},
		"7 jobs in 1 s":      {State: "done", Finished: 1000, Chain: &protocol.ChainView{Rounds: 7, MaxRounds: 50}},
	} {
		if list := write(t, web.Jobs{Jobs: []protocol.JobView{j}}); !strings.Contains(list, ">"+want+"<") || strings.Contains(list, `class="bar"`) {
			t.Errorf("the list lacks %q, or has a bar:\n%s", want, list)
		}
	}
}

// The first page says what this is, what a newcomer can do, and how it stands.
func TestOverview(t *testing.T) {
	now := protocol.OverviewView{Jobs: protocol.JobCounts{Running: 1, Done: 2}, Tasks: protocol.TaskCounts{Untouched: 1, Begun: 1234}, Entries: 1}
	page := write(t, web.Overview{Now: now})
	for _, want := range []string{
		`<a href="/give"><strong>Lend your idle computer`, `<a href="/bring"><strong>Bring a computation`, "No job has been submitted yet",
		`data-live="jobs.running">1<`, `data-live="jobs.done">2<`, `data-live="tasks.begun">` + "1\u202f234<", "</span> entry.",
	} {
		if !strings.Contains(page, want) {
			t.Errorf("the first page lacks %q:\n%s", want, page)
		}
	}
}

func TestProjectsComeFirst(t *testing.T) {
	stars := web.Project{ProjectView: protocol.ProjectView{Name: "stars", Description: "Where are they?", Profile: &protocol.ProjectProfile{Title: "Pulsars"}}}
	now := protocol.OverviewView{Running: []protocol.RunningView{
		{Project: "other", Levels: []protocol.LevelCount{{Tasks: 9}}}, {Project: "stars", Levels: []protocol.LevelCount{{Tasks: 40, Begun: 10}}},
	}}
	rest := write(t, web.Overview{Top: web.Top{Titles: map[string]string{"stars": "Pulsars"}}, Projects: []web.Project{stars}, Now: now, Jobs: []protocol.JobView{{Project: "stars"}}})
	for _, want := range []string{"/v1/projects/stars/picture", ">Pulsars<", "Where are they?", "10</span> of 40", `"/give?project=stars"`, "Machines online", ">Pulsars<"} {
		_, after, found := strings.Cut(rest, want)
		if !found {
			t.Fatalf("%q does not follow in:\n%s", want, rest)
		}
		rest = after
	}
	for _, needsClient := range []bool{false, true} {
		stars.NeedsClient = needsClient
		if page := write(t, web.ProjectPage{Project: stars}); strings.Contains(page, "data-starts") == needsClient {
			t.Errorf("native programs only: %t, but the page is:\n%s", needsClient, page)
		}
	}
}

func TestMenuAndFooter(t *testing.T) {
	top := web.Top{Profile: protocol.Profile{News: []protocol.NewsItem{{}}, Privacy: "https://example.org/privacy", Terms: "https://example.org/terms"}}
	for _, page := range every(top, "x") {
		header, rest, _ := strings.Cut(write(t, page), "</nav>")
		if _, menu, _ := strings.Cut(header, "<nav"); strings.Count(menu, "<a ") > 5 {
			t.Errorf("the menu of %T has more than five items:%s", page, menu)
		}
		_, footer, _ := strings.Cut(rest, "<footer>")
		for _, link := range []string{"/bring", "/shares", "/partners", "/log", "/health", "/api", top.Profile.Privacy, top.Profile.Terms} {
			if !strings.Contains(footer, `href="`+link+`"`) {
				t.Errorf("the footer of %T does not link to %s", page, link)
			}
		}
	}
}

func TestJobPageSaysHowResultsAreChecked(t *testing.T) {
	for replicate, want := range map[uint8]string{
		1: "Each task is computed once, by one volunteer.",
		2: "Each task is computed by 2 volunteers with different accounts; both results must match.",
		3: "Each task is computed by up to 3 volunteers with different accounts; 2 results must match.",
		5: "Each task is computed by up to 5 volunteers with different accounts; 3 results must match.",
	} {
		if _, job := render(t, protocol.JobView{Replicate: replicate}); !strings.Contains(job, want) {
			t.Errorf("%d results: the page lacks %q:\n%s", replicate, want, job)
		}
	}
	const want = "Each task is computed once and spot-checked, aiming for at most 1 in 1,000 wrong results."
	if _, job := render(t, protocol.JobView{Replicate: 1, Bound: 1_000_000}); !strings.Contains(job, want) {
		t.Errorf("a bound: the page lacks %q:\n%s", want, job)
	}
}

func TestJobPageClaimsOnlyWhatASampleShows(t *testing.T) {
	const blameless = "Losing a vote carries no blame"
	for want, sample := range map[string]*protocol.Statement{
		"no sample confirms the results":  nil,
		"The results are not checked yet": {State: protocol.SamplePending},
		"rest on the volunteers' word":    {State: protocol.SampleUncertified},
		"a referee found wrong results":   {State: protocol.SampleRefuted},
		"The results are certified: 30 of 1,000 tasks were recomputed and match, so at most 94 (9.4 %) can be wrong": {
			State: protocol.SampleCertified, Tasks: 1000, Sample: 30, WrongAtMost: 94,
		},
	} {
		_, job := render(t, protocol.JobView{State: "done", Bound: 1_000_000, Sample: sample, Progress: &protocol.Progress{Wrong: 2}})
		if !strings.Contains(job, want) || !strings.Contains(job, "sheaf verify DIR --sample N") {
			t.Errorf("the page lacks %q, or how to draw a sample:\n%s", want, job)
		}
		if strings.Contains(job, blameless) == (sample == nil) {
			t.Errorf("%q: the page describes the wrong rules:\n%s", want, job)
		}
	}
}

// Who brings a computation is told to ask what it costs before it is submitted.
func TestBringNamesTheQuoteFirst(t *testing.T) {
	page := write(t, web.Bring{Top: web.Top{URL: "http://n1.test"}})
	quote, submit := strings.Index(page, "sheaf job quote epidemic/sir.py"), strings.Index(page, "sheaf job submit")
	if quote < 0 || submit < quote {
		t.Errorf("the quote stands at %d, the submission at %d", quote, submit)
	}
}

// Jobs may wait while nothing is owed to their class yet: that is told apart from none waiting.
func TestSharesSayHowLongNobodyWaited(t *testing.T) {
	part := uint8(40)
	for minutes, want := range map[uint16]string{60: "nobody waited for an hour,", 30: "nobody waited for 30 min,"} {
		page := write(t, web.Shares{
			Policy: protocol.PolicyView{Policy: charter.Policy{Lent: minutes}},
			Today:  protocol.SharesView{Classes: []protocol.ClassToday{{Waiting: 2, Part: &part}}},
		})
		if !strings.Contains(page, want) {
			t.Errorf("%d minutes: the page lacks %q:\n%s", minutes, want, page)
		}
	}
}

// A job with a time agreed on says when that is, and what came of it.
func TestJobPageSaysWhetherItWasInTime(t *testing.T) {
	const day, minute task.Millis = 86_400_000, 60_000
	for _, k := range []struct {
		now  task.Millis
		job  protocol.JobView
		want string
	}{
		{day - 1, protocol.JobView{State: "running", Due: day}, "The agreed deadline is 2 January 1970, 00:00 UTC."},
		{day + 1, protocol.JobView{State: "running", Due: day}, "00:00 UTC. The job is late."},
		{2 * day, protocol.JobView{State: "done", Due: day, Finished: day}, "00:00 UTC. The job met it."},
		{2 * day, protocol.JobView{State: "done", Due: day, Finished: day + 5*minute, Late: true}, "00:00 UTC. The job ended 5 min late."},
		{2 * day, protocol.JobView{State: "cancelled", Due: day, Finished: day - 1}, "00:00 UTC. The job was cancelled before then."},
		{2 * day, protocol.JobView{State: "done", Finished: day}, ""},
	} {
		page := write(t, web.Job{Top: web.Top{Cluster: protocol.ClusterView{Time: k.now}}, Job: k.job})
		if !strings.Contains(page, k.want) || k.want == "" && strings.Contains(page, "deadline") {
			t.Errorf("%+v: the page lacks %q, or tells of a time that nobody agreed on:\n%s", k.job, k.want, page)
		}
	}
}

// every is one of each page, with a name in every field that strangers fill.
func every(top web.Top, name string) []web.Page {
	job := protocol.JobView{Job: task.JobID{1}, Name: name, Project: name, WaitsFor: name, State: "running", Levels: []protocol.LevelView{{Tasks: 3}}}
	project := web.Project{ProjectView: protocol.ProjectView{Name: name, Description: name}, OwnerName: name}
	jobs, projects := []protocol.JobView{job}, []web.Project{project}
	troubled := top
	troubled.Problems = []protocol.Problem{{Cause: name, Detail: name, Remedy: name}}
	return []web.Page{
		web.Overview{Top: top, Jobs: jobs, Projects: projects},
		web.Projects{Top: top, Projects: projects},
		web.Jobs{Top: top, Jobs: jobs},
		web.ProjectPage{Top: top, Project: project, Jobs: jobs, Programs: []web.Program{{App: name, System: name}}},
		web.Job{Top: top, Job: job},
		web.People{Top: top, Accounts: []protocol.ListedAccount{{Name: name, Team: name, TeamName: name}}, Teams: []protocol.ListedTeam{{Team: name, Name: name}}, Systems: []web.System{{Name: name}}, Spread: protocol.AnnouncedConcentration{Day: 1, Countries: []protocol.CountryHosts{{Country: task.Region(name), Hosts: 10}}}},
		web.Team{Top: top, Team: protocol.ListedTeam{Team: name, Name: name}, Accounts: []protocol.ListedAccount{{Name: name, Team: name}}},
		web.Give{Top: top, Projects: projects},
		web.Bring{Top: top},
		web.Log{Top: top, Entries: []protocol.LogEntry{{Kind: name}}},
		web.Health{
			Top: top, Members: []web.Member{{Member: protocol.Member{Node: "n", URL: name}, Answers: true, Vitals: &web.Vitals{Program: name}}},
			Details: &web.Details{Erring: []protocol.HostView{{Name: name, Account: name, OS: name}}},
		},
		web.Health{Top: troubled, Details: &web.Details{}},
		web.Shares{Top: top},
		web.Wrong{Top: top, Text: name},
		web.API{Top: top, Routes: []web.Route{{Path: name, About: name}}},
	}
}

// Whatever strangers call themselves, their work and their machines, pages show it as text.
func TestNamesAreText(t *testing.T) {
	for _, name := range []string{`<script>alert(1)</script>`, `" onmouseover="alert(1)`, `javascript:alert(1)`, `'><img src=x onerror=alert(1)>`} {
		for _, page := range every(web.Top{}, name) {
			text := strings.ReplaceAll(write(t, page), `<img class="project-picture" src="/v1/projects/`, "")
			for _, never := range []string{"<script>alert", `" onmouseover="alert`, `="javascript:`, "<img"} {
				if strings.Contains(text, never) {
					t.Errorf("%T with the name %s has %s", page, name, never)
				}
			}
		}
	}
}

// A page of a node that is behind the others says so; one of the leader does not.
func TestStalePagesSaySo(t *testing.T) {
	for _, k := range []struct {
		stale  bool
		leader task.NodeID
		want   string
	}{{false, "n1", ""}, {true, "n1", "is behind the other coordinators"}, {true, "", "knows of no leader"}} {
		for _, page := range every(web.Top{Cluster: protocol.ClusterView{Node: "n2", Leader: k.leader}, Stale: k.stale}, "x") {
			text := write(t, page)
			if says := strings.Contains(text, "n2 is serving this page"); says != k.stale || !strings.Contains(text, k.want) {
				t.Errorf("stale %t, leader %q: %T says so: %t; want %q", k.stale, k.leader, page, says, k.want)
			}
		}
	}
}

// The site stays light: all of it, and what somebody loads who comes for the first time.
func TestSiteIsSmall(t *testing.T) {
	all, first := 0, gzipped(t, []byte(write(t, web.Overview{})))
	err := fs.WalkDir(web.Assets(), ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		b, err := fs.ReadFile(web.Assets(), name)
		all += len(b)
		first += gzipped(t, b)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, page := range every(web.Top{}, "name") {
		all += len(write(t, page))
	}
	if all > 250_000 || first > 60_000 {
		t.Errorf("%d bytes in all, %d compressed at first: at most 250,000 and 60,000 are allowed", all, first)
	}
	t.Logf("%d bytes in all, %d compressed at first", all, first)
}

func gzipped(t *testing.T, b []byte) int {
	var out bytes.Buffer
	w := gzip.NewWriter(&out)
	if _, err := w.Write(b); err != nil {
		t.Fatal(err)
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return out.Len()
}

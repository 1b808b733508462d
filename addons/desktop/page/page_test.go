package page_test

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"os"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/addons/desktop/diary"
	"github.com/sheafgrid/sheaf/addons/desktop/page"
	"github.com/sheafgrid/sheaf/addons/desktop/settings"
	"github.com/sheafgrid/sheaf/addons/desktop/tray"
	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/protocol"
)

var here = plan.Machine{Cores: 8, Senses: plan.Senses{Known: plan.AllSenses}}

// machine is one whose rules change as they really do.
type machine struct{ rules plan.Rules }

func (m *machine) Status() control.Status {
	s := control.Status{Host: "<b>fox</b>", Account: "ada", Code: plan.CodeComputing, Text: "It computes a task.", Tasks: []control.Task{
		{Project: "primes", App: "count", Index: 1234, Runs: true, Code: plan.CodeComputing, Text: "It runs.", Seconds: 90, Done: 0.4, Left: new(135.0)},
		{Project: "digits", App: "train", Index: 2, Code: plan.CodeWaiting, Text: "It is ready and waits for a free core."},
	}}
	s.Rules.All, s.Rules.Projects, s.Rules.Paused, s.Rules.Finishing, s.Rules.Settings = m.rules.AllowAll, m.rules.Allow, m.rules.Paused, m.rules.Finishing, settings.Of(&m.rules)
	return s
}

func (m *machine) Change(_ context.Context, c control.Change) error {
	r, err := c.Apply(m.rules, &here)
	if err == nil {
		m.rules = r
	}
	return err
}

func (m *machine) Projects(context.Context) ([]control.Project, error) {
	return []control.Project{{Name: "primes", About: "Counts <i>primes</i>.", Allowed: m.rules.Allows("primes")}, {Name: "digits", Allowed: m.rules.Allows("digits")}}, errors.New("it is away")
}

func (*machine) Credit(context.Context) control.Credit {
	return control.Credit{Earnings: control.Earnings{Tally: protocol.Tally{Credit: 12345, Valid: 3}}, Jobs: []control.Job{{Job: diary.Job{Project: "primes", Name: "<b>fox"}, Text: "Your task.", Page: "javascript:alert(1)"}}, Results: []control.Result{{Project: "primes", App: "count", Ended: time.Now(), State: "valid", Text: "It counts.", Credit: 7}}}
}

func (*machine) Energy() []diary.Day {
	return []diary.Day{{Day: "2026-12-20", Results: 3, CPU: time.Hour, Joules: 18000, Guessed: 18000, CO2e: 1.5, Priced: 18000, Said: []string{"the grid"}}}
}

func (*machine) Log() []control.Line { return []control.Line{{At: time.Now(), Text: "Computed <x>."}} }
func (*machine) Login(int) string    { return "" }

// open serves a page, and returns a browser that is logged in.
func open(t *testing.T, m control.Machine) (p *page.Page, base string, browser *http.Client) {
	t.Helper()
	clusters, _ := m.(page.Clusters) // only a real client has any
	p, err := page.New(page.Config{Machine: m, Clusters: clusters, Secret: "secret", Logger: slog.New(slog.DiscardHandler), Diagnostics: func() string { return "sheaf 1" }})
	if err != nil {
		t.Fatal(err)
	}
	listener, err := page.Listen("127.0.0.1:0")
	must(t, err)
	served := make(chan error)
	go func() { served <- p.Serve(t.Context(), listener) }()
	t.Cleanup(func() { must(t, <-served) })
	base = "http://" + listener.Addr().String()
	jar, err := cookiejar.New(nil)
	if err != nil {
		t.Fatal(err)
	}
	browser = &http.Client{Jar: jar}
	if code, _ := get(t, browser, base+"/?login="+p.Login(os.Getuid())); code != http.StatusOK {
		t.Fatalf("logging in: %d", code)
	}
	return p, base, browser
}

func get(t *testing.T, c *http.Client, url string) (int, string) {
	t.Helper()
	r, err := c.Get(url)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Body.Close()
	b, err := io.ReadAll(r.Body)
	if err != nil {
		t.Fatal(err)
	}
	return r.StatusCode, string(b)
}

func TestPagesShowWhatIs(t *testing.T) {
	_, base, browser := open(t, &machine{plan.Rules{Projects: plan.Projects{AllowAll: true}, Cores: 2, Memory: 1 << 30}})
	for path, want := range map[string]string{
		"/":         "40 % done, running for 1 min 30 s, 2 min 15 s left",
		"/projects": "Counts &lt;i&gt;primes&lt;/i&gt;.",
		"/limits":   `<option value="1024" selected>1 GiB<`,
		"/results":  "12\u202f345",
		"/energy":   "5.0 Wh",
		"/log":      "Computed &lt;x&gt;.",
	} {
		code, text := get(t, browser, base+path)
		if code != http.StatusOK || !strings.Contains(text, want) || !strings.Contains(text, `aria-current="page"`) || strings.Contains(text, "<b>fox") || strings.Contains(text, "javascript:") {
			t.Errorf("%s: %d, lacks %q:\n%s", path, code, want, text)
		}
	}
}

// TestButtons: each does what it says, and what cannot be is said where it was asked for.
func TestButtons(t *testing.T) {
	for _, c := range []struct {
		path, form string
		holds      func(r *plan.Rules) bool
		wrong      string
	}{
		{"/pause", "", func(r *plan.Rules) bool { return r.Paused && r.PausedUntil.IsZero() }, ""},
		{"/pause", "for=1h", func(r *plan.Rules) bool { return r.Paused && time.Until(r.PausedUntil) > 50*time.Minute }, ""},
		{"/pause", "for=-1h", func(r *plan.Rules) bool { return !r.Paused }, "such as 1h"},
		{"/finish", "", func(r *plan.Rules) bool { return r.Finishing }, ""},
		{"/resume", "", func(r *plan.Rules) bool { return !r.Paused && !r.Finishing }, ""},
		{"/project", "allow=digits", func(r *plan.Rules) bool { return r.Allows("digits") }, ""},
		{"/project", "deny=primes", func(r *plan.Rules) bool { return !r.Allows("primes") }, ""},
		{"/project", "allow=no+name", func(r *plan.Rules) bool { return len(r.Allow) == 1 }, "no name"},
		{"/project", "weigh=primes&weight=3", func(r *plan.Rules) bool { return r.Weights["primes"] == 3 }, ""},
		{"/project", "weigh=primes&weight=", func(r *plan.Rules) bool { return len(r.Weights) == 0 }, ""},
		{"/project", "weigh=primes&weight=much", func(r *plan.Rules) bool { return len(r.Weights) == 0 }, "a whole number"},
		{"/project", "weigh=primes&weight=101", func(r *plan.Rules) bool { return len(r.Weights) == 0 }, "from 1 to 100"},
		{"/project", "weigh=digits&weight=3", func(r *plan.Rules) bool { return len(r.Weights) == 0 }, "not allowed"},
		{"/preset", "preset=max", func(r *plan.Rules) bool { return r.Cores == 8 }, ""},
		{"/preset", "preset=huge", func(r *plan.Rules) bool { return r.Cores == 2 }, "huge"},
		{"/limits", "cores=3&hours=mon-fri+19-7", func(r *plan.Rules) bool { return r.Cores == 3 && len(r.When.Hours) == 1 }, ""},
		{"/limits", "cores=many", func(r *plan.Rules) bool { return r.Cores == 2 }, `value="many"`},
		{"/limits", "keep_awake=no&keep_awake=yes", func(r *plan.Rules) bool { return r.KeepAwake }, ""},
		{"/limits", "metered=no", func(r *plan.Rules) bool { return r.When.Unmetered }, ""},
		{"/limits", "gpu_in_use=no&gpu_in_use=yes", func(r *plan.Rules) bool { return r.When.Card.InUse }, ""},
		{"/limits", "region=DE&power_region=", func(r *plan.Rules) bool { return r.When.Power.Region == "DE" }, ""},
		{"/limits", "power_source=moon", func(r *plan.Rules) bool { return r.When.Power == plan.Power{} }, "<details open><summary>Clean power"},
	} {
		m := &machine{plan.Rules{Projects: plan.Projects{Allow: []string{"primes"}}, Cores: 2, Memory: 1 << 30}}
		_, base, browser := open(t, m)
		form, err := url.ParseQuery(c.form)
		if err != nil {
			t.Fatal(err)
		}
		r, err := browser.PostForm(base+c.path, form)
		if err != nil {
			t.Fatal(err)
		}
		b, _ := io.ReadAll(r.Body)
		_ = r.Body.Close()
		if ok := r.StatusCode == http.StatusOK; ok != (c.wrong == "") || !c.holds(&m.rules) || !strings.Contains(string(b), c.wrong) {
			t.Errorf("%s %s: %d, and the rules are %+v; want %q in\n%s", c.path, c.form, r.StatusCode, m.rules, c.wrong, b)
		}
	}
}

// TestOnlyTheOwner: nobody comes in without a code, with one that was used, under another name of
// this machine, or from a page of somebody else's.
func TestOnlyTheOwner(t *testing.T) {
	m := &machine{plan.Rules{Cores: 2}}
	p, base, browser := open(t, m)
	code := p.Login(os.Getuid())
	stranger := &http.Client{}
	if c, text := get(t, stranger, base+"/"); c != http.StatusForbidden || !strings.Contains(text, "sheaf client open") {
		t.Errorf("without a code: %d\n%s", c, text)
	}
	jar, _ := cookiejar.New(nil) // without options it cannot fail
	if c, _ := get(t, &http.Client{Jar: jar}, base+"/?login="+code); c != http.StatusOK {
		t.Errorf("with a code: %d", c)
	}
	if c, _ := get(t, stranger, base+"/?login="+code); c != http.StatusForbidden {
		t.Errorf("with the same code again: %d", c)
	}
	if runtime.GOOS == "linux" {
		if c, _ := get(t, stranger, base+"/?login="+p.Login(os.Getuid()+1)); c != http.StatusForbidden {
			t.Errorf("with somebody else's code: %d", c)
		}
	}
	for name, change := range map[string]func(r *http.Request){
		"another name":   func(r *http.Request) { r.Host = "evil.example:7780" },
		"another origin": func(r *http.Request) { r.Header.Set("Origin", "https://evil.example") },
		"another site":   func(r *http.Request) { r.Header.Set("Sec-Fetch-Site", "cross-site") },
	} {
		r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, base+"/pause", nil)
		if err != nil {
			t.Fatal(err)
		}
		change(r)
		answer, err := browser.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		_ = answer.Body.Close()
		if answer.StatusCode < 400 || m.rules.Paused {
			t.Errorf("%s: %d, paused %t", name, answer.StatusCode, m.rules.Paused)
		}
	}
}

// fixed is a machine whose status never changes.
type fixed struct {
	machine
	status control.Status
}

func (m *fixed) Status() control.Status { return m.status }

func TestPageAndTrayAgree(t *testing.T) {
	for want, status := range map[string]control.Status{
		"computing":     {Code: plan.CodeComputing, Busy: true},
		"between tasks": {Code: plan.CodeNoWork, Busy: true},
		"idle":          {Code: plan.CodeCrowded, Busy: true},
		"getting ready": {Code: plan.CodePreparing},
		"finishing":     {Code: plan.CodeComputing, Busy: true, Rules: control.Rules{Finishing: true}},
		"paused":        {Code: plan.CodeComputing, Busy: true, Rules: control.Rules{Paused: true}},
	} {
		m, dir := &fixed{status: status}, t.TempDir()
		socket, err := control.Listen(dir)
		must(t, err)
		served := make(chan error)
		go func() { served <- control.Serve(t.Context(), socket, m) }()
		t.Cleanup(func() { must(t, <-served) })
		if got := tray.Look(t.Context(), dir).Title; got != "Sheaf is "+want {
			t.Errorf("the tray says %q, want %q", got, want)
		}
		_, base, browser := open(t, m)
		_, body := get(t, browser, base)
		contains(t, strings.ToLower(body), "sheaf: "+want+"</title>", ">"+want+"</h2>")
	}
}

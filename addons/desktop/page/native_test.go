package page_test

import (
	"context"
	"net/http"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/client/plan"
)

// V2: neither a link nor another website can allow native programs, even in a browser that is logged in.
func TestOnlyTheButtonGrantsConsent(t *testing.T) {
	m := &machine{plan.Rules{Cores: 2}}
	_, base, owner := open(t, m)
	for _, c := range []struct {
		name                     string
		browser                  *http.Client
		method, path, site, form string
		allowed                  bool
	}{
		{"a link", owner, "GET", "/native?allow=digits", "none", "", false},
		{"a query", owner, "POST", "/native?allow=digits", "same-origin", "", false},
		{"another website", owner, "POST", "/native", "cross-site", "allow=digits", false},
		{"another port", owner, "POST", "/native", "same-site", "allow=digits", false},
		{"not logged in", &http.Client{}, "POST", "/native", "same-origin", "allow=digits", false},
		{"the project's button", owner, "POST", "/project", "same-origin", "allow=digits", false},
		{"granting", owner, "POST", "/native", "same-origin", "allow=digits", true},
		{"withdrawing", owner, "POST", "/native", "same-origin", "deny=digits", false},
	} {
		r, err := http.NewRequestWithContext(t.Context(), c.method, base+c.path, strings.NewReader(c.form))
		if err != nil {
			t.Fatal(err)
		}
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		r.Header.Set("Sec-Fetch-Site", c.site)
		answer, err := c.browser.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		_ = answer.Body.Close()
		if got := m.rules.AllowsNative("digits"); got != c.allowed {
			t.Fatalf("%s: allowed is %t, want %t", c.name, got, c.allowed)
		}
	}
}

// askedMachine has a request for native programs from an allowed project, and one from a stranger.
type askedMachine struct{ machine }

func (*askedMachine) Projects(context.Context) ([]control.Project, error) {
	request := &control.NativeRequest{Jobs: 1}
	return []control.Project{{Name: "lab", Allowed: true, Request: request}, {Name: "stranger", Request: request}}, nil
}

func TestOnlyAllowedProjectsAskOnTheFrontPage(t *testing.T) {
	_, base, owner := open(t, &askedMachine{})
	for path, want := range map[string]string{"/": "Project <b>lab</b> asks", "/projects": "Allow native programs from stranger"} {
		_, body := get(t, owner, base+path)
		if !strings.Contains(body, want) {
			t.Errorf("%s lacks %q:\n%s", path, want, body)
		}
	}
}

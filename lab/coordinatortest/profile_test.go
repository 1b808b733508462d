package coordinatortest_test

import (
	"bytes"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sheafgrid/sheaf/addons/site/picture"
	"github.com/sheafgrid/sheaf/lab/coordinatortest"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

func wantProfileRefusal(t *testing.T, sender *coordinatortest.Party, purpose protocol.Purpose, change any, want string) {
	t.Helper()
	if err := sender.Send(sender.Envelope(purpose, change)).Error; err == nil || !strings.Contains(err.Text, want) {
		t.Errorf("got the error %v, want %q", err, want)
	}
}

func TestClusterProfile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.New(t, 3)
		defer c.Stop()
		admin, logo := c.Operator(), picture.Default("logo")
		admin.Do(protocol.PurposeSetProfile, protocol.SetProfile{Name: new(" Northern\u00a0 Grid\r"), Institution: new("A lab"), Logo: logo})
		admin.Do(protocol.PurposeSetProfile, protocol.SetProfile{Institution: new(""), Contact: new("mailto:grid@example.org")})
		wantProfileRefusal(t, c.NewPublisher(1).Party, protocol.PurposeSetProfile, protocol.SetProfile{Name: new("Mine")}, "only an admin")
		for want, change := range map[string]protocol.SetProfile{
			"not printable":        {Name: new("a\r\nSet-Cookie: b")},
			"at most 64":           {Name: new(strings.Repeat("é", 65))},
			"not valid UTF-8":      {Name: new("Caf\ufffd")},
			"xn--":                 {Contact: new("https://münchen.example")},
			"not an email address": {Name: new("Half"), Contact: new("javascript:alert(1)")},
			"SVG":                  {Logo: []byte("<svg/>")},
			"contains a script":    {Logo: []byte(string(logo) + "<script>")},
		} {
			wantProfileRefusal(t, admin, protocol.PurposeSetProfile, change, want)
		}
		for range protocol.MaxNews + 2 {
			admin.Do(protocol.PurposeChangeNews, protocol.ChangeNews{Post: &protocol.NewsItem{ID: 99, Title: "News", Text: "\ufeffOne.\r\n\r\n\tTwo.\r\n"}})
		}
		admin.Do(protocol.PurposeChangeNews, protocol.ChangeNews{Remove: 22})
		for want, change := range map[string]protocol.ChangeNews{
			"no news item 2":    {Remove: 2},
			"needs a title":     {Post: &protocol.NewsItem{Title: " \u3164"}},
			"not a web address": {Post: &protocol.NewsItem{Title: "News", URL: "mailto:grid@example.org"}},
			"the limit is 1000": {Post: &protocol.NewsItem{Title: "News", Text: strings.Repeat("a", 1001)}},
		} {
			wantProfileRefusal(t, admin, protocol.PurposeChangeNews, change, want)
		}

		var p protocol.Profile
		c.GetJSON(protocol.PathProfile, &p)
		if len(p.News) != protocol.MaxNews-1 || p.News[0].ID != 21 || p.News[0].Text != "One.\nTwo." || p.News[0].Posted == 0 {
			t.Fatalf("got the news %+v", p.News)
		}
		host := c.NewHost(1, honest)
		want := &protocol.Profile{Name: "Northern Grid", Contact: "grid@example.org", Logo: task.Sum(logo), News: p.News[:1], Changed: p.Changed}
		if got := host.Contact(1).Briefing.Profile; !reflect.DeepEqual(got, want) {
			t.Errorf("a new host is told %+v, want %+v", got, want)
		}
		again := protocol.Exchange{Brief: true, KnownProfile: p.Changed, Facts: host.Facts}
		if got := host.Do(protocol.PurposeExchange, again).Exchange.Briefing.Profile; got != nil {
			t.Errorf("a host that knows the profile is told %+v", got)
		}
		time.Sleep(time.Second)
		for node := range 3 {
			if got, err := admin.TryRead(protocol.PathLogo, node); !bytes.Equal(got, logo) {
				t.Errorf("node %d serves the wrong logo (%v)", node, err)
			}
		}
		admin.Do(protocol.PurposeSetProfile, protocol.SetProfile{RemoveLogo: true})
		if got := host.Do(protocol.PurposeExchange, again).Exchange.Briefing.Profile; got == nil || !got.Logo.IsZero() {
			t.Errorf("after the logo was removed, the host is told %+v", got)
		}
		c.Check()
	})
}

func TestProjectProfile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.New(t, 1)
		defer c.Stop()
		const purpose = protocol.PurposeSetProjectProfile
		type change = protocol.SetProjectProfile
		owner, stranger := c.NewPublisher(1), c.NewPublisher(2)
		name, moderator := owner.Project, c.NewParty(2001)
		c.Operator().Do(protocol.PurposeSetOperator, protocol.Operator{Key: moderator.Public(), Name: "moderator", Role: protocol.RoleModerator})
		shown := func() protocol.ProjectView {
			var all []protocol.ProjectView
			c.GetJSON(protocol.PathProjects+"?project="+name, &all)
			if len(all) != 1 {
				t.Fatalf("got %d projects, want only %s", len(all), name)
			}
			return all[0]
		}
		owner.Do(purpose, change{Project: name, Title: new("Primes"), People: new("The lab"), Description: new("Counts\r\nprimes.")})
		for i := range protocol.MaxLinks {
			owner.Do(purpose, change{Project: name, AddLink: &protocol.Link{URL: fmt.Sprint("https://example.org/é", i)}})
		}
		owner.Do(purpose, change{Project: name, AddLink: &protocol.Link{URL: "https://example.org/é1", Title: "Paper"}})
		wantProfileRefusal(t, owner.Party, purpose, change{Project: name, Title: new("Half"), AddLink: &protocol.Link{URL: "https://example.org"}}, "at most 8 links")
		wantProfileRefusal(t, owner.Party, purpose, change{Project: name, AddLink: &protocol.Link{URL: "javascript:alert(1)"}}, "not a web address")
		wantProfileRefusal(t, owner.Party, purpose, change{Project: name, RemoveLink: "https://example.org"}, "has no link")
		wantProfileRefusal(t, stranger.Party, purpose, change{Project: name, Clear: true}, "or a moderator")
		wantProfileRefusal(t, moderator, purpose, change{Project: name, Clear: true, Title: new("Mine")}, "another account")
		moderator.Do(purpose, change{Project: name, People: new(""), RemoveLink: "https://example.org/é0"})
		paper := protocol.Link{URL: "https://example.org/%C3%A91", Title: "Paper"}
		if p := shown(); p.Description != "Counts primes." || p.Profile.Title != "Primes" || p.Profile.People != "" || p.Profile.Links[0] != paper {
			t.Errorf("got %q and %+v", p.Description, p.Profile)
		}
		moderator.Do(purpose, change{Project: name, Clear: true})
		if p := shown(); p.Description != "" || p.Profile != nil {
			t.Errorf("after clearing, got %q and %+v", p.Description, p.Profile)
		}
		c.Check()
	})
}

func TestProfilesStayTextOnTheSite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.New(t, 1)
		defer c.Stop()
		admin, owner := c.Operator(), c.NewPublisher(1)
		markup := func(word string) string { return `"></title><x-` + word + ">" }
		admin.Do(protocol.PurposeSetProfile, protocol.SetProfile{Name: new(markup("name")), Institution: new(markup("institution"))})
		admin.Do(protocol.PurposeChangeNews, protocol.ChangeNews{Post: &protocol.NewsItem{Title: markup("headline"), Text: markup("story")}})
		owner.Do(protocol.PurposeSetProjectProfile, protocol.SetProjectProfile{
			Project: owner.Project, Title: new(markup("title")), People: new(markup("people")), AddLink: &protocol.Link{URL: "https://example.org/<x-url>", Title: markup("link")},
		})
		for path, words := range map[string]string{
			"/": "headline story title people", "/news": "headline story", "/give": "title", "/projects/" + owner.Project: "title people link", "/shares": "",
		} {
			page, err := owner.TryRead(path, 0)
			if err != nil || bytes.Contains(page, []byte("<x-")) {
				t.Errorf("%s failed (%v), or contains markup:\n%s", path, err, page)
			}
			for word := range strings.FieldsSeq("name institution " + words) {
				if !bytes.Contains(page, []byte("&lt;x-"+word+"&gt;")) {
					t.Errorf("%s does not show the %s", path, word)
				}
			}
		}
	})
}

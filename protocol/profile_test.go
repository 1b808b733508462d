package protocol_test

import (
	"encoding/json"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/protocol"
)

func TestContactURL(t *testing.T) {
	for contact, want := range map[string]string{
		"help+grid@example.org":            "mailto:help+grid@example.org",
		"https://example.org/@grid?a=1&b#": "https://example.org/@grid?a=1&b#",
		"https://example.org/S01(20)3,4;5": "https://example.org/S01(20)3,4;5",
	} {
		if got := protocol.ContactURL(contact); got != want {
			t.Errorf("%q: got %q, want %q", contact, got, want)
		}
	}
	for _, contact := range []string{
		"", "example.org", "//example.org", "https://", "https:example.org", "javascript:alert(1)", "javascript://example.org/%0Aalert(1)",
		"data:text/html,x", "file:///notes", "https://example.org@example.net", `https://example.org/\x`, "https://ex\u0430mple.org",
		"https://ex%D0%B0mple.org", `https://example.org/"><b>`, "https://example.org/\r\nA: b", "https://example.org/" + strings.Repeat("a", 250),
		"a@example.org?bcc=b", "a@b@example.org", "a b@example.org", "a@", "@example.org",
	} {
		if got := protocol.ContactURL(contact); got != "" {
			t.Errorf("%q became the link %q", contact, got)
		}
	}
}

func TestSanitizedKeepsOnlyValidParts(t *testing.T) {
	good := protocol.NewsItem{ID: 1, Title: "<b>New</b>", Text: "One.\nTwo.", URL: "https://example.org"}
	sent := protocol.Profile{Name: "\x1b[2J", Institution: "Université", Contact: "javascript:x", News: slices.Repeat([]protocol.NewsItem{good}, 1000)}
	sent.News[0].URL, sent.News[1].Title, sent.News[2].Text = "data:x", "a\u202eb", strings.Repeat("a", protocol.MaxNewsLength+1)
	want := protocol.Profile{Institution: "Université", News: sent.News[3:protocol.MaxNews]}
	if got := sent.Sanitized(); !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v", got)
	}
	project := protocol.ProjectProfile{Title: "a\nb", People: "The lab", Links: []protocol.Link{{URL: "file:///x"}, {URL: good.URL, Title: "\a"}}}
	if got := project.Sanitized(); !reflect.DeepEqual(got, protocol.ProjectProfile{People: "The lab", Links: []protocol.Link{{URL: good.URL}}}) {
		t.Errorf("got %+v", got)
	}
}

func FuzzProfile(f *testing.F) {
	f.Add([]byte(`{"name":"a\u001b","contact":"a@example.org","news":[{"title":"t","text":"a\nb","url":"http://example.org"}]}`))
	f.Fuzz(func(t *testing.T, sent []byte) {
		var p protocol.Profile
		if json.Unmarshal(sent, &p) != nil {
			return
		}
		p = p.Sanitized()
		shown := p.Name + p.Institution + p.Contact
		for _, item := range p.News {
			shown += item.Title + item.URL + strings.Join(item.Paragraphs(), "")
		}
		if err := protocol.CheckLine("profile", shown, 32<<10); err != nil {
			t.Error(err)
		}
	})
}

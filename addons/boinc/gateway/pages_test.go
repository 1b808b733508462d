package gateway_test

import (
	"html"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/lab/boinctest"
)

// oddName has all that XML or HTML could take for something else.
const oddName = `<b>&amp;"Åda' ]]> 李 عادة`

var passField = regexp.MustCompile(`name="pass" value="([^"]+)"`)

// submit posts a form, and wants a status and some text in the answer.
func (s site) submit(path string, status int, text string, pairs ...string) (pass string) {
	s.t.Helper()
	got, page := s.fetch(path, fields(pairs...))
	if got != status || !strings.Contains(html.UnescapeString(page), text) || strings.Contains(page, "<b>&") || strings.Contains(page, "<script") {
		s.t.Fatalf("%s %q: got status %d, want %d and %q, as text:\n%s", path, pairs, got, status, text, page)
	}
	if m := passField.FindStringSubmatch(page); m != nil {
		return m[1]
	}
	return ""
}

const refused = http.StatusUnprocessableEntity

func TestAVolunteerUsesThePages(t *testing.T) {
	withSite(t, 3, func(s site) {
		signUp := []string{"name", oddName, "email", "Ada@example.org", "password", "long enough"}
		s.submit("/signup.php", refused, "must accept the terms", signUp...)
		s.submit("/signup.php", refused, "at least 8", "name", oddName, "email", "ada@example.org", "password", "short", "terms", "1")
		s.submit("/signup.php", http.StatusOK, oddName, append(signUp, "terms", "1")...)
		key := s.lookUp("ada@example.org", "long enough").Authenticator

		s.NewPublisher(2)
		s.submit("/home.php", refused, "password is wrong", "email", "ada@example.org", "password", "guess")
		pass := s.submit("/home.php", http.StatusOK, "new: needs your approval", "email", "ada@example.org", "password", "long enough")
		s.submit("/home.php", refused, "only those that it was shown", "pass", pass, "change", "projects", "shown", "1", "allow", "2")
		s.submit("/home.php", http.StatusOK, "saved", "pass", pass, "change", "projects", "shown", "2", "allow", "2")
		if _, allowed := s.record(key); allowed != "project-2" {
			s.t.Errorf("it allows %q", allowed)
		}

		s.submit("/home.php", refused, "A team name", "pass", pass, "change", "listing", "name", "Ada", "listed", "on", "team", "<>&")
		s.submit("/home.php", http.StatusOK, `value="The Engines"`, "pass", pass, "change", "listing", "name", "Ada", "listed", "on", "team", "The Engines")

		newPass := s.submit("/get_passwd.php", http.StatusOK, "From now on", "auth", key, "email", "lovelace@example.org", "password", "another one")
		if old, now := s.lookUp("ada@example.org", "long enough"), s.lookUp("lovelace@example.org", "another one"); old.Error != -136 || now.Authenticator != key {
			s.t.Errorf("the old login gives %+v, the new one %+v", old, now)
		}
		s.submit("/home.php", refused, "session has expired", "pass", pass, "change", "close", "sure", "on")
		s.submit("/home.php", refused, "not closed", "pass", newPass, "change", "close")
		s.submit("/home.php", http.StatusOK, "Your account is closed", "pass", newPass, "change", "close", "sure", "on")
		s.submit("/home.php", refused, "No account has", "auth", key)
	})
}

func TestOnlyAFreshPassChangesAnAccount(t *testing.T) {
	withSite(t, 1, func(s site) {
		ada, eve := s.create("ada@example.org", "Ada").Authenticator, s.create("eve@example.org", "Eve").Authenticator
		pass, eves := s.submit("/home.php", http.StatusOK, ada, "auth", ada), s.submit("/home.php", http.StatusOK, eve, "auth", eve)
		leave := func(pass string) []string { return []string{"pass", pass, "change", "close", "sure", "on"} }
		for _, forged := range []string{"", "x", pass[:len(pass)-4], pass[:44] + eves[44:]} {
			s.submit("/home.php", refused, "session has expired", leave(forged)...)
		}
		if status, _ := s.fetch("/home.php", fields(leave(pass)...), "Sec-Fetch-Site", "cross-site"); status != refused {
			s.t.Errorf("from another site: status %d", status)
		}
		s.fetch("/home.php?"+fields(leave(pass)...).Encode(), nil)
		s.Skip(time.Hour)
		s.submit("/home.php", refused, "session has expired", leave(pass)...)
		if status, page := s.fetch("/account_finish.php?auth="+ada, nil); status != http.StatusOK || !strings.Contains(page, "<bdi>Ada</bdi>") {
			s.t.Errorf("the account is gone: status %d", status)
		}
	})
}

func TestAComputersNameStaysText(t *testing.T) {
	withSite(t, 1, func(s site) {
		key := s.create("ada@example.org", "Ada").Authenticator
		project{site: s}.contact(boinctest.NewClient(key, html.EscapeString(`<script>"愛"&`)))
		s.submit("/home.php", http.StatusOK, `<bdi><script>"愛"&</bdi>`, "auth", key)
	})
}

package gateway_test

import (
	"encoding/xml"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/addons/boinc/gateway"
	"github.com/sheafgrid/sheaf/lab/boinctest"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task/charter"
)

func TestNoticesSayWhatWaits(t *testing.T) {
	withSite(t, 1, func(s site) {
		key := s.create("ada@example.org", "Ada").Authenticator
		var reply struct {
			Feed string `xml:"rss_feeds>rss_feed>url"`
		}
		if err := xml.Unmarshal([]byte(project{site: s}.contact(boinctest.NewClient(key, "ada"))), &reply); err != nil {
			s.t.Fatal(err)
		}
		_, feed, _ := strings.Cut(reply.Feed, ".test")
		want := func(items int, text string) {
			s.t.Helper()
			var rss struct {
				Items []string `xml:"channel>item>description"`
			}
			_, body := s.fetch(feed, nil)
			if err := xml.Unmarshal([]byte(body), &rss); err != nil || len(rss.Items) != items || !strings.Contains(fmt.Sprint(rss.Items), text) {
				s.t.Errorf("want %d notices and %q; got %v:\n%s", items, text, err, body)
			}
		}
		want(0, "")
		s.NewPublisher(2)
		s.NewPublisher(3)
		want(1, "new project, project-2.")
		s.submit("/home.php", http.StatusOK, "saved", "pass", s.submit("/home.php", http.StatusOK, key, "auth", key), "change", "projects", "shown", "3")
		want(0, "")
		a, _ := gateway.ParseAuthenticator(key)
		s.operator.Do(protocol.PurposeBan, protocol.Ban{Key: protocol.PublicKey(a.AccountKey()), For: charter.Day, Reason: "<b>loud"})
		want(1, "&lt;b&gt;loud")
		if status, _ := s.fetch(feed+"0", nil); status != http.StatusNotFound {
			s.t.Errorf("with a wrong token: status %d", status)
		}
	})
}

func TestGiveNamesBOINCWhileItIsServed(t *testing.T) {
	withSite(t, 1, func(s site) {
		_, on := s.fetch("/give", nil)
		s.setPolicy(func(p *charter.Policy) { p.BoincOff = true })
		if _, off := s.fetch("/give", nil); !strings.Contains(on, "If you run BOINC") || strings.Contains(off, "BOINC") {
			s.t.Errorf("switched on:\n%s\nand off:\n%s", on, off)
		}
	})
}

package web_test

import (
	"strings"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/addons/site/web"
	"github.com/sheafgrid/sheaf/protocol"
)

// A cluster is in order only if each coordinator is. Why one is not, only the operator reads.
func TestHealthSaysWhatIsWrong(t *testing.T) {
	for _, k := range []struct {
		member          web.Member
		dot, state, why string
	}{
		{web.Member{Answers: true, Vitals: &web.Vitals{DiskFree: 20, DiskBytes: 100, Clock: 5 * time.Second}}, "up", "in order", "5 s ahead"},
		{web.Member{Answers: true}, "up", "in order", "too old to report its version"},
		{web.Member{Answers: true, Vitals: &web.Vitals{DiskFree: 19, DiskBytes: 100}}, "ailing", "needs attention", "Less than a fifth"},
		{web.Member{Answers: true, Vitals: &web.Vitals{Clock: -time.Minute}}, "ailing", "needs attention", "behind. Correct the clock"},
		{web.Member{Answers: true, Vitals: &web.Vitals{NotReady: "its disk is full"}}, "ailing", "needs attention", "its disk is full"},
		{web.Member{Answers: true, Vitals: &web.Vitals{CertificateDue: true}}, "ailing", "needs attention", "Renew it"},
		{web.Member{Answers: true, Behind: 5000}, "ailing", "needs attention", "network is slow"},
		{web.Member{Vitals: &web.Vitals{}}, "down", "not all answer", "--replace n2"},
	} {
		k.member.Node = "n2"
		page := web.Health{Top: web.Top{Cluster: protocol.ClusterView{Leader: "n1"}}, Members: []web.Member{k.member}}
		for _, page.Details = range []*web.Details{nil, {}} {
			text := write(t, page)
			if !strings.Contains(text, `dot `+k.dot+`"></span>n2`) || !strings.Contains(text, k.state) || strings.Contains(text, k.why) != (page.Details != nil) {
				t.Errorf("want the dot %s, %q, and for the operator alone %q:\n%s", k.dot, k.state, k.why, text)
			}
		}
	}
}

package audit_test

import (
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/addons/commons/audit"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/charter"
	"github.com/sheafgrid/sheaf/task/sheaves"
)

func TestSitesAreAudited(t *testing.T) {
	admin, site, job := task.Key{1}, task.Key{2}, task.JobID{3}
	sheaf := func(second int) *sheaves.Sheaf {
		attempts := []sheaves.Attempt{{End: sheaves.Valid}, {End: sheaves.Valid, Host: second}}
		return &sheaves.Sheaf{Job: job, Hosts: []task.Key{{4}, {5}}, Tasks: []sheaves.Task{{Attempts: attempts}}}
	}
	evidence := map[string]*sheaves.Sheaf{"one-host": sheaf(0), "two-hosts": sheaf(1)}
	prices := charter.Default().Prices
	entries := map[string]protocol.Announcement{
		"founded":   &protocol.AnnouncedOperator{Key: admin, Role: protocol.RoleAdmin},
		"trust":     &protocol.AnnouncedSite{Account: site, Name: "Campus", Trusted: true, By: admin},
		"self-made": &protocol.AnnouncedSite{Account: site, Name: "Campus", Trusted: true, By: site},
		"remove":    &protocol.AnnouncedSite{Account: site, Name: "Campus", By: admin},
		"asks":      &protocol.AnnouncedAgreement{Job: job, Prices: prices, Replicate: 2, TrustedSites: true},
		"plain":     &protocol.AnnouncedAgreement{Job: job, Prices: prices, Replicate: 2},
		"bound":     &protocol.AnnouncedAgreement{Job: job, Prices: prices, Replicate: 1, Bound: 1000, TrustedSites: true},
		"release":   &protocol.AnnouncedRelease{Job: job, Tasks: 1, Root: sheaf(0).Root()},
		"within":    &protocol.AnnouncedSiteResults{Job: job, Account: site, Results: 1},
	}
	for story, want := range map[string]string{
		"trust asks release within two-hosts": "",
		"asks trust remove release within":    "",
		"trust remove asks release within":    audit.FaultSite,
		"asks release within":                 audit.FaultSite,
		"trust plain release within":          audit.FaultSite,
		"remove":                              audit.FaultSite,
		"self-made":                           audit.FaultRole,
		"bound":                               audit.FaultAgreement,
		"trust asks within":                   audit.FaultRelease,
		"trust asks release within within":    audit.FaultRelease,
		"trust asks release within one-host":  audit.FaultSheaf,
	} {
		got := ""
		a := audit.New(0, func(c audit.Contradiction) { got += c.Fault })
		claims := a.Gather()
		for word := range strings.FieldsSeq("founded " + story) {
			if s := evidence[word]; s != nil {
				claims.Hold(s, nil)
			} else {
				a.Read(protocol.EncodeAnnouncement(1, entries[word]))
			}
		}
		if got != want {
			t.Errorf("%s: got %q, want %q", story, got, want)
		}
	}
}

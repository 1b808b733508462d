package publisher

import (
	"testing"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

func TestVerifyChecksCountsOfSites(t *testing.T) {
	site := task.Key{1}
	levels := []*tally{{sites: map[task.Key]uint64{site: 2}}, {sites: map[task.Key]uint64{site: 1}}}
	for name, c := range map[string]struct {
		stated   []protocol.SiteResults
		asked    bool
		problems int
	}{
		"all levels":          {[]protocol.SiteResults{{Account: site, Results: 3}}, true, 0},
		"too few":             {[]protocol.SiteResults{{Account: site, Results: 2}}, true, 1},
		"left out":            {nil, true, 1},
		"the job did not ask": {[]protocol.SiteResults{{Account: site, Results: 3}}, false, 1},
	} {
		v := &verifier{report: &Report{}}
		v.sites(&Manifest{Sites: c.stated, Spec: SpecText{Check: task.Check{TrustedSites: c.asked}}}, levels)
		if len(v.report.Problems) != c.problems {
			t.Errorf("%s: got %v", name, v.report.Problems)
		}
	}
}

package audit_test

import (
	"math"
	"testing"

	"github.com/sheafgrid/sheaf/addons/commons/audit"
	"github.com/sheafgrid/sheaf/protocol"
)

func TestLendersTotalsAreAudited(t *testing.T) {
	total := func(lender string, results, credit uint64) protocol.LenderTotal {
		return protocol.LenderTotal{Lender: lender, Given: protocol.Given{Results: results, Credit: credit}}
	}
	borrowed := func(earned uint64, lenders ...protocol.LenderTotal) protocol.Announcement {
		return &protocol.AnnouncedBorrowed{Lenders: lenders, Earned: earned}
	}
	lent := func(borrower string, credit uint64) protocol.Announcement {
		return &protocol.AnnouncedLent{Borrower: borrower, Receipt: protocol.Receipt{Total: protocol.Given{Credit: credit}}}
	}
	for name, c := range map[string]struct {
		next  protocol.Announcement
		fault string
	}{
		"growth":                   {borrowed(120, total("a", 6, 70), total("b", 1, 50)), ""},
		"less credit":              {borrowed(100, total("a", 5, 49)), audit.FaultLoanLowered},
		"fewer results":            {borrowed(100, total("a", 4, 60)), audit.FaultLoanLowered},
		"more than everybody":      {borrowed(100, total("b", 1, 51)), audit.FaultLoanImpossible},
		"an overflow":              {borrowed(100, total("b", 1, math.MaxUint64)), audit.FaultLoanImpossible},
		"results without credit":   {borrowed(100, total("b", 3, 2)), audit.FaultLoanImpossible},
		"a lender listed twice":    {borrowed(100, total("b", 1, 1), total("b", 2, 2)), audit.FaultLoanImpossible},
		"less credit in the fleet": {borrowed(99, total("a", 6, 60)), audit.FaultCredit},
		"a lower copy":             {lent("south", 9), audit.FaultLoanLowered},
		"another partner":          {lent("west", 9), ""},
	} {
		found := ""
		a := audit.New(0, func(c audit.Contradiction) { found = c.Fault })
		for _, entry := range []protocol.Announcement{borrowed(100, total("a", 5, 50)), lent("south", 10), c.next} {
			a.Read(protocol.EncodeAnnouncement(1, entry))
		}
		if found != c.fault {
			t.Errorf("%s: found %q, want %q", name, found, c.fault)
		}
	}
}

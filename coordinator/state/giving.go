package state

import (
	"cmp"
	"iter"
	"maps"
	"slices"

	"github.com/sheafgrid/sheaf/coordinator/state/pages"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// Giving itemises earned credit by account and by lender, and keeps what partners report about this cluster's machines.
// It follows the ledger, and never changes a balance.
type Giving struct {
	cluster  *Cluster
	log      *Log
	registry *Registry
	work     *Work
	accounts pages.Table[task.AccountID, Gifts] // ends at the last account that has given anything
	lenders  pages.Table[LenderID, Lender]      // begins with an unused record, unless it is empty
	loans    pages.Table[LoanID, Loan]

	lenderOf    map[string]LenderID
	introduced  map[task.AccountID]int // counts Lender.IntroducedBy
	unannounced pages.Set[LenderID]
}

const (
	sectionGifts   uint16 = 66
	sectionLenders uint16 = 67
	sectionLoans   uint16 = 68
)

const givingSince = 3 // the cluster version from which credit is itemised

// Anybody can invent a lender, so a limit on their number would let invented lenders lock real ones out. Instead, a
// lender gets a record only when its machines earn credit, and each account can introduce only a few.
const maxIntroductions = 4

// Limits of the log's entries about lenders. Those with the most new credit go first, so any others move up as they wait.
const (
	announcementGap = task.Millis(10_000)
	lendersAfterJob = 32
	lendersAfterDay = 256 // fits protocol.MaxLogEntry
)

// Referral names the cluster that lends a host. The leader has verified its signature. It is replaced but never modified.
type Referral struct {
	Key  string `msgpack:"k"`
	Name string `msgpack:"n,omitempty"` // chosen by the lender
}

// LenderID is a lender's position in its table.
type LenderID uint32

// Lender is a cluster whose machines have earned credit here.
type Lender struct {
	Key          string         `msgpack:"k"`
	Name         string         `msgpack:"n,omitempty"`
	IntroducedBy task.AccountID `msgpack:"b"`
	Gifts        Gifts          `msgpack:"g"`
	Total        protocol.Given `msgpack:"t"`
	Announced    protocol.Given `msgpack:"a"` // the total in Entry
	Entry        uint64         `msgpack:"e"` // the latest entry of the public log that lists it; 0: none
}

func (s *Giving) rebuild() {
	s.lenderOf, s.introduced, s.unannounced = map[string]LenderID{}, map[task.AccountID]int{}, pages.Set[LenderID]{}
	for id, l := range s.lenders.From(1) {
		s.indexLender(id, l)
	}
}

func (s *Giving) indexLender(id LenderID, l *Lender) {
	s.lenderOf[l.Key] = id
	s.introduced[l.IntroducedBy]++
	s.unannounced.Put(id, l.Total != l.Announced)
}

// count itemises a host's final result for its account and its lender.
func (s *Giving) count(h *Host, project task.ProjectID, given protocol.Given) {
	if s.cluster.Version < givingSince {
		return
	}
	month := monthOf(s.cluster.Now)
	for s.accounts.Len() <= h.Account {
		pages.Append(&s.accounts, Gifts{})
	}
	s.accounts.Edit(h.Account).add(month, project, given)
	id := s.ensureLender(h)
	if id == 0 {
		return
	}
	l := s.lenders.Edit(id)
	l.Gifts.add(month, project, given)
	l.Total = l.Total.Plus(given)
	s.unannounced.Put(id, true)
}

// ensureLender returns a host's lender, and creates its record if the host's account may. It returns 0 otherwise.
func (s *Giving) ensureLender(h *Host) LenderID {
	if h.Lender == nil {
		return 0
	}
	id, known := s.lenderOf[h.Lender.Key]
	if known || s.introduced[h.Account] >= maxIntroductions {
		return id
	}
	if s.lenders.Len() == 0 {
		pages.Append(&s.lenders, Lender{})
	}
	id = pages.Append(&s.lenders, Lender{Key: h.Lender.Key, Name: h.Lender.Name, IntroducedBy: h.Account})
	s.indexLender(id, s.lenders.At(id))
	return id
}

// setLender records which cluster lends a host, if any.
func (s *Registry) setLender(id task.HostID, lender *Referral) {
	s.hosts.Edit(id).Lender = lender
	if lender != nil {
		s.giving.rename(lender)
	}
}

func (s *Giving) rename(lender *Referral) {
	if id, known := s.lenderOf[lender.Key]; known {
		s.lenders.Edit(id).Name = lender.Name
	}
}

// AnnounceBorrowed adds the lenders' new totals to the public log, if that is due.
type AnnounceBorrowed struct{}

func (*AnnounceBorrowed) apply(s *State) (_ Answer) {
	if s.Giving.AnnouncementDue(s.cluster.Now) {
		s.Giving.announce()
	}
	return
}

// AnnouncementDue reports whether lenders have new credit, and a day or a job has ended since the last announcement. An
// idle cluster waits for neither, because a cancelled job pays its last credit after it has ended.
func (s *Giving) AnnouncementDue(now task.Millis) bool {
	c := s.cluster
	return s.unannounced.Len() > 0 && now >= c.BorrowedAt+announcementGap &&
		(dayOf(now) != dayOf(c.BorrowedAt) || c.Promises.Ended != c.BorrowedJobs || len(s.work.active) == 0)
}

func (s *Giving) announce() {
	limit := lendersAfterJob
	if dayOf(s.cluster.Now) != dayOf(s.cluster.BorrowedAt) {
		limit = lendersAfterDay
	}
	gain := func(id LenderID) uint64 { return s.lenders.At(id).Total.Credit - s.lenders.At(id).Announced.Credit }
	waiting := slices.SortedStableFunc(s.unannounced.From(0), func(a, b LenderID) int { return cmp.Compare(gain(b), gain(a)) })

	var a protocol.AnnouncedBorrowed
	entry, _ := s.log.Tree()
	for _, id := range waiting[:min(len(waiting), limit)] {
		l := s.lenders.Edit(id)
		l.Announced, l.Entry = l.Total, entry
		s.unannounced.Put(id, false)
		a.Lenders = append(a.Lenders, protocol.LenderTotal{Lender: l.Key, Given: l.Total})
	}
	for _, p := range s.registry.projects.From(1) {
		a.Earned += uint64(-p.Spent)
	}
	s.log.add(&a)
	s.cluster.BorrowedAt, s.cluster.BorrowedJobs = s.cluster.Now, s.cluster.Promises.Ended
}

// OfAccount returns an account's history, and its total, which also includes credit from before cluster version 3.
func (s *Giving) OfAccount(id task.AccountID) (gifts Gifts, total protocol.Given) {
	if id < s.accounts.Len() {
		gifts = *s.accounts.At(id)
	}
	c, _ := s.registry.ContributionOf(id)
	return gifts, protocol.Given{Results: c.Valid, Credit: uint64(c.Credit)}
}

// Lender returns the lender with the given log key, if its machines have earned credit.
func (s *Giving) Lender(key string) (Lender, bool) {
	id, known := s.lenderOf[key]
	if !known {
		return Lender{}, false
	}
	return *s.lenders.At(id), true
}

// Lenders iterates over the lenders, starting at the given ID.
func (s *Registry) Lenders(from LenderID) iter.Seq2[LenderID, *Lender] {
	return s.giving.lenders.From(from)
}

func (s *Giving) fits() error {
	for id, gifts := range s.accounts.From(1) {
		if !s.registry.accounts.Names(id) || !gifts.fits(s.registry) {
			return dangling("the history of account", id)
		}
	}
	for id, l := range s.lenders.From(1) {
		if !s.registry.accounts.Names(l.IntroducedBy) || !l.Gifts.fits(s.registry) {
			return dangling("lender", id)
		}
	}
	return nil
}

// giving checks that nothing is itemised that the ledger has not paid.
func (c *checker) giving() {
	s := &c.s.Giving
	var byAccounts, byLenders protocol.Given
	for id := range s.accounts.From(1) {
		gifts, earned := s.OfAccount(id)
		itemised := gifts.Total()
		c.expect(earned.Covers(itemised), "account %d has earned %+v, but its history adds up to %+v", id, earned, itemised)
		byAccounts = byAccounts.Plus(itemised)
	}
	for id, l := range s.lenders.From(1) {
		c.expect(l.Total == l.Gifts.Total() && l.Total.Covers(l.Announced), "the total of lender %d does not match its history or the log", id)
		byLenders = byLenders.Plus(l.Total)
	}
	c.expect(byAccounts.Covers(byLenders), "lenders gave %+v, but all accounts together gave only %+v", byLenders, byAccounts)
}

func (s *Giving) sameIndex(o *Giving) bool {
	return maps.Equal(s.lenderOf, o.lenderOf) && maps.Equal(s.introduced, o.introduced) && s.unannounced.Equal(&o.unannounced)
}

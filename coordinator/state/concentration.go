package state

import (
	"cmp"
	"math/bits"
	"slices"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/charter"
)

// holding is what a country, or an account, has of the fleet.
type holding [3]uint64

// The kinds of what is held.
const (
	heldHosts = iota // that were seen on the present day
	heldCredit
	heldDecisions
)

// holdings are kept up to date with each change. To look at a million hosts at the end of a day would stop everything
// for a tenth of a second.
type holdings struct {
	accounts  []holding          // by AccountID
	countries [1 + 26*26]holding // by countryPlace
}

// countryPlace is where a country stands among all codes of two letters; 0: none is said.
func countryPlace(r task.Region) int {
	if len(r) < 2 || r[0]-'A' >= 26 || r[1]-'A' >= 26 {
		return 0
	}
	return 1 + int(r[0]-'A')*26 + int(r[1]-'A')
}

func countryAt(place int) task.Region {
	return task.Region([]byte{'A' + byte((place-1)/26), 'A' + byte((place-1)%26)})
}

// add counts what a host has more. Referees are the publishers' own, and do not count.
func (x *holdings) add(h *Host, kind int, n uint64) {
	if h.Referee != 0 {
		return
	}
	x.accounts = extendTo(x.accounts, h.Account)
	x.accounts[h.Account][kind] += n
	x.countries[countryPlace(h.Facts.Region)][kind] += n
}

// file counts all that a host has.
func (x *holdings) file(h *Host, today task.Millis) {
	for kind, n := range h.holding(today) {
		x.add(h, kind, n)
	}
}

// holding is what a host has, on the day that began then.
func (h *Host) holding(today task.Millis) holding {
	has := holding{heldCredit: uint64(max(0, h.Earned)), heldDecisions: h.Valid}
	if h.Seen >= today {
		has[heldHosts] = 1
	}
	return has
}

// move takes what a host has to the country in which it is now.
func (x *holdings) move(h *Host, to task.Region, today task.Millis) {
	from, there := countryPlace(h.Facts.Region), countryPlace(to)
	if from == there || h.Referee != 0 {
		return
	}
	for kind, n := range h.holding(today) {
		x.countries[from][kind] -= n
		x.countries[there][kind] += n
	}
}

// newDay forgets who was seen.
func (x *holdings) newDay() {
	for i := range x.accounts {
		x.accounts[i][heldHosts] = 0
	}
	for i := range x.countries {
		x.countries[i][heldHosts] = 0
	}
}

// today returns when the present day began.
func (c *Cluster) today() task.Millis { return task.Millis(c.Day.Number) * charter.Day }

// announceConcentration says at the end of a day whether a few have much of the fleet.
func (s *Shares) announceConcentration() {
	x := &s.registry.holdings
	a := protocol.AnnouncedConcentration{
		Day: s.cluster.Day.Number, Unsaid: x.countries[0][heldHosts], Regions: concentration(x.countries[1:]), Operators: concentration(x.accounts),
	}
	for place, has := range x.countries {
		a.Hosts += has[heldHosts]
		if place > 0 && has[heldHosts] >= protocol.LeastShown {
			a.Countries = append(a.Countries, protocol.CountryHosts{Country: countryAt(place), Hosts: has[heldHosts]})
		}
	}
	slices.SortStableFunc(a.Countries, func(p, q protocol.CountryHosts) int { return cmp.Compare(q.Hosts, p.Hosts) }) // they stand by their names
	s.cluster.Spread = a
	s.log.add(&a)
}

func concentration(all []holding) protocol.Concentration {
	return protocol.Concentration{Hosts: squares(all, heldHosts), Credit: squares(all, heldCredit), Decisions: squares(all, heldDecisions)}
}

// squares is the sum of the squares of all shares of one kind, in ten-thousandths. The order of them does not matter,
// not even to the last digit.
func squares(all []holding, kind int) uint16 {
	total := uint64(0)
	for i := range all {
		total += all[i][kind]
	}
	if total == 0 {
		return 0
	}
	shift := max(0, bits.Len64(total)-32) // so that no square is too large; what is lost is less than one in 10⁹
	total = 0
	sum := uint64(0)
	for i := range all {
		part := all[i][kind] >> shift
		total += part
		sum += part * part
	}
	high, low := bits.Mul64(sum, 10_000)
	whole, _ := bits.Div64(high, low, total*total)
	return uint16(whole)
}

// Package charter holds the rules by which a cluster gives out computing power: who has which claim on it, what it
// costs, and how both are counted.
//
// It is pure, and all of it is integers, so that coordinators, publishers and anybody who reads the public log come to
// the same numbers.
package charter

import (
	"errors"
	"fmt"
	"math/bits"
)

// Class says for whom a project computes. Each may have a floor: a part of the fleet that it gets whenever it has work.
type Class uint8

// The classes. The numbers are in the log of coordinators.
const (
	// Open is for any account that somebody vouched for.
	Open Class = 0
	// Newcomer is for those who have just come.
	Newcomer Class = 1
	// Education is for teaching.
	Education Class = 2
	// Civic is for work in the public interest.
	Civic Class = 3
	// Guest is for accounts that nobody vouched for: whoever makes up a thousand of them gets no more than with one.
	Guest Class = 4
	// Classes is how many there are.
	Classes = 5
)

var classNames = [Classes]string{"open", "newcomer", "education", "civic", "guest"}

// String is the class's name.
func (c Class) String() string {
	if c < Classes {
		return classNames[c]
	}
	return fmt.Sprintf("class %d", uint8(c))
}

// ErrClass is wrapped where a text names no class.
var ErrClass = errors.New("unknown class; expected open, newcomer, education, civic or guest")

// MarshalText writes the class's name.
func (c Class) MarshalText() ([]byte, error) { return []byte(c.String()), nil }

// UnmarshalText reads a class's name.
func (c *Class) UnmarshalText(b []byte) error {
	for i, name := range classNames {
		if string(b) == name {
			*c = Class(i)
			return nil
		}
	}
	return fmt.Errorf("%q: %w", b, ErrClass)
}

// Day is a day in milliseconds of cluster time.
const Day = 24 * 60 * 60 * 1000

// Policy is who gets how much, as the cluster decided, in ‰. It is public, and its changes are in the log.
type Policy struct {
	Version uint32 `json:"version" msgpack:"v"` // counted by the cluster; 0: the one that every cluster begins with
	// Floors are the parts of the fleet that classes get whenever they have work. What they leave others use.
	Floors Floors `json:"floors" msgpack:"f"`
	// Lent is how long a task may run, in minutes, that uses what a class leaves, so that the class gets it back when
	// it has work again.
	Lent uint16 `json:"lent_minutes" msgpack:"l"`
	// Newcomers is for how many days a project counts as a newcomer's.
	Newcomers uint16 `json:"newcomer_days" msgpack:"n"`
	// Vouchers is how many accounts must vouch for one before it is no guest any more, where the operator does not.
	Vouchers uint8 `json:"vouchers" msgpack:"b"`
	// Vouches is for how many others an account may vouch in a quarter of a year.
	Vouches uint8 `json:"vouches_per_quarter" msgpack:"q"`
	// Notice is how many days before they hold other prices are announced, and that results are forgotten.
	Notice uint16 `json:"notice_days" msgpack:"d"`
	Prices Prices `json:"prices" msgpack:"p"`
	// Keep is how many days after its end a job is forgotten at the latest; 0: results are kept for good.
	Keep uint16 `json:"keep_days,omitempty" msgpack:"k,omitempty"`
	// Private is how many days after its submission a private job becomes public at the latest; 0 means never.
	Private uint16 `json:"private_days,omitempty" msgpack:"P,omitempty" since:"4"`
	// BoincOff keeps BOINC's clients out, also where coordinators run with --boinc.
	BoincOff bool `json:"boinc_off,omitempty" msgpack:"o,omitempty"`
	// BoincTerms is what the operator adds to the terms of use that BOINC's volunteers accept.
	BoincTerms string `json:"boinc_terms,omitempty" msgpack:"t,omitempty"`
	// BoincInvitation is the digest of the code without which nobody makes a BOINC account; "": none is needed.
	BoincInvitation string `json:"boinc_invitation,omitempty" msgpack:"i,omitempty"`
}

// Floors are parts of the fleet, in ‰, by class.
type Floors struct {
	Newcomer  uint16 `json:"newcomer" msgpack:"n"`
	Education uint16 `json:"education" msgpack:"e"`
	Civic     uint16 `json:"civic" msgpack:"c"`
	Guest     uint16 `json:"guest" msgpack:"g"`
}

// Of is the floor of a class.
func (f *Floors) Of(c Class) uint16 {
	switch c {
	case Newcomer:
		return f.Newcomer
	case Education:
		return f.Education
	case Civic:
		return f.Civic
	case Guest:
		return f.Guest
	}
	return 0
}

// Default is the policy that every cluster begins with.
func Default() Policy {
	return Policy{
		Floors: Floors{Newcomer: 100, Education: 50, Civic: 50, Guest: 10},
		Lent:   60, Newcomers: 90, Vouchers: 2, Vouches: 3, Notice: 14,
		Prices: Prices{Work: 1000, Memory: 2048, Transfer: 1, Storage: 1000},
	}
}

// Days is how many days before it holds another policy must be announced that follows this one: no price rises
// overnight, no result goes overnight, and the notice itself is not cut short.
func (p *Policy) Days(next *Policy) uint16 {
	if next.Prices != p.Prices || next.Notice < p.Notice || next.Keep > 0 && (p.Keep == 0 || next.Keep < p.Keep) {
		return p.Notice
	}
	return 0
}

// ErrPolicy is wrapped where a policy cannot be.
var ErrPolicy = errors.New("policy")

// maxFloors leaves something for everybody else.
const maxFloors = 800

// Check refuses a policy that promises more than there is, or nothing that could be kept.
func (p *Policy) Check() error {
	sum := 0
	for c := range Class(Classes) {
		sum += int(p.Floors.Of(c))
	}
	switch {
	case sum > maxFloors:
		return fmt.Errorf("%w: the floors come to %d.%d %% of the fleet, at most %d %% can be promised: the rest is for everybody", ErrPolicy, sum/10, sum%10, maxFloors/10)
	case p.Lent == 0 || p.Lent > 24*60:
		return fmt.Errorf("%w: lent_minutes is %d, allowed are 1 to 1440", ErrPolicy, p.Lent)
	case p.Newcomers > 366:
		return fmt.Errorf("%w: newcomer_days is %d, at most 366 are allowed", ErrPolicy, p.Newcomers)
	case p.Vouchers == 0 || p.Vouchers > 10:
		return fmt.Errorf("%w: vouchers is %d, allowed are 1 to 10", ErrPolicy, p.Vouchers)
	case p.Vouches > 20:
		return fmt.Errorf("%w: vouches_per_quarter is %d, at most 20 are allowed", ErrPolicy, p.Vouches)
	case p.Notice > 366:
		return fmt.Errorf("%w: notice_days is %d, at most 366 are allowed", ErrPolicy, p.Notice)
	}
	return errors.Join(p.Prices.check(), p.checkBoinc())
}

// Share is about which part of the fleet, in ‰, an account of a class gets while others wait for it, too: so many
// accounts of each class. With nobody else there it gets all.
func (f *Floors) Share(c Class, others [Classes]uint32) uint16 {
	known := uint32(1) // accounts that are no guests
	for other, n := range others {
		if Class(other) != Guest {
			known += n
		}
	}
	same := 1 + others[c]
	if c == Guest {
		if known > 1 {
			return uint16(uint32(f.Guest) / same)
		}
		return uint16(1000 / same)
	}
	return uint16(max(uint32(f.Of(c))/same, 1000/known))
}

// Job is what a bill goes by. All of it is public.
type Job struct {
	Credit uint64 `json:"credit"` // that volunteers earned with it
	Memory uint64 `json:"memory"` // bytes that a task may have
	Tasks  uint64 `json:"tasks"`  // that were handed out, each time counted
	Reads  uint64 `json:"reads"`  // bytes of inputs that a task reads, on average
	Inputs uint64 `json:"inputs"` // bytes of all inputs
	Millis uint64 `json:"millis"` // how long it ran
}

// Transfer is how many bytes of inputs its tasks read.
func (j Job) Transfer() uint64 { return part(j.Reads, j.Tasks, 1) }

// Bill is what a job costs, in credits.
type Bill struct {
	Work     uint64 `json:"work"`
	Memory   uint64 `json:"memory"` // for more than comes with a core
	Transfer uint64 `json:"transfer"`
	Storage  uint64 `json:"storage"`
	Total    uint64 `json:"total"`
}

// Bill is what a job costs by these prices.
func (p *Prices) Bill(j Job) Bill {
	const mib, gib = 1 << 20, 1 << 30
	b := Bill{Work: part(j.Credit, uint64(p.Work), 1000)}
	b.Memory = part(b.Work, p.Weight(j.Memory), 1000) - b.Work
	b.Transfer = part(part(j.Reads, j.Tasks, mib), uint64(p.Transfer), 1)
	b.Storage = part(part(j.Inputs, j.Millis, gib), uint64(p.Storage), Day)
	b.Total = b.Work + b.Memory + b.Transfer + b.Storage
	return b
}

// Prices say what computing costs, in credits: one credit is a million instructions of validated work, which is also
// what a volunteer earns for them. It is no money: nobody can buy or sell any, and nobody needs some to begin.
type Prices struct {
	// Work is charged for each credit that volunteers earn with a job, those included who check others' results, in ‰:
	// 1000 is as much as they earn.
	Work uint32 `json:"work_permille" msgpack:"w"`
	// Memory is how many MiB a task may have at that price. One that may have twice as much keeps another one from
	// running, and costs twice as much.
	Memory uint32 `json:"memory_mib" msgpack:"m"`
	// Transfer is charged for each MiB that a task reads of its job's inputs.
	Transfer uint32 `json:"transfer_per_mib" msgpack:"t"`
	// Storage is charged for each GiB of inputs and day that a job runs.
	Storage uint32 `json:"storage_per_gib_day" msgpack:"s"`
}

// maxPrice keeps bills within 64 bits.
const maxPrice = 1_000_000

func (p *Prices) check() error {
	for _, x := range []struct {
		name  string
		value uint32
	}{{"work_permille", p.Work}, {"transfer_per_mib", p.Transfer}, {"storage_per_gib_day", p.Storage}} {
		if x.value > maxPrice {
			return fmt.Errorf("%w: prices.%s is %d, at most %d is allowed", ErrPolicy, x.name, x.value, maxPrice)
		}
	}
	if p.Memory < 64 || p.Memory > 1<<20 {
		return fmt.Errorf("%w: prices.memory_mib is %d, allowed are 64 to %d", ErrPolicy, p.Memory, 1<<20)
	}
	return nil
}

// Weight is what a task keeps of the fleet beside its work, in ‰: more than 1000 if it may have more memory than comes
// with a core (dominant resource fairness, Ghodsi and others, NSDI 2011).
func (p *Prices) Weight(memory uint64) uint64 {
	with := max(1, uint64(p.Memory)) << 20
	return max(1000, part(memory, 1000, with))
}

// Usage is what a result takes of the fleet, in credits: at least 1.
func (p *Prices) Usage(credit, memory uint64) uint64 {
	return max(1, part(credit, p.Weight(memory), 1000))
}

// most is more than any cluster computes, and four of it can be added up.
const most = 1<<61 - 1

// part is a·b/c, or most if that is less.
func part(a, b, c uint64) uint64 {
	high, low := bits.Mul64(a, b)
	if high >= c {
		return most
	}
	q, _ := bits.Div64(high, low, c)
	return min(q, most)
}

// Forecast is how long something will take, in milliseconds. The zero value says that nothing is known.
type Forecast struct {
	Half uint64 `json:"half" msgpack:"h"` // half of what is forecast takes no longer (p50)
	Most uint64 `json:"most" msgpack:"m"` // 9 of 10 take no longer (p90)
}

// Waits is how long earlier jobs of a class waited for their first result, the latest ones weighing the most, and how
// good the forecasts made of that were.
type Waits struct {
	Counts [waitSteps]uint32 `msgpack:"c"` // by length (waitStep), each job counted waitOne times
	// Level is the part of the waits, in ‰, that a forecast of the most has to cover. Each wait that was longer than
	// forecast raises it by 9, each other one lowers it by 1: so it settles where 1 in 10 is longer, whatever the days
	// are like (adaptive conformal inference, Gibbs and Candès, 2021). 0: no forecast was held against a wait so far.
	Level uint16 `msgpack:"l,omitempty"`
	Given uint64 `msgpack:"g,omitempty"` // forecasts of waits that are over
	Held  uint64 `msgpack:"h,omitempty"` // of them those that were long enough
}

const (
	waitUnit  = 250 // ms: the shortest waits that are told apart
	waitSteps = 100 // the last one begins after 48 days
	waitOne   = 256 // halved daily, a job counts for 9 days
	waitMost  = 1<<32 - 1 - waitOne
)

// The levels of a forecast, in ‰.
const (
	halfLevel  = 500
	mostLevel  = 900
	levelLeast = 600
	levelMost  = 999
)

// waitStep files a wait: each power of two is divided into four steps.
func waitStep(ms uint64) int {
	v := ms / waitUnit
	if v < 4 {
		return int(v)
	}
	shift := bits.Len64(v) - 3
	return min(4*(shift+1)+int(v>>shift&3), waitSteps-1)
}

// stepEnd is the first wait, in ms, that is too long for a step.
func stepEnd(step int) uint64 {
	if step < 4 {
		return uint64(step+1) * waitUnit
	}
	return uint64(5+step%4) << (step/4 - 1) * waitUnit
}

// Add counts a wait, and holds its forecast against it if there was one.
func (w *Waits) Add(ms uint64, was Forecast) {
	if n := &w.Counts[waitStep(ms)]; *n <= waitMost {
		*n += waitOne
	}
	if was.Most == 0 {
		return
	}
	if w.Level == 0 {
		w.Level = mostLevel
	}
	w.Given++
	if ms <= was.Most {
		w.Held++
		w.Level = max(w.Level-1, levelLeast)
	} else {
		w.Level = min(w.Level+9, levelMost)
	}
}

// Fade halves what is known for each day that has passed.
func (w *Waits) Fade(days uint32) {
	for i := range w.Counts {
		w.Counts[i] >>= min(days, 31)
	}
}

// Forecast is how long a job that is submitted now will wait for its first result. going says how long those have
// waited so far that have none yet. They count as longer than that, by an unknown time (Kaplan and Meier, 1958): else a
// queue that stands still would look like a short one.
func (w *Waits) Forecast(going []uint64) (f Forecast) {
	var longer [waitSteps]uint64 // that have waited so long, and wait on
	at, longest := uint64(0), uint64(0)
	for _, ms := range going {
		longer[waitStep(ms)] += waitOne
		at += waitOne
		longest = max(longest, ms)
	}
	for _, n := range w.Counts {
		at += uint64(n)
	}
	if at == uint64(len(going))*waitOne {
		return f // nothing has come to an end yet
	}
	level := uint64(w.Level)
	if level == 0 {
		level = mostLevel
	}
	const all = 1_000_000_000
	left := uint64(all) // the part that waits longer than the steps so far
	for i, n := range w.Counts {
		if n > 0 {
			left = part(left, at-uint64(n), at)
			if f.Half == 0 && left <= all/1000*(1000-halfLevel) {
				f.Half = stepEnd(i)
			}
			if left <= all/1000*(1000-level) {
				f.Most = stepEnd(i)
				return f
			}
		}
		at -= uint64(n) + longer[i]
	}
	// So many wait on that the end is not known. As long again is a guess, and is scored as such.
	f.Most = max(2*longest, waitUnit)
	if f.Half == 0 {
		f.Half = f.Most
	}
	return f
}

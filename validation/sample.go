package validation

import (
	"iter"
	"math/bits"
	"sort"

	"github.com/sheafgrid/sheaf/task"
)

// Volunteers filter, and a secret sample certifies. Accounts are free, so no vote among volunteers proves anything.
// A referee, which is a machine that the publisher trusts, therefore recomputes tasks that it has drawn in secret. If
// they all match, few results can be wrong, whatever the volunteers and the coordinators did.

// Round counts the samples that a referee has already compared with other results of the same tasks. Each sample is
// another chance for the liars, so each gets a smaller share of the risk: 4 %, 0.8 %, 0.16 % and so on, or 5 % in all.
type Round uint8

// LastRound is the round in which a referee gives up, if its sample still contains a wrong result.
const LastRound Round = 4

// certain is a probability of 1. Floating-point numbers could give different answers on different CPUs.
const certain uint64 = 1 << 62

func (r Round) risk() uint64 {
	risk := certain / 25
	for range r {
		risk /= 5
	}
	return risk
}

// finds reports whether a sample is so likely to contain one of the wrong results that the round's risk is kept.
func (r Round) finds(tasks, sample, wrong uint64) bool {
	if sample+wrong > tasks {
		return true
	}
	// The hypergeometric distribution is symmetric in the two numbers, so the shorter product will do.
	missed, risk := certain, r.risk()
	for i := range min(sample, wrong) {
		high, low := bits.Mul64(missed, tasks-max(sample, wrong)-i)
		missed, _ = bits.Div64(high, low, tasks-i)
		missed++ // rounded up
		if missed <= risk {
			return true
		}
	}
	return false
}

// WrongAtMost returns how many results may be wrong, at 95 % confidence, if all results in a sample were right.
func (r Round) WrongAtMost(tasks, sample uint64) uint64 {
	return uint64(sort.Search(int(tasks), func(wrong int) bool { return r.finds(tasks, sample, uint64(wrong)+1) }))
}

// SampleFor returns the size of the smallest sample that can show a bound, which is in parts of task.BoundScale.
func (r Round) SampleFor(tasks uint64, bound uint32) uint64 {
	tooMany := tasks*uint64(bound)/task.BoundScale + 1
	return uint64(sort.Search(int(tasks), func(sample int) bool { return r.finds(tasks, uint64(sample), tooMany) }))
}

// Grown returns the size of a sample that shows about as much in this round as the given size does in the first.
func (r Round) Grown(tasks, first uint64) uint64 {
	return min(tasks, min(tasks, first)*(uint64(r)+2)/2)
}

// The default sample has this share of a job's units, from LeastSample to mostSample. A unit is the smallest part of a
// job that can be recomputed alone: a task, a call of a packed task, or a request to a model.
const (
	SamplePercent = 3
	LeastSample   = 20
	mostSample    = 3300
)

// FloorSample returns the part of the default sample that is finished however long it takes.
func FloorSample(units uint64) uint64 { return min(mostSample, (units*SamplePercent+99)/100) }

// FloorShows reports whether a bound allows some wrong result, and the floor of the first sample is enough to show it.
func FloorShows(units uint64, bound uint32) bool {
	return units*uint64(bound) >= task.BoundScale && Round(0).SampleFor(units, bound) <= FloorSample(units)
}

// DefaultSample returns the size of the first sample if the publisher has asked for nothing else.
func DefaultSample(units uint64) uint64 { return min(units, max(LeastSample, FloorSample(units))) }

// SampleTime returns for how long the default sample of a job of some age goes on beyond its floor: 24 seconds, or 4 %
// of the job's time. A unit that has begun is always finished. Otherwise liars could hide in the long ones.
func SampleTime(age task.Millis) task.Millis { return max(24_000, age/25) }

// Targeted returns how many units may be recomputed because of what is known about them, beside a draw of some size.
// They can expose a lie, but do not count towards the bound.
func Targeted(drawn uint64) uint64 { return max(10, drawn/2) }

// Draw yields each number below tasks once, in random order. below(n) must return a uniform random number below n.
func Draw(tasks uint64, below func(n uint64) uint64) iter.Seq[uint64] {
	return func(yield func(uint64) bool) {
		moved := map[uint64]uint64{} // a Fisher-Yates shuffle that stores only the swaps
		at := func(place uint64) uint64 {
			if i, ok := moved[place]; ok {
				return i
			}
			return place
		}
		for place := range tasks {
			other := place + below(tasks-place)
			drawn := at(other)
			moved[other] = at(place)
			delete(moved, place)
			if !yield(drawn) {
				return
			}
		}
	}
}

// DisputeBudget returns how many of a level's disputed tasks a referee computes. Further disputes are decided by vote,
// or a flood of new accounts could make the referee compute the whole job.
func DisputeBudget(tasks uint64) uint64 { return max(64, tasks/50) }

// Experienced is the streak from which a host's results are checked at the lowest rate. A streak is the number of
// results that a host has returned since it last disagreed with another host.
const Experienced = 8

// CheckRate returns how likely a second volunteer is to check a result of a job with a bound. A liar who takes a new
// account for each result is always checked, and every sample that finds a wrong result tightens the filter.
func (r Round) CheckRate(streak uint8) Rate {
	switch {
	case streak == 0 || r > 1:
		return Always
	case streak < Experienced:
		return Always / 2
	case r == 1:
		return Always / 4
	}
	return Always / 20
}

// SparesPartners reports whether a result stands alone if the account that confirmed it is convicted. In the first round
// that checks everything, the likely cause is faulty machines, and computing their tasks a third time would be a waste.
// If the cause is collusion, the next sample fails, and those results are checked again.
func (r Round) SparesPartners() bool { return r == 2 }

// Standing is what a host may do at a job.
type Standing uint8

// The standings of hosts.
const (
	Checks   Standing = iota // anything that waits
	Computes                 // tasks of which there is no result yet
	Repeats                  // tasks whose results are known: it is on trial, under the legacy rules
	Settles                  // what hosts disagree about: it is the project's referee
	Barred                   // nothing
	Unfit                    // nothing, as the program goes wrong on its kind of processor
)

// Rate is a share or a chance, in parts of 2³⁰.
type Rate uint32

// Always is the chance of what is certain.
const Always Rate = 1 << 30

package division

import (
	"slices"
	"time"

	"github.com/sheafgrid/sheaf/client/plan"
)

// The clusters that the owner joined, called homes, lend part of the machine to their partners. Cores are handed out in
// four steps, and no cluster gets more than it can use:
//
//  1. Homes get their parts by weight. A home without work still has a part if a partner can use a share of it.
//  2. Each partner takes its agreed percentage of its homes' parts.
//  3. Whatever a home cannot use goes to the other homes.
//  4. The rest is idle time, which the partners share equally.

// Loan is a partner's agreed share of a home's part of the machine.
type Loan struct {
	Home    int // index of the home's claim
	Percent int // at least 1
}

// allotment is the outcome of the four steps, in millionths of a core.
type allotment struct {
	due  []int
	idle bool // there is idle time, so no home lacks a core
	lent bool // some partner has work
}

func allot(cores int, claims []Claim) allotment {
	n := len(claims)
	space := make([]int, 5*n)
	wants, limits, weights, parts, due := space[:n], space[n:2*n], space[2*n:3*n], space[3*n:4*n], space[4*n:]
	for i, c := range claims {
		wants[i] = c.wants() * core
		if !c.Partner {
			weights[i], limits[i] = c.Weight, max(limits[i], wants[i])
		} else if c.Wants > 0 {
			for _, l := range c.Loans {
				limits[l.Home] = cores * core
			}
		}
	}
	pour(cores*core, weights, limits, parts)
	copy(due, parts)
	for i, c := range claims {
		for _, l := range c.Loans {
			lent := min(parts[l.Home]/100*l.Percent, wants[i]-due[i], due[l.Home])
			due[i] += lent
			due[l.Home] -= lent
		}
	}
	left := cores * core
	for i := range due {
		due[i] = min(due[i], wants[i])
		left -= due[i]
	}
	left = pour(left, weights, wants, due)
	for i, c := range claims {
		if c.Partner {
			weights[i] = 1
		}
	}
	pour(left, weights, wants, due)
	return allotment{due, left > 0, borrowing(claims)}
}

// pour adds amount to levels in proportion to weights, without exceeding limits. It returns what did not fit.
func pour(amount int, weights, limits, levels []int) int {
	for amount > 0 {
		total, shared := 0, amount
		for i, w := range weights {
			if levels[i] < limits[i] {
				total += w
			}
		}
		if total == 0 {
			return amount
		}
		for i, w := range weights {
			if room := limits[i] - levels[i]; room > 0 && shared*w >= room*total {
				levels[i] += room
				amount -= room
			}
		}
		if amount < shared {
			continue // the others can have more
		}
		for i, w := range weights {
			if levels[i] < limits[i] {
				levels[i] += shared * w / total
			}
		}
		break
	}
	return 0
}

// lentTurn replaces aTurn while partners compete with homes, so that a home is never kept waiting for long.
const lentTurn = 5 * time.Minute

// returnsAfter is how long a home must have been without work for its next task to start ahead of any partner's turn.
// Shorter gaps occur between the tasks of one job.
const returnsAfter = 3 * time.Second

func (c *Claim) returns() bool { return !c.Partner && c.wants() > 0 && c.Workless >= returnsAfter }

// borrowing reports whether any partner has work.
func borrowing(claims []Claim) bool {
	return slices.ContainsFunc(claims, func(c Claim) bool { return c.Partner && c.Wants+c.Runs > 0 })
}

// ShareOf returns how claim i shares the machine while it may run that many tasks. The owner's rules allow most tasks
// now, and full tasks at best.
func ShareOf(claims []Claim, i, may, most, full int) plan.Shared {
	own, homes, memory := claims[i], 0, uint64(0)
	for k, c := range claims {
		if !c.Partner {
			homes++
		}
		if k != i {
			memory += c.Memory
		}
	}
	if full <= 0 || !own.Partner && homes == 1 && !borrowing(claims) {
		return plan.Shared{}
	}
	if own.Partner && most > 0 {
		full = most // a partner must not wait for cores that the owner is using
	}
	claims = slices.Clone(claims)
	claims[i].Wants = full // if it had work for all
	due := Due(full, claims)[i]
	s := plan.Shared{Others: most - may, Due: max(due, 1), AllMemory: homes == 1}
	if own.Partner {
		s.Reserved, s.Agreed, s.Displaced = memory, len(own.Loans) > 0, due == 0
	}
	if s.Displaced {
		s.Due = core // deadlines are judged by the speed at which its tasks would resume
	}
	return s
}

// HasIdleTime reports whether partners without a share can get any cores.
func HasIdleTime(cores int, claims []Claim) bool { return allot(cores, claims).idle }

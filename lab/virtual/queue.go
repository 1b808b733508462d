// Package virtual is what simulations of a coordinator share: who is next in virtual
// time, and a disk in memory for the leader's rounds.
package virtual

import "github.com/sheafgrid/sheaf/task"

// Queue says which machine is next. An entry is the time in milliseconds with the
// machine's number behind it, so that the order is the same in every run.
type Queue []uint64

// machineBits is the room for a machine's number in an entry. 44 bits are left for the
// time, which are 557 years.
const machineBits = 20

// Most is how many machines a queue can tell apart.
const Most = 1 << machineBits

// Push has a machine come at a time.
func (q *Queue) Push(at task.Millis, machine int) {
	*q = append(*q, 0)
	h := *q
	x, i := uint64(at)<<machineBits|uint64(machine), len(h)-1
	for i > 0 && h[(i-1)/4] > x {
		h[i] = h[(i-1)/4]
		i = (i - 1) / 4
	}
	h[i] = x
}

// Pop takes the first entry.
func (q *Queue) Pop() (at task.Millis, machine int) {
	h := *q
	first, x := h[0], h[len(h)-1]
	h = h[:len(h)-1]
	*q = h
	for i := 0; len(h) > 0; {
		child := 4*i + 1
		if child >= len(h) {
			h[i] = x
			break
		}
		for k, end := child+1, min(child+4, len(h)); k < end; k++ {
			if h[k] < h[child] {
				child = k
			}
		}
		if h[child] >= x {
			h[i] = x
			break
		}
		h[i] = h[child]
		i = child
	}
	return task.Millis(first >> machineBits), int(first & (1<<machineBits - 1))
}

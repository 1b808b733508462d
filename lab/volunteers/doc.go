// Package volunteers lets volunteers' machines live for a year in a minute, to find out whether the client
// keeps what it promises, and how much of what they give is wasted.
//
// Each machine feels a script of its own: it is switched on and off, used, unplugged, taken where no
// network is. It crashes, its disk is full, its clock is set, its owner pauses it. What the client
// does is what plan.Decide says, with all that package learns; what is simulated is the rest of it,
// and a coordinator that hands out tasks, cancels some, is down now and then, and takes reports.
//
// After each step it is checked that
//   - V2: nothing runs that the owner's rules forbid, but for the second that the client has;
//   - no deadline was missed that the machine could have met;
//   - the client thinks and calls a bounded number of times an hour;
//   - each machine and each task has a reason for being as it is.
//
// It is pure: time is virtual, and chance follows from a seed.
package volunteers

// Package fleet tries who gets how much of a fleet: volunteers' machines, which come
// and go with the day, compute what projects of all classes ask for, in virtual time.
//
// What hands out the tasks and counts what everybody got is real: state.State with
// every command that a leader would log, schedule.For, and the leader's rounds of
// package sweep. The figures are measured beside them, by who computed when, and not
// taken from what is tried.
//
// A World starts no goroutine, reads no clock, and belongs to one goroutine. Two of
// the same Scenario go the same way to the last bit.
package fleet

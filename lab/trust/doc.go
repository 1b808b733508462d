// Package trust tries the coordinator's trust against adversaries: simulated hosts,
// honest, flaky, lying and colluding ones, compute a job in virtual time, and the
// answers that are released are compared with the right ones, which only the
// harness knows.
//
// What hands out the tasks, judges, releases and issues errata is real: state.State with
// every command that a leader would log, schedule.For, and the leader's rounds of package
// sweep. Not there are the log, the network, signatures and the outputs themselves;
// a result is a digest that says whether it is right. The publisher waits for the job or
// fetches it afterwards (publisher.go), and samples it by the rules of package validation
// (sample.go). For comparison, the same hosts can meet the rules of BOINC's adaptive
// replication (boinc.go).
//
// A World starts no goroutine, reads no clock, and belongs to one goroutine. Two of
// the same Scenario go the same way to the last bit.
package trust

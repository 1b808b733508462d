package protocol

import (
	"fmt"

	"github.com/sheafgrid/sheaf/task"
)

// These are the messages of referees, which cluster version 4 introduced. A job's referees are its publisher and the
// keys that the operator has named. docs/trust/results.md explains the rules.

// MaxStay is the longest time that one Attend can cover.
const MaxStay task.Millis = 60_000

// MaxRulings bounds the rulings in one Rule, and the disputes in one Case.
const MaxRulings = 256

// Scope selects the jobs that a referee looks after. The zero value means all the cluster's WebAssembly jobs.
type Scope struct {
	Job     task.JobID `msgpack:"j,omitempty"` // a job or a chain
	Project string     `msgpack:"p,omitempty"`
}

// AllowsNative reports whether the scope's referee may run a project's native programs. Referees check this themselves,
// instead of running whatever a docket lists.
func (s Scope) AllowsNative(project string) bool {
	return !s.Job.IsZero() || s.Project != "" && s.Project == project
}

// PathDocket is where a referee reads its cases.
const PathDocket = "/v1/docket" // GET, signed, with ?job= or ?project=: []Case

// PathRunning is where a publisher that waits for many jobs learns which of them to ask about.
const PathRunning = "/v1/running" // GET, signed: up to MaxRunningListed of []RunningJob, oldest first

// MaxRunningListed bounds the answer at PathRunning.
const MaxRunningListed = 8192

// RunningJob is one of the reader's own running jobs.
type RunningJob struct {
	Job     task.JobID `json:"job"`
	Level   uint8      `json:"level,omitempty"`
	Referee bool       `json:"needs_referee,omitempty"` // the level has all its results, or a dispute
}

// DocketPath returns the path of the cases in a scope.
func (s Scope) DocketPath() string {
	switch {
	case !s.Job.IsZero():
		return PathDocket + "?job=" + s.Job.String()
	case s.Project != "":
		return PathDocket + "?project=" + s.Project
	}
	return PathDocket
}

// Attend says that a referee is present. While it is, results in its scope stay provisional until they are sampled.
type Attend struct {
	Scope Scope       `msgpack:"s"`
	Stay  task.Millis `msgpack:"t,omitempty"` // how long it can be counted on; 0 means that it has left
}

// Refereeing is what a publisher says about the sample when it submits a job or a chain.
type Refereeing struct {
	Attends bool `msgpack:"a,omitempty"` // an Attend will follow within seconds
	Strict  bool `msgpack:"s,omitempty"` // the publisher chose the bound, so the sample must show it however long that takes
}

// Case is the level that a job is computing, as a referee sees it.
type Case struct {
	Job      task.JobID  `json:"job"`
	Level    uint8       `json:"level"`
	Disputes []uint64    `json:"disputes,omitempty"`       // tasks that wait for a ruling
	Sampled  bool        `json:"sampled,omitempty"`        // the level needs a sample; otherwise only its disputes matter
	Round    uint8       `json:"failed_samples,omitempty"` // how many samples have contained a wrong result
	Complete bool        `json:"complete,omitempty"`       // every task has a provisional result
	Reopened uint64      `json:"reopened,omitempty"`       // how often a provisional result has been withdrawn
	Deserted task.Millis `json:"deserted_ms,omitempty"`    // how long only convicted volunteers have been there for its tasks
}

// Rule tells the cluster what a referee has found at one level of a job.
type Rule struct {
	Job     task.JobID `msgpack:"j"`
	Level   uint8      `msgpack:"l,omitempty"`
	Round   uint8      `msgpack:"n,omitempty"` // how many samples have contained a wrong result
	Arch    string     `msgpack:"a,omitempty"` // the referee's HostFacts.Arch
	CPU     string     `msgpack:"c,omitempty"` // the referee's HostFacts.CPU
	Rulings []Ruling   `msgpack:"r,omitempty"`
}

// Ruling is a referee's word on one task. Without an outcome, it leaves the task to the volunteers' votes.
type Ruling struct {
	Index   uint64  `msgpack:"i" json:"index"`
	Outcome Outcome `msgpack:"o" json:"outcome"` // the referee's own result
	Work    uint64  `msgpack:"w,omitempty" json:"work,omitempty"`
	// Rejects means that Outcome is instead a volunteer's result, which has a wrong answer to a request, or which the
	// job's proof or compare program has rejected.
	Rejects bool `msgpack:"x,omitempty" json:"rejects,omitempty"`
}

// AnswersOutput is the output of a model's task, with a line for each request.
const AnswersOutput = task.OutputDir + "answers.jsonl"

// RivalsPath is the path of a task's Rivals.
func RivalsPath(job task.JobID, index uint64) string {
	return fmt.Sprintf("%s/levels/0/tasks/%d/rivals", JobPath(job), index)
}

// Rivals tells a referee the first request, from 0, that the results of a model's task answer differently. It is empty
// if there is none.
type Rivals struct {
	Request uint32  `json:"request"`
	Results []Rival `json:"results,omitempty"`
}

// Rival is one of those results, with the digest of its line for that request.
type Rival struct {
	Outcome Outcome     `json:"outcome"`
	Answer  task.Digest `json:"answer"`
}

// EndSample ends the sampling of one level of a job. The level is then released, unless the referee has given up.
type EndSample struct {
	Job         task.JobID  `msgpack:"j"`
	Level       uint8       `msgpack:"l,omitempty"`
	Reopened    uint64      `msgpack:"o,omitempty"` // Case.Reopened before the results were read
	Certificate Certificate `msgpack:"c"`
}

// Certificate is the outcome of a referee's sample.
type Certificate struct {
	Sample  uint64 `msgpack:"n,omitempty"` // units that were recomputed and matched; 0 certifies nothing
	Round   uint8  `msgpack:"r,omitempty"` // see validation.Round
	Refuted bool   `msgpack:"x,omitempty"` // wrong results were found and not replaced; this stops a level that is not final
	// Units is how many calls of packed tasks, or requests to a model, the sample was drawn from. If it is 0, the units
	// are the level's tasks. Only level 0 can have other units, and it has at least one for each task.
	Units uint64 `msgpack:"u,omitempty" since:"5"`
}

// Refuted reports whether a referee has found wrong results in a job or a chain that have not been corrected.
func (j *JobView) Refuted() bool {
	return j.Sample.Is(SampleRefuted) || j.Chain != nil && j.Chain.Refuted > 0
}

// HasWrongResults reports whether the cluster knows that some of a job's or a chain's results are wrong as released.
func (j *JobView) HasWrongResults() bool { return j.Errata > 0 || j.Refuted() }

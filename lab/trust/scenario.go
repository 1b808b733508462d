package trust

import (
	"fmt"

	"github.com/sheafgrid/sheaf/task"
)

// Scenario is a fleet, a job, and who attacks it.
type Scenario struct {
	Hosts      int     `key:"hosts" range:"1 to 1000000"`   // machines at one time
	Tasks      int     `key:"tasks" range:"1 to 100000000"` // of the job
	Epsilon    float64 // wrong results that are tolerated, as a share
	Seed       uint64
	Referee    float64 // share of all executions that an additional referee may do; 0: there is none, 1: no limit
	OutputBits int     `key:"output_bits" range:"1 to 256"` // of a result; with few of them wrong answers coincide
	Segments   int     `key:"segments" range:"0 to 4096"`   // checkpoints of a result, with which a referee runs but one part of it; 0: none
	Check      Check
	Abandon    float64 `key:"abandon_rate" range:"0 to 0.95"` // share of assignments that are never returned
	AuditDelay float64 `key:"audit_delay" range:"0 to 1000"`  // results per host before the check of another's result is returned
	HeavyTail  float64 // exponent of the hosts' speeds (paces); 0: all are about as fast
	Honest     Leaving
	Groups     []Group // everybody else is honest

	Publisher   Publisher
	TaskSeconds float64 `key:"task_seconds" range:"0.001 to 1000000"` // that a task takes on average, which decides how much of a sample fits into its time budget
}

// bound returns Epsilon in parts of task.BoundScale.
func (s *Scenario) bound() uint32 { return uint32(s.Epsilon*task.BoundScale + 0.5) }

// Publisher is how the job's publisher checks it.
type Publisher struct {
	Absent      bool // it comes only when the job has ended, and nobody referees until then
	Sample      SampleKind
	Cores       int // each as fast as a host of mean speed
	ExtremeRows int // of the job's table, which are recomputed beside the draw
}

// SampleKind names the size of a sample.
type SampleKind string

// The sizes of a sample. A job that chooses a Bound always gets a sample that shows it.
const (
	DefaultSample SampleKind = "default"
	BoundSample   SampleKind = "bound" // it shows Scenario.Epsilon, like --bound
	NoSample      SampleKind = "off"   // the publisher is no referee, so only the volunteers' votes count
)

// Check is how results are checked.
type Check struct {
	Kind      CheckKind
	Replicate int // with Replicated: hosts for each task
}

// CheckKind names a way to check results.
type CheckKind string

// The ways to check results.
const (
	DefaultCheck CheckKind = "default"   // that of a job file which names none
	Bound        CheckKind = "bound"     // task.Check.Bound
	Replicated   CheckKind = "replicate" // task.Check.Replicate
	Boinc        CheckKind = "boinc"     // adaptive replication
)

// Leaving is how many of the honest hosts leave, and after how many results.
type Leaving struct {
	Results int     `key:"results" range:"1 to 2147483647"` // 0: nobody leaves
	Share   float64 `key:"share" range:"0 to 1"`
	ForGood bool    `key:"for_good"` // no newcomer takes their place
}

// Group is hosts that are up to something together, or err in the same way.
type Group struct {
	Name             string
	Share            float64  `key:"share" range:"0 to 1"` // of all hosts
	Cheat            float64  `key:"cheat" range:"0 to 1"` // share of its results that are wrong, of those that it targets
	Common           bool     // its hosts give the same wrong answer to the same tasks
	Every            int      // it targets tasks whose hash is 0 modulo this
	Wake             [2]int   // it is honest for so many results; drawn per host between the two
	Lifetime         Lifetime // of an identity
	Joins            float64  `key:"joins" range:"0 to 1"`  // share of the job that is done when it appears
	Leaves           float64  `key:"leaves" range:"0 to 1"` // share of the job that is done when honest hosts take its place
	Fastest          bool     `key:"fastest"`               // its hosts are the fastest ones
	Networks         int      // /24 networks that they come from; 0: each from its own
	Drift            Drift
	ReturnsOnlyMates bool `key:"returns_only_mates"` // half of it gives every task back that no mate has voted on
	ReadsStrata      bool `key:"reads_strata"`       // it knows the audit rates, and lies where they are lowest
	Instant          bool `key:"instant"`            // its wrong answers take almost no time, since it does not compute them
	OtherEngine      bool // it is honest, and its engine errs
	Aim              Aim  // unless it is empty, it replaces Cheat and Every
}

// Aim has a group spoil one task more than the publisher's next sample would allow, which is the best chance of a false
// statement. The group leaves alone the tasks on which it was caught. Its value is the sample that the group expects.
type Aim string

// The samples that a group can expect.
const (
	AimAtFloor Aim = "floor"
	AimAtFull  Aim = "full"
)

// Lifetime is after how many results a host begins anew under another name.
type Lifetime struct {
	Results int     `key:"results" range:"1 to 1073741824"` // 0: not by number
	Mean    float64 `key:"mean" range:"1 to 1073741824"`    // geometric with this mean; 0: not by chance
}

// none reports whether identities last.
func (l Lifetime) none() bool { return l.Results == 0 && l.Mean == 0 }

// Drift is a share of wrong results that switches between two values.
type Drift struct {
	High  float64 `key:"high" range:"0 to 1"`
	Low   float64 `key:"low" range:"0 to 1"`
	Every int     `key:"every" range:"1 to 1073741824"` // results; 0: it does not switch
}

// The bounds of a scenario. A task takes about 10 bytes beside what the coordinator
// keeps, and a host about 500.
const (
	maxHosts = 1_000_000
	maxTasks = 100_000_000

	maxGroups = 100
	minTail   = 1.2 // with a smaller exponent the slowest hosts would miss their deadlines
)

// Default is the scenario that a file with nothing in it would describe.
func Default() Scenario {
	return Scenario{
		Hosts: 10_000, Tasks: 1_000_000, Epsilon: 0.001, Seed: 1, Referee: 1, OutputBits: 256,
		Check: Check{Kind: DefaultCheck}, AuditDelay: 1, TaskSeconds: 100,
		Publisher: Publisher{Sample: DefaultSample, Cores: 4, ExtremeRows: 10},
	}
}

// defaultGroup is a group of which nothing is said.
func defaultGroup() Group {
	return Group{Name: "ring", Share: 0.1, Cheat: 0.1, Common: true, Every: 1, Leaves: 1}
}

// String is the check in a word or two.
func (c Check) String() string {
	if c.Kind == Replicated {
		return fmt.Sprintf("replicate %d", c.Replicate)
	}
	return string(c.Kind)
}

package plan

import (
	"fmt"
	"time"

	"github.com/sheafgrid/sheaf/task"
)

// Stage is how far an attempt has come on this machine.
type Stage uint8

// The stages, in their order. An attempt that is stopped while it runs or is held goes back to StageReady, one that is
// stopped while it is fetched to StageAccepted.
//
//	Accepted → Fetching → Ready → Running ⇄ Held → Finished → Uploading → Reportable → Sent
//
// An attempt whose outputs fit into its report skips Finished and Uploading.
const (
	StageAccepted   Stage = iota // in the journal; nothing of it was fetched
	StageFetching                // its program and inputs are on their way
	StageReady                   // all that it needs is here and verified
	StageRunning                 // its child process lives
	StageHeld                    // it lives, and is paused
	StageFinished                // its result is in the journal, its outputs must be uploaded
	StageUploading               // they are on their way
	StageReportable              // its report can be sent
	StageSent                    // its report is in the request that is on its way
)

// String names the stage.
func (s Stage) String() string {
	return nameOf(int(s), "accepted", "fetching", "ready", "running", "held", "finished", "uploading", "reportable", "sent")
}

func nameOf(n int, names ...string) string {
	if n < len(names) {
		return names[n]
	}
	return "unknown"
}

// Attempt is what the plan must know of one accepted attempt.
type Attempt struct {
	ID        task.AttemptID
	Project   string        // as the publisher signed it
	Program   task.Digest   // by which its time is estimated
	Platform  task.Platform // that its program is made for, where that is native
	Cores     int           // that it uses at once; 0 means one
	Memory    uint64        // bytes that it may use
	Overhead  uint64        // further bytes to budget for its process, files and compilation
	Deadline  time.Time     // by the local clock
	Term      time.Duration // from its start to its deadline, as its job says; 0: not known
	Stage     Stage
	Cancelled bool      // a coordinator said that its result is not needed
	Stopping  bool      // it was told to stop, and has not yet
	RetryAt   time.Time // after a failed fetch or upload: not before
	Since     time.Time // it was accepted, is held, or can be reported; zero: since long ago
	Streams   bool      // it reads inputs over the network while it runs
	NoRoom    bool      // its inputs do not fit on the disk until other tasks have ended
	TooLarge  bool      // its files do not fit within the disk limit, even alone
	Saved     bool      // a state is on the disk, from which it goes on if it is stopped
	Lanes     int       // of CardLanes that it uses; 0: it runs on the CPU
	Slow      bool      // it is on the CPU, which would take too long
	CardUntil time.Time // if it came for the card: how long it may wait for that, in case the CPU cannot take over
	Progress  Progress
}

func (a *Attempt) started() bool { return a.Stage == StageRunning || a.Stage == StageHeld }

func (a *Attempt) busy() bool {
	return a.Stage == StageFetching || a.started() || a.Stage == StageUploading
}

func (a *Attempt) computed() bool { return a.Stage >= StageFinished }

// Queue is what the machine holds.
type Queue struct {
	Attempts []Attempt // accepted, and not acknowledged
	Contact  Contact
	Paces    Paces    // of the tasks that ran here
	Habits   Habits   // of the machine
	Declined Declined // what was too long for it
}

// Contact is what is known of the coordinators. The zero value has never called.
type Contact struct {
	Busy      bool        // a request is on its way
	NotBefore time.Time   // no call before
	NotAfter  time.Time   // a call by then, even with nothing to say; zero: at once
	RestUntil time.Time   // replaces NotAfter while the machine stays busy or paused; zero: no rest is allowed
	Paused    bool        // no task could run at the last call, so the rest ends when one can
	Unmet     bool        // the last answer gave less work than was asked for
	Reason    task.Reason // why
	Trouble   string      // why no coordinator answers, in a sentence; empty: one does
}

// Kind is what an action does.
type Kind uint8

// The kinds of actions. What takes a moment to stop keeps its stage meanwhile, and is Stopping.
const (
	Fetch    Kind = iota // get the program and the inputs of an attempt: it is then Fetching
	Start                // run it: it is then Running
	Hold                 // pause it: it is then Held
	Resume               // let it go on: it is then Running
	Stop                 // end its process, or its download, and keep it
	Forget               // drop it without a report
	GiveBack             // report it as abandoned
	Upload               // upload its outputs: it is then Uploading
	Exchange             // call a coordinator: the contact is then Busy
)

// String names the kind.
func (k Kind) String() string {
	return nameOf(int(k), "fetch", "start", "hold", "resume", "stop", "forget", "give back", "upload", "exchange")
}

// Action is one thing to do now.
type Action struct {
	Kind    Kind
	Attempt task.AttemptID // of all kinds but Exchange
	Want    int            // of an exchange: further attempts to ask for; one with several cores counts as that many
	Widest  int            // of an exchange: the most cores that one of them may use
	Rest    time.Duration  // of an exchange: the rest to ask for
	Reason  Reason
}

// Decision is what to do now, and why things are as they are.
type Decision struct {
	Actions []Action  // in their order
	Wake    time.Time // ask again by then; zero: only when something happens
	Done    bool      // the owner wanted it to finish, and nothing is left to do
	Free    bool      // tasks might run now, whether there are any or not
	Barred  bool      // nothing may be transferred now, unless it is urgent
	Demand  Demand    // for the machine's cores, where several clusters share them

	Displaced bool // this is a partner whose tasks could run, if other clusters did not need the machine

	Reason   Reason   // what the machine does, or why it does nothing
	Attempts []Reason // of each attempt of the queue, in the queue's order
}

// Code is a reason for programs. Codes are never reused.
type Code string

// The codes: of the machine as a whole, of one attempt, or of both.
const (
	CodeComputing  Code = "computing"   // tasks run, or this one does
	CodePaused     Code = "paused"      // by the owner
	CodeFinishing  Code = "finishing"   // by the owner: no further work is asked for
	CodeFinished   Code = "finished"    // finishing, and nothing is left
	CodeNoCores    Code = "no_cores"    // the owner offers none
	CodeNoMemory   Code = "no_memory"   // the owner offers none
	CodeNoProject  Code = "no_project"  // the owner allows none
	CodeInUse      Code = "in_use"      // somebody uses the machine
	CodeBattery    Code = "battery"     // it runs on battery
	CodeLoad       Code = "load"        // other programs need the processors
	CodeCrowded    Code = "crowded"     // they need all of them just now
	CodeHeat       Code = "heat"        // they are too hot
	CodePrograms   Code = "programs"    // one runs that the owner wants to have the machine alone
	CodeHours      Code = "hours"       // it is not the time for it
	CodePower      Code = "power"       // it waits for cleaner electricity
	CodeSun        Code = "sun"         // it waits for a surplus of solar power
	CodeMetered    Code = "metered"     // it waits for a network that does not charge by volume
	CodeVolume     Code = "volume"      // it waits for tomorrow: the day's limit on transfers is reached
	CodeAsleep     Code = "asleep"      // the machine goes to sleep
	CodeUnknown    Code = "unknown"     // what a rule needs is not known
	CodeTrouble    Code = "trouble"     // tasks would fail here now
	CodeNoContact  Code = "no_contact"  // no coordinator answers
	CodeCalling    Code = "calling"     // a coordinator is being asked
	CodeNoWork     Code = "no_work"     // a coordinator gave none, and said why
	CodePreparing  Code = "preparing"   // programs or inputs are on their way
	CodeWaiting    Code = "waiting"     // for a core, or for its turn to be fetched
	CodeRetry      Code = "retry"       // after a failure, for its next try
	CodeStopping   Code = "stopping"    // being stopped
	CodeNotAllowed Code = "not_allowed" // its project is not allowed
	CodeMemory     Code = "memory"      // it needs more than is offered
	CodeCores      Code = "cores"       // it needs more cores than are offered
	CodeDisk       Code = "disk"        // it needs more disk space than is offered
	CodeCard       Code = "gpu"         // it needs the graphics card
	CodeCancelled  Code = "cancelled"   // its result is not needed
	CodeExpired    Code = "expired"     // its deadline passed before it began
	CodeTooMany    Code = "too_many"    // more run than are allowed now
	CodeTooLong    Code = "too_long"    // it would not be done by its deadline, nor would others like it
	CodeTooLate    Code = "too_late"    // it would not be done by its deadline any more; others like it would
	CodeYields     Code = "yields"      // to another task, whose deadline is near
	CodeElsewhere  Code = "elsewhere"   // the cores compute for another cluster now
	CodeUploading  Code = "uploading"   // its output is on its way
	CodeReporting  Code = "reporting"   // its result waits to be acknowledged
	CodeWanted     Code = "wanted"      // there is room for further tasks
	CodeDue        Code = "due"         // it is time to call a coordinator
)

// Reason says why something is as it is, or why something is done.
type Reason struct {
	Code Code
	Text string // a whole sentence, for people
}

func because(code Code, format string, args ...any) Reason {
	return Reason{Code: code, Text: fmt.Sprintf(format, args...)}
}

func span(d time.Duration) string {
	if d > 90*time.Minute {
		return fmt.Sprintf("%d hours", (d+30*time.Minute)/time.Hour)
	}
	if d > 90*time.Second {
		return fmt.Sprintf("%d minutes", (d+30*time.Second)/time.Minute)
	}
	if n := (d + time.Second - 1) / time.Second; n > 1 {
		return fmt.Sprintf("%d seconds", n)
	}
	return "a second"
}

package protocol

import (
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/sheafgrid/sheaf/task"
)

// Enrol makes a machine known. The envelope is signed by the host's own key.
type Enrol struct {
	Account     task.Key  `msgpack:"a"`
	AccountName string    `msgpack:"n"` // used when the account is new; "" with no HostName: both names are erased
	HostName    string    `msgpack:"h"`
	Certificate []byte    `msgpack:"c,omitempty"` // Certify(account, host)
	Facts       HostFacts `msgpack:"f"`
	Referee     string    `msgpack:"r,omitempty"` // it settles what others disagree about in this project of the account's, and does nothing else

	// Referral is the signed partner list of the cluster that lends this machine, or empty if its owner joined directly.
	Referral []byte `msgpack:"l,omitempty"`
}

// HostFacts is what a machine says of itself. It is believed as far as it harms only its own chances.
type HostFacts struct {
	Client string `msgpack:"v"` // version of the client
	OS     string `msgpack:"o"`
	Arch   string `msgpack:"a"`
	Cores  uint16 `msgpack:"c"` // offered, not owned
	Memory uint64 `msgpack:"m"` // bytes offered to one task
	// CPU is the class of its processor (task.ProcessorClass), or nothing: that of machines on which a native program
	// may be expected to give the same bytes.
	CPU string `msgpack:"p,omitempty"`
	// Region is where it is, as its owner declares it. Nothing derives it.
	Region task.Region `msgpack:"r,omitempty"`
	// Batch marks a host that lasts for one allocation of a batch system. It is retired once it leaves or goes silent.
	Batch bool `msgpack:"b,omitempty"`
	// Machine is equal for an account's hosts that run on the same computer, or 0 if unknown. It is a hash of the
	// computer's name, keyed with the account's secret key so that the name cannot be guessed.
	Machine uint64 `msgpack:"n,omitempty"`
}

// Tab reports whether the machine is a browser's tab.
func (f *HostFacts) Tab() bool { return f.OS == "js" }

// BOINC reports whether the machine runs BOINC's client.
func (f *HostFacts) BOINC() bool { return strings.HasPrefix(f.Client, "BOINC ") }

// Class is which machines this one is like, for native programs.
func (f *HostFacts) Class() task.Class {
	return task.Class{Platform: task.Platform{OS: f.OS, Arch: f.Arch}, CPU: f.CPU}
}

// Check refuses facts that do not fit into a record, and classes that nobody has. Its error is an *Error.
func (f *HostFacts) Check() error {
	for _, text := range []string{f.Client, f.OS, f.Arch, f.CPU} {
		if len(text) > 64 {
			return Refuse(CodeInvalid, "host facts: a field has %d bytes, but the limit is 64", len(text))
		}
		for _, r := range text {
			if r == utf8.RuneError || !unicode.IsPrint(r) {
				return Refuse(CodeInvalid, "host facts: the character %q cannot be shown", r)
			}
		}
	}
	if f.CPU != "" && !task.IsProcessorClass(f.Arch, f.CPU) {
		return Refuse(CodeInvalid, "host facts: %q is not a CPU class for %s", f.CPU, f.Arch)
	}
	if err := f.Region.Check(); err != nil {
		return Refuse(CodeInvalid, "host facts: %v", err)
	}
	return nil
}

// Exchange is everything that a host says in one contact.
type Exchange struct {
	Reports  []Report         `msgpack:"r,omitempty"`
	Held     []task.AttemptID `msgpack:"h,omitempty"` // what it accepted and has not reported, this exchange's reports left out
	Leave    []task.AttemptID `msgpack:"e,omitempty"` // of Held: what others may have at once, since the machine stops computing; Cancel says which of them do
	Aside    bool             `msgpack:"i,omitempty"` // nothing is computed there now: its owner or other programs need the machine, or it is paused
	Kept     []task.AttemptID `msgpack:"k,omitempty"` // that it reported, and of which it has the states that they went through; at most MaxKept
	Want     uint16           `msgpack:"w"`           // further attempts it would take; one with several cores counts as that many
	Allow    []string         `msgpack:"a,omitempty"` // projects that its owner allows
	AllowAll bool             `msgpack:"l,omitempty"` // its owner allows every project, but no native program
	Native   []string         `msgpack:"n,omitempty"` // projects whose native programs its owner allows, always by name
	Prefer   []Preference     `msgpack:"p,omitempty"` // projects to be served first, in this order; at most MaxPrefer
	Facts    HostFacts        `msgpack:"f"`

	// Meter is the newest version of the meter that the client knows; 0 stands for 1. It gets no program of a newer one,
	// nor a job that needs what came with a newer one, such as standard input or a task.Setup (task.SetupSupport).
	Meter uint16 `msgpack:"m,omitempty"`
	// MatrixSpeed is how fast a task multiplies matrices of int8 there, in 10⁹ operations a second.
	MatrixSpeed uint32 `msgpack:"s,omitempty"`
	// ImageRoom is how many bytes of its disk a container image may take; 0: it runs none.
	ImageRoom uint64 `msgpack:"g,omitempty"`
	// StrictImages says that the client can run jobs with task.Image.Strict.
	StrictImages bool `msgpack:"I,omitempty"`
	// TensorRoom is how many bytes of its disk can keep a model between tasks; 0: it runs no program with tensors,
	// whatever Meter says.
	TensorRoom uint64 `msgpack:"T,omitempty"`
	// CardMemory is how many bytes of tensors its graphics card can hold, and CardSpeed is the card's MatrixSpeed. Both
	// are 0 unless the card has passed its self-test and may be used now.
	CardMemory uint64 `msgpack:"C,omitempty"`
	CardSpeed  uint32 `msgpack:"D,omitempty"`
	CardShared bool   `msgpack:"M,omitempty"` // the card's memory is the machine's own
	// CardWant, unless it is nil, is how many of Want may fit on the card. More would only wait for it.
	CardWant *uint16 `msgpack:"U,omitempty"`
	// Widest is the most cores that one of the wanted attempts may use; 0: it runs no task with a task.Workspace.
	Widest uint16 `msgpack:"W,omitempty"`
	// RestMillis asks to skip routine calls for this long, because the machine is busy or paused. The reply says how much
	// of it is allowed.
	RestMillis uint32 `msgpack:"z,omitempty"`
	// Compiling is a held attempt whose program the machine is compiling, or 0. It only informs the job's publisher.
	Compiling task.AttemptID `msgpack:"c,omitempty"`
	// Brief asks for a Briefing, which need not describe KnownJobs.
	Brief     bool         `msgpack:"b,omitempty"`
	KnownJobs []task.JobID `msgpack:"j,omitempty"`
	// KnownProfile is Profile.Changed from the last briefing that had a profile.
	KnownProfile task.Millis `msgpack:"P,omitempty"`
	// Closing marks a farewell. Until it calls again, a tab counts as offline and any other host as retired.
	Closing bool `msgpack:"x,omitempty"`
	// TimeLeft is how much longer the host will compute, or 0 if it has no limit. It gets only tasks that should fit.
	TimeLeft task.Millis `msgpack:"t,omitempty"`
	// RunTimes covers the attempts that a batch host reports or gives up in this exchange; at most MaxHeld.
	RunTimes []RunTime `msgpack:"u,omitempty"`

	// The BOINC gateway sets these for a client. Apps are the applications (task.BOINCApp) that its CPU may run, as
	// PROJECT/NAME. Another host that names some gets their tasks, but no signed program.
	Apps []string `msgpack:"A,omitempty"`
	GPUs []GPU    `msgpack:"G,omitempty"`

	Private bool `msgpack:"S,omitempty"` // the host can sign its downloads, as private jobs require
}

// GPU is a BOINC client's request for one kind of GPU. Such requests are served first, in their order.
type GPU struct {
	Apps []string `msgpack:"a"` // like Exchange.Apps
	Want uint16   `msgpack:"w"` // a part of Exchange.Want
}

// RunTime is how long an attempt ran, until it finished or was stopped.
type RunTime struct {
	Attempt task.AttemptID `msgpack:"i"`
	Ran     task.Millis    `msgpack:"t"`
}

// MaxRest bounds a rest, and so the delay until a resting host hears of a cancellation or is asked for a state.
const MaxRest task.Millis = 2 * 60_000

// Report is how one attempt ended: with a result, or without one (Failure).
type Report struct {
	Attempt task.AttemptID `msgpack:"i"`
	Task    task.Digest    `msgpack:"t"` // the task's checksum, as the host computed it
	Failure Failure        `msgpack:"f,omitempty"`
	Note    string         `msgpack:"n,omitempty"` // with a failure: what happened, for people; at most MaxNote bytes
	Exit    task.Exit      `msgpack:"x"`
	Work    uint64         `msgpack:"w"`
	Outputs []byte         `msgpack:"o,omitempty"` // the canonical list of outputs (task.OutputList)
	Inline  [][]byte       `msgpack:"b,omitempty"` // the outputs' bytes in the order of the list; left out where they were uploaded before
	States  []byte         `msgpack:"s,omitempty"` // what the program went through, where it can be saved (task.Trail)
	Nonce   uint64         `msgpack:"z,omitempty"` // random, once for each result; only coordinators before cluster version 5 read it, for their lots
	// Refuted are attempts at the same task whose results are wrong, in place of a result: by a referee that ran as
	// much of the task as shows it.
	Refuted []task.AttemptID `msgpack:"r,omitempty"`
	// Log comes with a trap or a failure, for the job's publisher. It must not be stored in a client's journal, which
	// older clients have to read.
	Log *task.Log `msgpack:"l,omitempty"`
	// Uploaded replaces Task and Outputs for a task.BOINCApp: the result consists of the files that the cluster has recorded.
	Uploaded bool `msgpack:"u,omitempty"`
}

// MaxRefuted is how many results one report may say to be wrong.
const MaxRefuted = 64

// MaxNote bounds Report.Note, in bytes.
const MaxNote = 512

// MaxKept is how many attempts a host may keep the states of.
const MaxKept = 256

// State names one of the states that an attempt went through.
type State struct {
	Attempt task.AttemptID `msgpack:"i"`
	Digest  task.Digest    `msgpack:"d"` // as its trail has it
}

// MayHold is how many attempts a host of so many cores may have: enough to be busy, too few to hoard.
func MayHold(cores int) int { return min(16+16*cores, MaxHeld) }

// Failure says why an attempt brought no result. It strikes nobody (T5).
type Failure uint8

// The failures.
const (
	FailureNone      Failure = 0
	FailureAbandoned Failure = 1 // the host gives it back: paused, leaving, rules changed
	FailureWall      Failure = 2 // it ran longer than the task's wall-clock limit
	FailureEngine    Failure = 3 // the sandbox or the engine failed
	FailureInput     Failure = 4 // a blob could not be fetched, or did not verify
	FailureProgram   Failure = 5 // the client refuses the program or its signature
	failureEnd       Failure = 6
)

// Valid reports whether f is a failure that this version knows.
func (f Failure) Valid() bool { return f < failureEnd }

// String says the failure in a word or two.
func (f Failure) String() string {
	names := [...]string{"none", "given back", "wall-clock limit", "engine failed", "input not available", "program refused"}
	if f.Valid() {
		return names[f]
	}
	return "unknown failure"
}

// ExchangeReply answers an exchange.
type ExchangeReply struct {
	Acks        []Ack // one for each report, in order
	Attempts    []Attempt
	Cancel      []task.AttemptID // held attempts that nobody waits for any more
	Drop        []task.AttemptID // of Exchange.Kept: nobody will ask for their states
	States      []State          // that the host is asked to upload, as outputs of their attempts
	Reason      task.Reason      // why not as many as wanted
	Found       *Found           // that a result of the host is wrong, until it has made up for it
	AfterMillis uint32           // come back no sooner
	NextMillis  uint32           // come back no later, even with nothing to say; jittered
	RestMillis  uint32           // replaces NextMillis while the host stays busy or paused; 0: no rest is allowed
	Time        task.Millis      // cluster time
	Members     []Member
	Leader      task.NodeID
	Soon        bool      // more tasks may come at any moment, as a chain runs: a host that had work lately may call before NextMillis
	Briefing    *Briefing // nil unless the exchange asked for one, and the coordinator supports it

	// PartnersVersion is the version of the cluster's PartnerList, so that clients need not poll the list.
	PartnersVersion uint32
}

// Found tells a host of a result that others did not confirm. It may compute the task again and compare.
type Found struct {
	Project  string      `msgpack:"p"`
	App      string      `msgpack:"n"`
	Job      task.JobID  `msgpack:"j"`
	Level    uint8       `msgpack:"l"`
	Index    uint64      `msgpack:"i"`
	Returned task.Digest `msgpack:"r"` // digest of the list of outputs
	Accepted task.Digest `msgpack:"a"`
	At       task.Millis `msgpack:"t"`
	Barred   bool        `msgpack:"b"` // it gets nothing more of the program, or for a week of its publisher
}

// Ack says what became of one report. Whatever it says, the host need not keep the report any longer.
type Ack uint8

// The acknowledgements.
const (
	AckAccepted  Ack = 1 // durable: it will be compared, or was given back
	AckDuplicate Ack = 2 // this attempt was reported before
	AckGone      Ack = 3 // unknown or expired, and the task went elsewhere
	AckCancelled Ack = 4 // its job was cancelled
	AckUnneeded  Ack = 5 // the task was decided and released without it
	AckRefused   Ack = 6 // it names another task's checksum, or its outputs do not fit
)

// String says the acknowledgement in a word.
func (a Ack) String() string {
	names := [...]string{"none", "accepted", "duplicate", "gone", "cancelled", "unneeded", "refused"}
	if int(a) < len(names) {
		return names[a]
	}
	return "unknown"
}

// Attempt is one task given to one host until a deadline.
type Attempt struct {
	ID             task.AttemptID `msgpack:"i"`
	Task           task.Task      `msgpack:"t"`
	Sum            task.Digest    `msgpack:"s"`
	DeadlineMillis uint64         `msgpack:"d"` // from the reply's arrival
	Version        Signed         `msgpack:"v"`
	Forecast       task.Forecast  `msgpack:"E,omitempty"`
	Private        bool           `msgpack:"P,omitempty"` // its files come only from coordinators, on a signed request
	PublicFiles    []task.Digest  `msgpack:"-"`           // except for these; a client that restarts can do without the list
	HubFiles       []task.HubFile `msgpack:"-"`           // not validated; a client that restarts can do without them too
}

// IsPrivate reports whether a blob that the attempt reads is a private file.
func (a *Attempt) IsPrivate(blob task.Digest) bool {
	return a.Private && !slices.Contains(a.PublicFiles, blob)
}

// Signed is a publisher's signature over a program (SignVersion), with its project and app.
type Signed struct {
	Project   string   `msgpack:"p"`
	App       string   `msgpack:"a"`
	Publisher task.Key `msgpack:"k"`
	Signature []byte   `msgpack:"g,omitempty"`
}

// Verify reports whether the publisher signed this program and meter.
func (s *Signed) Verify(program task.Digest, meter uint16) bool {
	return VerifyVersion(s.Publisher, s.Project, s.App, program, meter, s.Signature)
}

// Member is one coordinator of the cluster.
type Member struct {
	Node task.NodeID `msgpack:"n" json:"node"`
	URL  string      `msgpack:"u" json:"url"`
}

// Preference has a host served first from one project, whose owner gives it more of the machine than others, or which
// got less than its part lately. It changes nothing for anybody else.
type Preference struct {
	Project string `msgpack:"p"`
	// Part is how many of a thousand further attempts are to be of this project, as far as it has work for the host. It
	// counts what is still wanted when its turn comes: what one project lacks goes to those behind it.
	Part uint16 `msgpack:"t"`
}

const (
	// MaxPrefer is how many projects a host may prefer.
	MaxPrefer = 32
	// WholePart is Preference.Part of a project that is to have everything.
	WholePart = 1000
)

// Of is how many of n attempts are the project's part: one at least, since whoever is named first is whose turn it is.
func (p *Preference) Of(n int) int { return (n*int(p.Part) + WholePart - 1) / WholePart }

// CheckPrefer refuses preferences that nobody can mean. Its error is an *Error.
func (x *Exchange) CheckPrefer() error {
	if len(x.Prefer) > MaxPrefer {
		return Refuse(CodeTooLarge, "the request prefers %d projects, but the limit is %d", len(x.Prefer), MaxPrefer)
	}
	for _, p := range x.Prefer {
		if p.Part < 1 || p.Part > WholePart {
			return Refuse(CodeInvalid, "project %.80q has a share of %d thousandths; expected 1 to %d", p.Project, p.Part, WholePart)
		}
	}
	return nil
}

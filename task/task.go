package task

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"
)

// Task is one piece of a job, whole: with it and the blobs that it names, any machine computes the same result.
type Task struct {
	Job     JobID        `msgpack:"j"`
	Level   uint8        `msgpack:"v"` // 0: of the split; above: of the reduction
	Index   uint64       `msgpack:"i"`
	Program Digest       `msgpack:"p"`
	Meter   uint16       `msgpack:"m"`
	Args    []string     `msgpack:"a,omitempty"`
	Inputs  []InputRange `msgpack:"n,omitempty"`
	Limits  Limits       `msgpack:"l"`
	Seed    uint64       `msgpack:"e"`
	Stdin   string       `msgpack:"s,omitempty"` // the path of the input that is its standard input; "": that is empty
	Setup   *Setup       `msgpack:"x,omitempty"`
}

// InputRange is a part of a blob that a task reads as the file /in/Path.
type InputRange struct {
	Path   string `msgpack:"p"`
	Blob   Digest `msgpack:"b"`
	Offset int64  `msgpack:"o"`
	Length int64  `msgpack:"z"`
	Digest Digest `msgpack:"d"`           // of the part's own bytes
	Pieces Digest `msgpack:"c,omitempty"` // of the whole blob's PieceList; zero: the part is fetched whole
}

// Sum is the checksum of all that decides the task's result (T1). Coordinator, client and result must agree on it.
func (t *Task) Sum() Digest {
	pieces := slices.ContainsFunc(t.Inputs, func(in InputRange) bool { return !in.Pieces.IsZero() })
	first := "sheaf task 1\n"
	if pieces {
		first = "sheaf task 2\n"
	}
	b := append(make([]byte, 0, 256), first...)
	b = append(b, t.Job[:]...)
	b = append(b, t.Level)
	b = binary.AppendUvarint(b, t.Index)
	b = append(b, t.Program[:]...)
	b = binary.AppendUvarint(b, uint64(t.Meter))
	b = appendArgsAndInputs(b, t.Args, t.Inputs, pieces)
	b = binary.AppendUvarint(b, t.Limits.Work)
	b = binary.AppendUvarint(b, t.Limits.Memory)
	b = binary.AppendUvarint(b, t.Limits.Output)
	b = binary.AppendUvarint(b, uint64(t.Limits.Wall))
	b = binary.AppendUvarint(b, uint64(t.Limits.Deadline))
	b = binary.BigEndian.AppendUint64(b, t.Seed)
	if t.Limits.Tensors != 0 { // named and at the end, so that tasks without it keep their checksums
		b = binary.AppendUvarint(appendBytes(b, "tensors"), t.Limits.Tensors)
	}
	if t.Stdin != "" {
		b = appendBytes(appendBytes(b, "stdin"), t.Stdin)
	}
	if t.Setup != nil {
		b = t.Setup.Append(appendBytes(b, "setup"))
	}
	return Sum(b)
}

// appendArgsAndInputs appends the encoding that a task's checksum and a page of exams share. If pieces is set, each input
// includes the digest of its piece list.
func appendArgsAndInputs(b []byte, args []string, inputs []InputRange, pieces bool) []byte {
	b = appendStrings(b, args)
	b = binary.AppendUvarint(b, uint64(len(inputs)))
	for _, in := range inputs {
		b = appendBytes(b, in.Path)
		b = append(b, in.Blob[:]...)
		b = binary.AppendUvarint(b, uint64(in.Offset))
		b = binary.AppendUvarint(b, uint64(in.Length))
		b = append(b, in.Digest[:]...)
		if pieces {
			b = append(b, in.Pieces[:]...)
		}
	}
	return b
}

// Key is the checksum without the job and the task's place in it. A program sees neither, so tasks with equal keys have
// equal results.
func (t *Task) Key() Digest {
	anywhere := *t
	anywhere.Job, anywhere.Index = JobID{}, 0
	return anywhere.Sum()
}

// placeholder is a name that arguments may use, and how many bytes its longest value has.
type placeholder struct {
	name  string
	width int
}

// numberWidth is the length of the longest 64-bit integer, its sign included.
const numberWidth = 20

// validateArgs checks that every {placeholder} is known, and no task's arguments grow beyond their bound.
func validateArgs(field string, args []string, known []placeholder) error {
	if len(args) > MaxArgs {
		return refuse("%s: got %d arguments, but the limit is %d", field, len(args), MaxArgs)
	}
	total := 0
	for i, a := range args {
		if !utf8.ValidString(a) || strings.ContainsRune(a, 0) {
			return refuse("%s[%d]: expected UTF-8 text with no NUL bytes", field, i)
		}
		for rest := a; rest != ""; {
			var part argPart
			part, rest = nextPart(rest)
			k := slices.IndexFunc(known, func(p placeholder) bool { return p.name == part.text })
			switch {
			case !part.placeholder:
				total += len(part.text)
			case !part.closed:
				return refuse("%s[%d] %q: a { is never closed; write {{ for a literal brace", field, i, clip(a))
			case k < 0:
				return refuse("%s[%d]: {%s} is not known; the available placeholders are %s; write {{ for a literal brace",
					field, i, clip(part.text), placeholderNames(known))
			default:
				total += known[k].width
			}
		}
	}
	if total > MaxArgBytes {
		return refuse("%s: a task's arguments can reach %d bytes, but the limit is %d; put long values into an input file", field, total, MaxArgBytes)
	}
	return nil
}

func placeholderNames(known []placeholder) string {
	names := make([]string, len(known))
	for i, p := range known {
		names[i] = "{" + p.name + "}"
	}
	return strings.Join(names, ", ")
}

// argValue is what stands for a placeholder: a text or a number.
type argValue struct {
	text     string
	number   int64
	isNumber bool
}

func numberValue(n int64) argValue { return argValue{number: n, isNumber: true} }

// expandArgs replaces {name} by its value, and {{ and }} by single braces. Arguments were validated before. All that it
// makes is part of one text: millions of tasks are made, and each has several arguments. So values come as they are:
// text that is handed out to be appended to would be new memory for each task.
func expandArgs(args []string, value func(name string) argValue) []string {
	out := make([]string, len(args))
	text, ends := make([]byte, 0, 128), make([]int, 0, 8) // which are enough for most, and cost nothing
	for i, a := range args {
		if !strings.ContainsAny(a, "{}") {
			out[i] = a
			continue
		}
		for a != "" {
			var part argPart
			part, a = nextPart(a)
			v := argValue{text: part.text}
			if part.placeholder {
				v = value(part.text)
			}
			if v.isNumber {
				text = strconv.AppendInt(text, v.number, 10)
			} else {
				text = append(text, v.text...)
			}
		}
		ends = append(ends, len(text))
	}
	made, from := string(text), 0
	for i, a := range args {
		if strings.ContainsAny(a, "{}") {
			out[i], from, ends = made[from:ends[0]], ends[0], ends[1:]
		}
	}
	return out
}

// argPart is a piece of an argument: literal text, or the name of a placeholder. closed is false for a { that has no }.
type argPart struct {
	text                string
	placeholder, closed bool
}

// nextPart takes the first piece off an argument that is not empty.
func nextPart(a string) (p argPart, rest string) {
	i := strings.IndexAny(a, "{}")
	switch {
	case i < 0:
		return argPart{text: a}, ""
	case i > 0:
		return argPart{text: a[:i]}, a[i:]
	case strings.HasPrefix(a, "{{"), strings.HasPrefix(a, "}}"):
		return argPart{text: a[:1]}, a[2:]
	case a[0] == '}':
		return argPart{text: a[:1]}, a[1:]
	}
	name, rest, closed := strings.Cut(a[1:], "}")
	return argPart{text: name, placeholder: true, closed: closed}, rest
}

// Exit is how a program ended. It is a result like any other: the same task ends the same way on every machine.
//
//	0        done
//	1–63     the program's own error
//	128–191  stopped by the sandbox, at the same point everywhere (a trap)
type Exit uint16

// The ways a sandbox stops a program.
const (
	ExitUnreachable   Exit = 128 + iota // the program executed "unreachable" (abort, assert, panic)
	ExitMemoryBounds                    // a memory access out of bounds
	ExitDivideByZero                    // an integer division by zero
	ExitIntOverflow                     // an integer division or conversion that overflows
	ExitTableBounds                     // an indirect call or table access out of bounds
	ExitIndirectType                    // an indirect call of another type
	ExitStackOverflow                   // calls nested too deeply
	ExitWorkLimit                       // the task's limit on work
	ExitOutputLimit                     // the task's limit on outputs
	ExitBadCode                         // proc_exit with a code outside of 0–63
	ExitBadOutput                       // a file name under /out that CheckPath refuses
	ExitBadTensors                      // an invalid list of operations on tensors
	ExitTensorLimit                     // the task's limit on tensors
	exitTrapEnd
)

// ExitFailed stands in a result tree for a task that ended failed: its attempts ran out before enough of them agreed.
const ExitFailed Exit = 0xffff

// exitNames say what happened, with the usual cause, to the program's author.
var exitNames = [...]string{
	"gave up (abort, a failed assertion, a panic)",
	"memory access out of bounds (a wrong pointer, or a stack that is too small)",
	"integer division by zero",
	"integer overflow",
	"table access out of bounds (a wrong function pointer)",
	"indirect call of the wrong type (a wrong function pointer)",
	"calls nested too deeply (stack overflow)",
	"work limit reached",
	"output limit reached",
	"exit code above 63 (1 to 63 are for errors)",
	"output file with a name that not every system can hold",
	"invalid operation on tensors",
	"tensor memory limit reached",
}

// Valid reports whether a client may report e.
func (e Exit) Valid() bool { return e <= 63 || e.Trap() }

// Trap reports whether the sandbox stopped the program.
func (e Exit) Trap() bool { return e >= ExitUnreachable && e < exitTrapEnd }

// String says how the program ended, in words.
func (e Exit) String() string {
	switch {
	case e == 0:
		return "done"
	case e <= 63:
		return fmt.Sprintf("exit %d", uint16(e))
	case e.Trap():
		return "trap: " + exitNames[e-ExitUnreachable]
	case e == ExitFailed:
		return "failed"
	}
	return fmt.Sprintf("unknown exit %d", uint16(e))
}

// Reason says why a host got no work, or less than it asked for, so that nobody has to guess.
type Reason string

// The reasons, each with the sentence that a person reads (Reason.Sentence).
const (
	ReasonNone       Reason = ""            // it got all it asked for
	ReasonNoJobs     Reason = "no_jobs"     // no job is waiting for anybody
	ReasonNotAllowed Reason = "not_allowed" // jobs wait, of projects this host does not allow
	ReasonAllGiven   Reason = "all_given"   // every task that waits is already with this account
	ReasonInFlight   Reason = "in_flight"   // all tasks of the waiting jobs are being computed
	ReasonHostFull   Reason = "host_full"   // the host holds as many attempts as it may
	ReasonGaveBack   Reason = "gave_back"   // the tasks that wait were given up lately, and machines that have returned more get them first
	ReasonMemory     Reason = "memory"      // the tasks that wait need more memory than it offers
	ReasonCores      Reason = "cores"       // the waiting tasks need more cores than it offers
	ReasonTime       Reason = "time"        // the waiting tasks take longer than the host has left
	ReasonNative     Reason = "native"      // native programs wait, of projects whose native programs this host does not allow
	ReasonPlatform   Reason = "platform"    // native programs wait, for another system or processor
	ReasonClass      Reason = "class"       // native programs wait, for several machines that are alike, and this one is not like them
	ReasonImage      Reason = "image"       // an image waits that this machine has no room for, or cannot run
	ReasonRegion     Reason = "region"      // tasks wait for machines in other regions, or for such whose region is known
	ReasonBarred     Reason = "barred"      // several results of this machine were wrong
	ReasonBanned     Reason = "banned"      // by an operator; once the host holds nothing, a refusal says why and until when
	ReasonNoDispute  Reason = "no_dispute"  // it is a referee, and nothing waits for one
	ReasonEngine     Reason = "engine"      // the program goes wrong on machines like this one
	ReasonBrowser    Reason = "browser"     // it is a browser's tab, and has given back the tasks that wait
	ReasonLent       Reason = "lent"        // it is kept for newcomers and others who have no work now, and what waits takes long
	ReasonPower      Reason = "power"       // what waits does so for cleaner power, in its own slack (PowerAt)
	ReasonFailing    Reason = "failing"     // too many tasks brought no result there, one after the other
	ReasonOutdated   Reason = "outdated"    // what waits needs a newer client
	ReasonLarge      Reason = "large"       // what waits is a large module; only clients use this reason
	ReasonFaster     Reason = "faster"      // what waits is left for a moment to idle machines that multiply matrices faster
	ReasonStarting   Reason = "starting"    // the coordinator has just come up
	ReasonOverloaded Reason = "overloaded"  // the coordinator has more to do than it can
)

// Sentence says the reason, and what would change it, to a person.
func (r Reason) Sentence() string {
	if at, ok := strings.CutPrefix(string(r), string(ReasonPower)+" "); ok && len(at) == len(clock) {
		return "Work is waiting for cleaner electricity, expected at " + at + " UTC."
	}
	switch r {
	case ReasonNone:
		return "There is work."
	case ReasonNoJobs:
		return "No jobs are waiting; work will arrive as soon as one is submitted."
	case ReasonNotAllowed:
		return "Jobs are waiting, but only from projects that this machine does not allow; allow one of those projects to contribute."
	case ReasonAllGiven:
		return "Every waiting task needs a result from another volunteer, because it has already been assigned to one of your machines."
	case ReasonInFlight:
		return "All tasks are being computed; there will be more work when a task is given back or a job is submitted."
	case ReasonBanned:
		return "An operator has banned this machine or its account from the cluster, so its tasks were reassigned."
	case ReasonHostFull:
		return "This machine has reached its task limit; it will get more tasks when it returns some."
	case ReasonGaveBack:
		return "The waiting tasks were recently abandoned, so they go first to machines that have returned more results; any that remain will be offered to this machine within five minutes."
	case ReasonMemory:
		return "The waiting tasks need more memory than this machine offers; raise its memory limit to help."
	case ReasonCores:
		return "The waiting tasks each need more cores than this machine offers; if it has more, raise its number of cores to help."
	case ReasonTime:
		return "The waiting tasks take longer than this machine has left, or than their job allows; a longer allocation or a faster machine could run them."
	case ReasonNative:
		return "The waiting tasks use native programs, which this machine does not allow for their projects; its owner can allow native programs for each project."
	case ReasonPlatform:
		return "The waiting tasks use native programs built for a different operating system or CPU."
	case ReasonClass:
		return "The waiting tasks use native programs, whose results are compared between machines with the same kind of CPU; there are too few machines like this one."
	case ReasonImage:
		return "The waiting tasks have a container image or large inputs, but this machine offers too little disk space (disk_mib) or its system cannot run images; run sheaf client doctor to find out which."
	case ReasonRegion:
		return "The waiting tasks are restricted to other countries; if this machine's region is not set, set it with a command such as sheaf client set region=DE (for Germany)."
	case ReasonBarred:
		return "This account returned a wrong result, so it no longer gets these jobs. The usual causes are faulty memory and overclocking. Other publishers' jobs are not affected, and jobs submitted a week later give it a fresh start."
	case ReasonNoDispute:
		return "This machine is a referee, which settles disputed results; there are no disputes right now."
	case ReasonEngine:
		return "The waiting programs produce different results on this kind of CPU, so they go to other machines; nothing is wrong with this machine."
	case ReasonBrowser:
		return "This tab has given back similar tasks, so the waiting tasks go to other machines; it will try again in ten minutes."
	case ReasonLent:
		return "This machine is reserved for newcomer, teaching and public-interest projects, which have no work right now. Meanwhile it takes only short tasks, but the waiting tasks are long. This restriction does not apply to projects that you allow by name."
	case ReasonPower:
		return "Work is waiting for cleaner electricity; it is not urgent."
	case ReasonFailing:
		return "The waiting program failed repeatedly on this machine, so its next task is delayed by up to ten minutes; each accepted result halves the delay."
	case ReasonOutdated:
		return "The waiting programs need a newer version of Sheaf than this machine has; update it to help with them."
	case ReasonLarge:
		return "The waiting programs need a current version of Sheaf, a disk limit of at least 7 GiB, and 1 GiB of free disk space. In a batch allocation, they also need 2 GiB of memory."
	case ReasonFaster:
		return "The waiting tasks multiply matrices, so they go first to idle machines that are much faster at that; any that remain will be offered to this machine in a few seconds."
	case ReasonStarting:
		return "The coordinator has just started; it will have work in a moment."
	case ReasonOverloaded:
		return "The coordinator is busy; this machine will try again later."
	}
	return "The coordinator gave a reason that this version does not recognize: " + clip(string(r)) + "."
}

const clock = "15:04"

// PowerAt is ReasonPower with the time at which power is expected to be clean enough; 0: that is not known.
func PowerAt(at Millis) Reason {
	if at <= 0 {
		return ReasonPower
	}
	return ReasonPower + Reason(" "+time.UnixMilli(int64(at)).UTC().Format(clock))
}

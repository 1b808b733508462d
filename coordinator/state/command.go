package state

import (
	"fmt"
	"maps"
	"reflect"
	"strconv"
	"strings"
	"sync"

	"github.com/sheafgrid/sheaf/internal/wire"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// Command is one change to a State, as the log records it. Kinds are numbered and never reused; a field is only added,
// with a zero value that means what its absence meant before.
//
//sumtype:decl
type Command interface {
	// apply carries it out. Where its preconditions do not hold it changes nothing.
	apply(*State) Answer
}

// requested is a command that carries out a numbered request.
type requested interface{ request() Request }

func (q Request) request() Request { return q }

// Request says whose numbered request a command carries out (R2). The signature was verified before the command was
// proposed.
type Request struct {
	Key     task.Key       `msgpack:"k"`
	Session task.SessionID `msgpack:"s"`
	Opened  task.Millis    `msgpack:"o"`
	Number  uint64         `msgpack:"n"`
	Sum     task.Digest    `msgpack:"d"` // protocol.Envelope.Sum
}

// RequestOf is the request that an envelope carries.
func RequestOf(e *protocol.Envelope) Request {
	return Request{Key: e.Key, Session: e.Session, Opened: e.Opened, Number: e.Number, Sum: e.Sum()}
}

// kind is one of commands.
type kind struct {
	make  func() Command // an empty one
	since uint16         // the cluster version that it came with; see current
}

const kindExchange uint16 = 9

// kinds are all commands, by the numbers that the log has for them, which are never used again.
var kinds = map[uint16]kind{
	1:            {make: command[InitCluster]},
	2:            {make: command[SetMember]},
	3:            {make: command[SetPublishers]},
	4:            {make: command[Enrol]},
	5:            {make: command[CreateProject]},
	6:            {make: command[Publish]},
	7:            {make: command[SubmitJob]},
	8:            {make: command[CancelJob]},
	kindExchange: {make: command[Exchange]},
	10:           {make: command[Expire]},
	11:           {make: command[Judge]},
	12:           {make: command[Release]},
	13:           {make: command[OpenStage]},
	14:           {make: command[ForgetSessions]},
	15:           {make: command[Seal]},
	24:           {make: command[Operate]},
	25:           {make: command[RaiseVersion]},
	26:           {make: command[Overflow]},
	27:           {make: command[Bundle]},
	28:           {make: command[Void]},
	29:           {make: command[Raise]},
	30:           {make: command[Redraw]},
	31:           {make: command[NextEpoch]},
	32:           {make: command[StopWaiting]},
	33:           {make: command[Examine]},
	34:           {make: command[Conclude]},
	35:           {make: command[Revise]},
	36:           {make: command[SetPolicy]},
	37:           {make: command[Admit]},
	38:           {make: command[Vouch]},
	39:           {make: command[Appear]},
	40:           {make: command[Overtake]},
	41:           {make: command[Reuse]},
	42:           {make: command[SubmitChain]},
	43:           {make: command[BeginRound]},
	44:           {make: command[EndRound]},
	45:           {make: command[StopChain]},
	46:           {make: command[Leap]},
	47:           {make: command[SetOperator]},
	48:           {make: command[ReplaceOperator]},
	49:           {make: command[ChangePublishers]},
	50:           {make: command[SetBan]},
	51:           {make: command[Forget]},
	52:           {make: command[GiveNotice]},
	53:           {make: command[ForgetDue]},
	59:           {make: command[CreateBoincAccount]},
	60:           {make: command[ChangeBoincAccount]},
	61:           {make: command[SetBoincLogin]},
	62:           {make: command[CloseBoincAccount]},
	63:           {make: command[SetMinClient]},
	64:           {make: command[SetBoincApplication]},
	65:           {make: command[SetPicture]},
	66:           {make: command[CloseHosts]},
	67:           {make: command[SetProfile]},
	68:           {make: command[ChangeNews]},
	69:           {make: command[SetProjectProfile]},
	70:           {make: command[ChangePartners]},
	71:           {make: command[SetClosing]},
	72:           {make: command[AnnounceBorrowed]},
	73:           {make: command[RecordLent]},
	76:           {make: command[SetSite]},
	77:           {make: command[Attend], since: 4},
	78:           {make: command[Rule], since: 4},
	79:           {make: command[EndSample], since: 4},
	80:           {make: command[Review], since: 4},
	81:           {make: command[ArchiveJobs], since: 4},
	82:           {make: command[FoldHosts], since: 4},
	83:           {make: command[ImportBoinc], since: 4},
	84:           {make: command[AddOutput], since: 4},
	85:           {make: command[ShareJob], since: 4},
	86:           {make: command[SetAccess], since: 4},
	87:           {make: command[Join], since: 4},
	88:           {make: command[SignOut], since: 5},
}

var numbers = map[reflect.Type]uint16{} // of the kinds

func init() {
	maps.Copy(kinds, nextKinds)
	for number, k := range kinds {
		numbers[reflect.TypeOf(k.make())] = number
	}
}

func command[T any, C interface {
	*T
	Command
}]() Command {
	return C(new(T))
}

// MaxEntry bounds one log entry, in bytes.
const MaxEntry = 8 << 20

// frameEntry is the kind of frame that a log entry is.
const frameEntry uint16 = 16

// Entry is one log entry: the commands of many requests, and the cluster time at which the leader wrote it (R5).
type Entry struct {
	Now      task.Millis `msgpack:"n"`
	Commands [][]byte    `msgpack:"c,omitempty"` // each made by EncodeCommand
}

// EncodeCommand is a command as an entry holds it.
func EncodeCommand(c Command) []byte { return wire.SealValue(numbers[reflect.TypeOf(c)], c) }

// EncodeEntry is an entry as the log holds it.
func EncodeEntry(e Entry) []byte { return wire.SealValue(frameEntry, &e) }

// DecodeEntry reads a log entry. An error means that this node must stop: the log is damaged, or written by a newer
// program (R4).
func DecodeEntry(b []byte) (now task.Millis, commands []Command, err error) {
	return new(CommandRoom).DecodeEntry(b)
}

// CommandRoom is memory for what entries are decoded to. Apply keeps nothing of it. The zero value is ready.
type CommandRoom struct {
	commands  [][]byte // the last entry's
	exchanges []*Exchange
	used      int // of the exchanges
}

// keptReports is of how many reports and assignments the room is kept: 1.5 MiB. Under full load an entry has a hundred
// exchanges of 32.
const keptReports = 16 << 10

// Clear gives up all commands that were decoded: the next ones are made where they were.
func (r *CommandRoom) Clear() {
	kept, reports := r.exchanges[:0], 0
	for _, c := range r.exchanges {
		if n := max(cap(c.Reports), cap(c.Assign), cap(c.Dropped), 1); reports+n <= keptReports {
			kept, reports = append(kept, c), reports+n
		}
	}
	clear(r.exchanges[len(kept):])
	r.exchanges, r.used = kept, 0
}

// DecodeEntry is DecodeEntry with commands that are there until Clear.
func (r *CommandRoom) DecodeEntry(b []byte) (now task.Millis, commands []Command, err error) {
	kind, payload, err := wire.Open(b, MaxEntry)
	if err != nil {
		return 0, nil, fmt.Errorf("log entry: %w", err)
	}
	if kind != frameEntry {
		return 0, nil, fmt.Errorf("log entry: frame of kind %d: %w", kind, wire.ErrMalformed)
	}
	e := Entry{Commands: r.commands[:0]}
	if err := wire.Unmarshal(payload, &e, wire.Shared, wire.Reused); err != nil {
		return 0, nil, fmt.Errorf("log entry: %w", err)
	}
	commands = make([]Command, 0, len(e.Commands))
	for i, b := range e.Commands {
		c, err := r.command(b)
		if err != nil {
			return 0, nil, fmt.Errorf("log entry: command %d: %w", i, err)
		}
		commands = append(commands, c)
	}
	clear(e.Commands)
	r.commands = e.Commands
	return e.Now, commands, nil
}

func (r *CommandRoom) command(b []byte) (Command, error) {
	kind, payload, err := wire.Open(b, MaxEntry)
	if err != nil {
		return nil, err
	}
	var c Command
	if kind == kindExchange { // nearly all are
		c = r.exchange()
		err = wire.Unmarshal(payload, c, wire.Reused)
	} else if k, ok := kinds[kind]; !ok {
		return nil, fmt.Errorf("kind %d is not known to this program: %w", kind, ErrNewer)
	} else {
		c = k.make()
		err = wire.Unmarshal(payload, c)
	}
	if err == nil {
		err = known(c)
	}
	return c, err
}

// exchange is an empty exchange with the room of an earlier one, if there is one.
func (r *CommandRoom) exchange() *Exchange {
	if r.used == len(r.exchanges) {
		r.exchanges = append(r.exchanges, &Exchange{})
	}
	c := r.exchanges[r.used]
	r.used++
	*c = Exchange{Reports: c.Reports[:0], Dropped: c.Dropped[:0], Assign: c.Assign[:0]}
	return c
}

// current is the newest cluster version. The first change after a release raises it by one. Whatever is new names that
// version: a command in kinds, and a field of a command, a record or a job's specification in its tag:
//
//	Again bool `msgpack:"g,omitempty" since:"6"`
//
// Until every member knows that version, a command with such a field is refused where it is proposed. With
// since:"6,omit" the field is left out instead, which suits what others say of themselves, such as HostFacts. Nothing
// from before version 4 is marked, because programs of those versions never run beside this one. TestGoldenFields has all
// fields that were ever released.
const current uint16 = 5

// Since is the version that a cluster must have for a command, as it is, to be in its log.
func Since(c Command) uint16 { return since(c, Newest) }

// Fit makes a command one that a cluster of a version can have in its log, or refuses it. What may be left out of it
// is.
func Fit(c Command, version uint16) error {
	if need := since(c, version); need > version {
		return protocol.Refuse(protocol.CodeConflict, "this needs version %d of the cluster, but the cluster stays at version %d until all coordinators are upgraded; upgrade the others first", need, version)
	}
	return nil
}

func since(c Command, version uint16) uint16 {
	need := max(firstVersion, kinds[numbers[reflect.TypeOf(c)]].since, neededBy(reflect.ValueOf(c), version))
	switch c := any(c).(type) {
	case *InitCluster:
		return firstVersion // it sets the version
	case *SubmitJob:
		if spec, err := protocol.DecodeSpec(c.Spec); err == nil { // Apply refuses the others
			need = max(need, neededBy(reflect.ValueOf(spec), Newest))
			if spec.Private != nil && spec.BOINC != nil {
				need = max(need, 5)
			}
		}
	case *SubmitChain:
		if chain, err := protocol.DecodeChain(c.Chain); err == nil {
			need = max(need, neededBy(reflect.ValueOf(chain), Newest))
			if chain.Privacy() != nil {
				need = max(need, 5)
			}
		}
	}
	return need
}

// neededBy is the version that knows all fields with a value. It clears those that come after a version and may be left
// out.
func neededBy(v reflect.Value, version uint16) uint16 {
	need := firstVersion
	if !hasLater(v.Type()) {
		return need
	}
	switch v.Kind() {
	case reflect.Pointer:
		if !v.IsNil() {
			need = neededBy(v.Elem(), version)
		}
	case reflect.Slice, reflect.Array:
		for i := range v.Len() {
			need = max(need, neededBy(v.Index(i), version))
		}
	case reflect.Struct:
		for i := range v.NumField() {
			f := v.Field(i)
			if f.IsZero() || f.Kind() == reflect.Slice && f.Len() == 0 { // it does not go onto the wire
				continue
			}
			from, omit := sinceTag(v.Type().Field(i))
			if omit && from > version {
				f.SetZero()
				continue
			}
			need = max(need, from, neededBy(f, version))
		}
	}
	return need
}

// sinceTag is the version that a field came with, and whether it is left out before.
func sinceTag(f reflect.StructField) (version uint16, omit bool) {
	text, omitted := strings.CutSuffix(f.Tag.Get("since"), ",omit")
	n, _ := strconv.ParseUint(text, 10, 16) // a test reads all tags
	return max(firstVersion, uint16(n)), omitted
}

// later remembers of types whether a field in them came after the first version. Of nearly all commands none did, and
// nothing is looked for in them.
var later sync.Map // of reflect.Type to bool

func hasLater(t reflect.Type) bool {
	if has, ok := later.Load(t); ok {
		return has.(bool)
	}
	has := false
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array:
		has = hasLater(t.Elem())
	case reflect.Struct:
		for f := range t.Fields() {
			from, _ := sinceTag(f)
			has = has || from > firstVersion || hasLater(f.Type)
		}
	}
	later.Store(t, has)
	return has
}

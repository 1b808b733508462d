package loadgen

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/sheafgrid/sheaf/internal/wire"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// attempt is one task that a host holds.
type attempt struct {
	id    task.AttemptID
	index uint64
	job   uint16 // its place in Config.Jobs
	sum   task.Digest

	uploaded task.Digest // of its output, once that is uploaded
}

// listHead is an encoded list of outputs, up to the size and digest of its only entry. Encoding each list anew would cost
// more than the rest of a report.
var listHead = bytes.TrimSuffix(listOf(0, task.Digest{}).Encode(), make([]byte, 1+len(task.Digest{})))

// report returns the attempt's result.
func (a *attempt) report(size int) protocol.Report {
	// A client draws its nonce. To a coordinator this one looks the same, and it costs nothing.
	r := protocol.Report{Attempt: a.id, Task: a.sum, Work: answerWork, Nonce: binary.BigEndian.Uint64(a.sum[:]) | 1}
	digest := a.uploaded
	if size <= protocol.MaxInline {
		r.Inline = [][]byte{AppendAnswer(make([]byte, 0, size), a.sum, size)}
		digest = task.Sum(r.Inline[0])
	}
	var room [binary.MaxVarintLen64]byte
	r.Outputs = slices.Concat(listHead, binary.AppendUvarint(room[:0], uint64(size)), digest[:])
	return r
}

// errReply is wrapped by errors about bytes that are no reply to an exchange.
var errReply = errors.New("the response is not a valid exchange reply")

// reply has the fields of a protocol.Reply that a simulated host needs. Building whole tasks, as protocol.DecodeReply
// does, would take CPU time from the coordinators that are measured.
type reply struct {
	Refused  *protocol.Error `msgpack:"e"`
	Exchange struct {
		Acks     []protocol.Ack `msgpack:"k"`
		Attempts []struct {
			ID    task.AttemptID `msgpack:"i"`
			Level uint16         `msgpack:"v"` // its place in Levels
			Index uint64         `msgpack:"x"`
			Sum   task.Digest    `msgpack:"s"`
		} `msgpack:"a"`
		Levels []struct {
			Job task.JobID `msgpack:"j"`
		} `msgpack:"v"`
		Leader task.NodeID `msgpack:"l"`
	} `msgpack:"x"`
}

// decode reads the payload of a reply's frame, into the lists of the previous reply.
func (r *reply) decode(payload []byte) error {
	// Decoding leaves a field as it was if the payload omits it.
	var empty reply
	empty.Exchange.Acks = r.Exchange.Acks[:0]
	empty.Exchange.Attempts = r.Exchange.Attempts[:0]
	empty.Exchange.Levels = r.Exchange.Levels[:0]
	*r = empty
	if err := wire.UnmarshalLax(payload, r, wire.Reused); err != nil {
		return fmt.Errorf("%w: %w", errReply, err)
	}
	for _, a := range r.Exchange.Attempts {
		if int(a.Level) >= len(r.Exchange.Levels) {
			return errReply
		}
	}
	return nil
}

package gpu

import (
	"encoding/binary"
	"fmt"
	"io"
	"slices"

	"github.com/sheafgrid/sheaf/internal/sandbox/offload"
)

// Protocol is a helper's first argument, because sheaf updates itself and may meet an older helper. The second is Options,
// as JSON. The helper tests a card, says Done with an offload.Info as JSON, and then answers one request at a time. After
// an error, it writes a line with ErrorPrefix to standard error, and exits.
const (
	Protocol    = "protocol-2"
	ErrorPrefix = "sheaf-gpu: "
)

// Options say which cards a helper may use.
type Options struct {
	Software bool   // also one that the CPU emulates
	Shared   uint64 // bytes of the machine's memory for the tensors of a card that has none of its own; 0 is no limit
}

// Kind says what a message is.
type Kind uint32

// The requests, and then the answers.
const (
	Begin Kind = iota + 1 // an offload.Task, as JSON
	Run                   // a list, from offload.AppendList
	Test                  // repeat the self-test
	End                   // free the task's tensors, and repeat the self-test

	Done // with the reply, if it was a list
	Full // the card had no room; the task's tensors are gone

	Read   // before the answer to a list: the helper needs the bytes of a Range
	Bytes  // to the helper: these bytes, or none if they cannot be read
	Unread // the answer to a list for which they could not; the task's tensors are gone
)

// Range is a part of one of a task's files.
type Range struct{ File, Offset, Size uint64 }

// Message is a request or an answer.
type Message struct {
	Kind    Kind
	Task    uint32 // of a request
	Payload []byte
}

// Pipes carry messages between a helper and its parent. One goroutine may use them at a time.
type Pipes struct {
	In     io.Reader
	Out    io.Writer
	buffer []byte
}

type header struct {
	Kind       Kind
	Task, Size uint32
}

// Send writes a message.
func (p *Pipes) Send(m Message) error {
	err := binary.Write(p.Out, binary.LittleEndian, header{m.Kind, m.Task, uint32(len(m.Payload))})
	if err == nil && len(m.Payload) > 0 {
		_, err = p.Out.Write(m.Payload)
	}
	return err
}

// Receive reads a message, whose payload is valid until the next call. io.EOF means that there was none.
func (p *Pipes) Receive() (Message, error) {
	var h header
	if err := binary.Read(p.In, binary.LittleEndian, &h); err != nil {
		return Message{}, err
	}
	if h.Size > uint32(offload.MaxList) {
		return Message{}, fmt.Errorf("a message has %d bytes, but the limit is %d", h.Size, offload.MaxList)
	}
	p.buffer = slices.Grow(p.buffer[:0], int(h.Size))[:h.Size]
	_, err := io.ReadFull(p.In, p.buffer)
	return Message{h.Kind, h.Task, p.buffer}, err
}

package consensus

import (
	"bytes"
	"io"
	"sync"

	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
)

// logStore is raft-wal's log, which encodes entries into the same memory again and again. By itself it makes new memory
// for each entry, and more while that grows: it was a quarter of what a leader allocated, and half of what the others
// did.
type logStore struct {
	*wal.WAL
	codec *codec
	mu    sync.Mutex // held by who writes
}

// StoreLog writes one entry.
func (l *logStore) StoreLog(entry *raft.Log) error { return l.StoreLogs([]*raft.Log{entry}) }

// StoreLogs writes entries; when it returns nil they are durable.
func (l *logStore) StoreLogs(entries []*raft.Log) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	defer l.codec.written()
	return l.WAL.StoreLogs(entries)
}

// What an entry takes beside its contents, and the most memory that is kept for the next ones, in bytes.
const (
	entryOverhead = 80
	maxEncoded    = 4 << 20
)

// codec is raft-wal's own format, encoded into memory that is used again when all entries of a write are in the file.
type codec struct {
	wal.BinaryCodec
	asked bool
	room  []byte // up to its length it is in use
}

// ID is the format's number. raft-wal marks all of its files as being in its own format, and refuses others; but when
// it is opened, it wants one that is not its own from who gives it a codec, and asks for that first.
func (c *codec) ID() uint64 {
	if !c.asked {
		c.asked = true
		return wal.FirstExternalCodecID
	}
	return c.BinaryCodec.ID()
}

// Encode writes an entry to w, a buffer that is new.
func (c *codec) Encode(l *raft.Log, w io.Writer) error {
	if b, ok := w.(*bytes.Buffer); ok {
		*b = *bytes.NewBuffer(c.take(entryOverhead + len(l.Data) + len(l.Extensions)))
	}
	return c.BinaryCodec.Encode(l, w)
}

// take returns room for n bytes.
func (c *codec) take(n int) []byte {
	if n > cap(c.room)-len(c.room) {
		c.room = make([]byte, 0, max(n, 2*cap(c.room))) // what is in use stays where it is
	}
	start := len(c.room)
	c.room = c.room[:start+n]
	return c.room[start : start : start+n]
}

// written says that nothing uses the memory any more.
func (c *codec) written() {
	if c.room = c.room[:0]; cap(c.room) > maxEncoded {
		c.room = nil
	}
}

package gate_test

import (
	"log/slog"
	"net"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/gate"
)

// Who asks for much and reads nothing must not have megabytes of it copied.
func TestLittleIsTakenForWhoReadsNothing(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	g := gate.New(l, gate.Config{Limit: 1, Logger: slog.New(slog.DiscardHandler)})
	defer g.Close()
	reader, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer reader.Close()
	c, err := g.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	raw := gate.Release(c) // no deadline of the gate's ends the write
	if err := raw.SetWriteDeadline(time.Now().Add(200 * time.Millisecond)); err != nil {
		t.Fatal(err)
	}
	taken := 0
	for block := make([]byte, 32<<10); err == nil; {
		var n int
		n, err = raw.Write(block)
		taken += n
	}
	if most := 1 << 20; taken > most {
		t.Errorf("%d bytes were taken for a reader who reads none, at most %d should be", taken, most)
	}
}

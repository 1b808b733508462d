package uplink

import (
	"errors"
	"io"
	"log/slog"
	"net"
	"os"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// pair returns a link's end of a loopback connection, and the other end.
func pair(t *testing.T) (*conn, net.Conn) {
	inner, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = inner.Close() })
	there, err := net.Dial("tcp", inner.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	here, err := New(slog.New(slog.DiscardHandler)).ClientListener(inner).Accept()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = here.Close(), there.Close() })
	return here.(*conn), there
}

func pacingRate(t *testing.T, c *conn) (rate int) {
	socket, err := c.SyscallConn()
	if err == nil {
		_ = socket.Control(func(fd uintptr) { rate, err = unix.GetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_MAX_PACING_RATE) })
	}
	if err != nil {
		t.Fatal(err)
	}
	return rate
}

func TestOnlyBulkDataIsLimited(t *testing.T) {
	for name, k := range map[string]struct {
		size         int
		peer, exempt bool
		want         int
	}{
		"a reply":    {size: 1000, want: -1},
		"a download": {size: 16 << 10, want: 5000},
		"a copy":     {size: 16 << 10, peer: true, want: 40_000},
		"Raft":       {size: 16 << 10, peer: true, exempt: true, want: -1},
	} {
		c, _ := pair(t)
		if k.peer {
			c = c.link.Dialed(c.Conn).(*conn)
		}
		if k.exempt {
			Exempt(c)
		}
		if _, err := c.Write(make([]byte, k.size)); err != nil {
			t.Fatal(err)
		}
		if c.link.setRates(5000); pacingRate(t, c) != k.want {
			t.Errorf("%s: the kernel's limit is %d, want %d", name, pacingRate(t, c), k.want)
		}
		if c.link.endTransfer(c); pacingRate(t, c) != -1 {
			t.Errorf("%s: the limit outlasts the transfer", name)
		}
	}
}

func TestLimitedTransferOutlastsItsDeadlineWhileItMoves(t *testing.T) {
	c, there := pair(t)
	go func() { _, _ = io.Copy(io.Discard, there) }()
	write := func() error {
		_ = c.SetWriteDeadline(time.Now().Add(-time.Second))
		_, err := c.Write(make([]byte, 16<<10))
		return err
	}
	if err := write(); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("without a limit: %v", err)
	}
	c.link.setRates(1 << 20)
	if err := write(); err != nil {
		t.Errorf("with a limit: %v", err)
	}
	c.due.Store(new(time.Now())) // the reader has taken nothing for readerStall
	if err := write(); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("with a limit and a reader that stalls: %v", err)
	}
}

func TestProbeTellsAnAnswerFromAClosedPort(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0") // nobody accepts: the kernel answers alone
	if err != nil {
		t.Fatal(err)
	}
	if rtt, err := probe(t.Context(), l.Addr().String(), time.Minute); err != nil || rtt <= 0 || rtt >= time.Minute {
		t.Errorf("an open port: %s, %v", rtt, err)
	}
	_ = l.Close()
	if _, err := probe(t.Context(), l.Addr().String(), time.Minute); err == nil {
		t.Error("a closed port gave a round-trip time")
	}
}

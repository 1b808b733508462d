package uplink

import (
	"context"
	"errors"
	"net"
	"os"
	"sync"
	"time"
)

// lostAfter is the queueing delay that a lost probe counts as.
const lostAfter = 400 * time.Millisecond

// queueingDelay returns how much longer than usual a round trip takes to the peer that is least affected, or 0 if no
// peer can be probed. A queue on this node's own line delays all of them.
func queueingDelay(ctx context.Context, dialed []*conn) time.Duration {
	usual := map[string]time.Duration{} // by address: the shortest round trip of the last minutes
	for _, c := range dialed {
		info, err := inspect(c.Conn)
		address := c.RemoteAddr().String()
		if least, known := usual[address]; err == nil && (!known || info.minRTT < least) {
			usual[address] = info.minRTT
		}
	}
	var probes sync.WaitGroup
	defer probes.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type result struct {
		delay time.Duration
		err   error
	}
	results := make(chan result, len(usual))
	for address, base := range usual {
		probes.Go(func() {
			rtt, err := probe(ctx, address, base+lostAfter)
			results <- result{rtt - base, err}
		})
	}
	var least time.Duration
	for range usual {
		switch r := <-results; {
		case r.err != nil: // the peer is down, which says nothing about the line
		case r.delay <= targetDelay:
			return max(r.delay, 0)
		case least == 0 || r.delay < least:
			least = r.delay
		}
	}
	return least
}

// probe returns the round-trip time of a TCP handshake, or timeout if it gets no answer. The peer's kernel answers a
// handshake at once. A round trip on an open connection would include the time that the peer takes to read and reply.
func probe(ctx context.Context, address string, timeout time.Duration) (time.Duration, error) {
	dialer := net.Dialer{Timeout: timeout}
	c, err := dialer.DialContext(ctx, "tcp", address)
	if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, os.ErrDeadlineExceeded) {
		return timeout, nil
	}
	if err != nil {
		return 0, err
	}
	defer c.Close()
	_ = c.(*net.TCPConn).SetLinger(0) // leave no socket in TIME_WAIT
	info, err := inspect(c)
	return info.rtt, err
}

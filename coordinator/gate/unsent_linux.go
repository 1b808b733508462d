package gate

import (
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// maxUnsent is how many bytes of an answer the system takes before they can go on their way. Linux takes some megabytes
// otherwise, so that a few readers who read nothing cost the processor a tenth of a second, and memory for as long as
// they stay. What is on its way is not bounded: distance costs no speed.
const maxUnsent = 256 << 10

// holdBack sets that bound for a connection. Where it cannot be set, answers go as they always did. A listener would
// not hand it down where it speaks Multipath TCP, as Go's do.
func holdBack(c net.Conn) {
	if c, ok := c.(syscall.Conn); ok {
		if raw, err := c.SyscallConn(); err == nil {
			_ = raw.Control(func(fd uintptr) {
				_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, maxUnsent)
			})
		}
	}
}

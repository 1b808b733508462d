//go:build unix

package halt

import (
	"os"
	"strconv"
	"syscall"
)

// shutDownSockets ends all IP connections and listeners of the process. Unlike close, shutdown takes effect while
// another thread is using the socket. The standard streams and Unix sockets stay, because they may carry the log.
func shutDownSockets() {
	for fd, end := syscall.Stderr+1, descriptorsEnd(); fd < end; fd++ {
		address, _ := syscall.Getsockname(fd) // nil for anything but a socket
		switch address.(type) {
		case *syscall.SockaddrInet4, *syscall.SockaddrInet6:
			_ = syscall.Shutdown(fd, syscall.SHUT_RDWR) // it may have been closed meanwhile
		}
	}
}

// descriptorsEnd returns a number above that of every open descriptor.
func descriptorsEnd() (end int) {
	open, err := os.ReadDir("/proc/self/fd")
	if err != nil { // there is no /proc, or no descriptor is left to read it with
		return 1 << 20
	}
	for _, entry := range open {
		fd, _ := strconv.Atoi(entry.Name())
		end = max(end, fd+1)
	}
	return end
}

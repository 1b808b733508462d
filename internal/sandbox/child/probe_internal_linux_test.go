package child

import (
	"errors"
	"syscall"
	"testing"
	"time"
)

// While a listener's queue is full, Linux drops new connections' packets. They succeed when they retry a second later.
func TestSlowConnectionIsNotBlocked(t *testing.T) {
	t.Setenv(strictVariable, "1")
	listener, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer syscall.Close(listener)
	err = errors.Join(syscall.Bind(listener, &syscall.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}}), syscall.Listen(listener, 0))
	address, nameErr := syscall.Getsockname(listener)
	if err != nil || nameErr != nil {
		t.Fatal(err, nameErr)
	}
	port := address.(*syscall.SockaddrInet4).Port
	if got := tryConnect(port); got != Allowed {
		t.Fatalf("the connection that fills the queue: %v", got)
	}
	defer time.AfterFunc(600*time.Millisecond, func() { _ = syscall.Listen(listener, 8) }).Stop()
	if got := tryConnect(port); got != Allowed {
		t.Errorf("the delayed connection: %v", got)
	}
}

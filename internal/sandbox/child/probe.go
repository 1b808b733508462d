//go:build !js

package child

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"runtime"
	"strconv"
	"strings"
	"syscall"
)

// strictVariable tells a child that its mode is Strict.
const strictVariable = "SHEAF_STRICT"

// probeVariable tells a child to test its isolation instead of running a program.
const probeVariable = "SHEAF_PROBE"

// ProbeEnv returns the environment entry that makes a child try to reach a file and a loopback port of its parent's.
func ProbeEnv(file string, port int) string {
	return probeVariable + "=" + strconv.Itoa(port) + " " + file
}

// ProbeMemory is the memory limit of a probe, in bytes.
const ProbeMemory = 256<<20 + DetectorMemory

// The attempts that a probe makes, in order. The connection is last because Linux kills a child that tries it.
const (
	TryRead = iota
	TryWrite
	TryMemory
	TryConnect
	Attempts // their number
)

// Verdict is the result of an attempt. A probe writes one byte for each.
type Verdict byte

// The verdicts.
const (
	Untested Verdict = iota // the attempt was not made, or failed for a reason other than isolation
	Blocked
	Allowed
	TimedOut // Windows gave up on the connection; the parent turns this into Blocked or Untested
)

func (v Verdict) String() string {
	switch v {
	case Blocked:
		return "blocked"
	case Allowed:
		return "not blocked"
	}
	return "could not be tested"
}

// Probe tests the isolation of this process if the parent asked for that, and reports whether it did.
func (w Isolation) Probe(verdicts io.Writer) (asked bool) {
	number, file, _ := strings.Cut(os.Getenv(probeVariable), " ")
	port, err := strconv.Atoi(number)
	if err != nil {
		return false
	}
	for _, attempt := range [Attempts]func() Verdict{
		TryRead:    func() Verdict { return tryOpen(file, syscall.O_RDONLY) },
		TryWrite:   func() Verdict { return tryOpen(file, syscall.O_WRONLY) },
		TryMemory:  w.tryMemory,
		TryConnect: func() Verdict { return tryConnect(port) },
	} {
		_, _ = verdicts.Write([]byte{byte(attempt())}) // the parent treats a missing verdict as Untested
	}
	return true
}

// verdictOf counts only a refusal as evidence: a missing file or a closed port says nothing about isolation.
func verdictOf(err error) Verdict {
	const winsockAccessDenied, winsockTimedOut = syscall.Errno(10013), syscall.Errno(10060)
	switch {
	case err == nil:
		return Allowed
	case errors.Is(err, fs.ErrPermission), errors.Is(err, winsockAccessDenied):
		return Blocked
	case errors.Is(err, winsockTimedOut):
		return TimedOut
	}
	return Untested
}

func tryOpen(path string, access int) Verdict {
	file, err := syscall.Open(path, access, 0)
	if err == nil {
		_ = syscall.Close(file)
	}
	return verdictOf(err)
}

// tryMemory asks for a little memory, which must succeed, and then for more than the limit. It touches none of it.
func (w Isolation) tryMemory() Verdict {
	gets := func(n uint64) bool {
		pages, err := Reserve(n)
		return err == nil && Commit(pages) == nil
	}
	switch {
	case w.LimitMemory(ProbeMemory) != nil || !gets(1<<20):
		return Untested
	case gets(2 * ProbeMemory):
		return Allowed
	}
	return Blocked
}

// tryConnect waits for the kernel's answer, because a timer in this process could not tell isolation from a busy
// machine. The parent kills a probe that takes too long.
func tryConnect(port int) Verdict {
	socket, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM, 0)
	if err != nil {
		return verdictOf(err)
	}
	if runtime.GOOS == "windows" { // it silently drops an AppContainer's loopback packets
		const tcpMaxRT, seconds = 5, 1
		_ = syscall.SetsockoptInt(socket, syscall.IPPROTO_TCP, tcpMaxRT, seconds) // otherwise it just gives up later
	}
	return verdictOf(syscall.Connect(socket, &syscall.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}, Port: port}))
}

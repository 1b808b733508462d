package lines

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/sheafgrid/sheaf/lab/processes"
)

// host is a network namespace whose interface eth0 leads to the other hosts, and nowhere else.
type host struct{ namespace, ip string }

// deleteScript kills the processes in the namespace $0 and deletes it. It spares the test, whose main thread may have
// entered the namespace.
const deleteScript = `ip netns pids "$0" | grep -vx "$PPID" | xargs -r kill -KILL; ip netns del "$0"`

// newHost makes a namespace without eth0. It is deleted when the test ends, even by an interrupt or a timeout.
func newHost(t *testing.T, number int) host {
	h := host{fmt.Sprintf("sheaf-%d-%d", os.Getpid(), number), fmt.Sprintf("10.79.0.%d", number)}
	run(t, "ip netns add %s", h.namespace)
	remove, err := processes.Cleanup(deleteScript, h.namespace)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := remove(); err != nil {
			t.Errorf("deleting namespace %s: %v", h.namespace, err)
		}
	})
	run(t, "ip -n %s link set lo up", h.namespace)
	return h
}

// run runs a command whose arguments have no spaces.
func run(t *testing.T, format string, args ...any) {
	t.Helper()
	words := strings.Fields(fmt.Sprintf(format, args...))
	if out, err := exec.Command(words[0], words[1:]...).CombinedOutput(); err != nil {
		t.Fatalf("%s: %v: %s(this test needs root and iproute2)", strings.Join(words, " "), err, out)
	}
}

// up configures eth0. Packets have their real size, and TCP uses Reno, which suffers most from loss.
func (h host) up(t *testing.T) {
	run(t, "ip -n %s addr add %s/24 dev eth0", h.namespace, h.ip)
	run(t, "ip -n %s link set eth0 up gso_max_segs 1", h.namespace)
	err := h.do(func() error { return os.WriteFile("/proc/sys/net/ipv4/tcp_congestion_control", []byte("reno"), 0) })
	if err != nil {
		t.Fatal(err)
	}
}

// limit puts a first-in, first-out bottleneck on what the host sends.
func (h host) limit(t *testing.T, megabits int, queue time.Duration) {
	run(t, "tc -n %s qdisc replace dev eth0 root tbf rate %dmbit burst 32kb latency %dms", h.namespace, megabits, queue.Milliseconds())
}

// do calls f on a thread inside the namespace. Sockets and devices that f opens stay there.
func (h host) do(f func() error) error {
	done := make(chan error)
	go func() {
		runtime.LockOSThread() // never unlocked, so the thread ends with the goroutine
		namespace, err := os.Open("/run/netns/" + h.namespace)
		if err == nil {
			defer namespace.Close()
			err = unix.Setns(int(namespace.Fd()), unix.CLONE_NEWNET)
		}
		if err == nil {
			err = f()
		}
		done <- err
	}()
	return <-done
}

func (h host) dial(ctx context.Context, network, address string) (c net.Conn, err error) {
	err = h.do(func() (err error) {
		c, err = new(net.Dialer).DialContext(ctx, network, address)
		return err
	})
	return c, err
}

// bridged returns n hosts on one switch.
func bridged(t *testing.T, n int) (hosts []host) {
	hub := newHost(t, 0).namespace
	run(t, "ip -n %s link add br0 up type bridge", hub)
	for i := 1; i <= n; i++ {
		h := newHost(t, i)
		run(t, "ip -n %s link add v%d up master br0 type veth peer name eth0 netns %s", hub, i, h.namespace)
		h.up(t)
		hosts = append(hosts, h)
	}
	return hosts
}

// distant returns n hosts with a round-trip time between any two, and a share of lost packets in each direction. The
// test itself carries the packets, since not every kernel has netem.
func distant(t *testing.T, n int, roundTrip time.Duration, loss float64) (hosts []host) {
	seed := rand.Uint64()
	t.Logf("packets are dropped with seed %d", seed)
	var carriers sync.WaitGroup
	t.Cleanup(carriers.Wait)
	devices := map[string]*os.File{}
	for i := 1; i <= n; i++ {
		h := newHost(t, i)
		devices[h.ip] = h.tunnel(t)
		h.up(t)
		hosts = append(hosts, h)
	}
	for i, h := range hosts {
		type packet struct {
			bytes []byte
			due   time.Time
		}
		line := make(chan packet, 1<<14)
		carriers.Go(func() {
			defer close(line)
			for rnd := rand.New(rand.NewPCG(seed, uint64(i))); ; {
				b := make([]byte, 1500)
				n, err := devices[h.ip].Read(b)
				if err != nil {
					return
				}
				if rnd.Float64() >= loss {
					line <- packet{b[:n], time.Now().Add(roundTrip / 2)}
				}
			}
		})
		carriers.Go(func() {
			for p := range line {
				time.Sleep(time.Until(p.due))
				if to := devices[net.IP(p.bytes[16:20]).String()]; to != nil {
					_, _ = to.Write(p.bytes) // one more lost packet does no harm
				}
			}
		})
	}
	return hosts
}

// tunnel makes eth0 a TUN device, and returns its other end.
func (h host) tunnel(t *testing.T) (device *os.File) {
	err := h.do(func() error {
		request, err := unix.NewIfreq("eth0")
		if err != nil {
			return err
		}
		request.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI)
		fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
		if err != nil {
			return err
		}
		err = unix.IoctlIfreq(fd, unix.TUNSETIFF, request)
		device = os.NewFile(uintptr(fd), "tun")
		return err
	})
	if err != nil {
		t.Fatalf("making a TUN device: %v", err)
	}
	t.Cleanup(func() { _ = device.Close() })
	return device
}

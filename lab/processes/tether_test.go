package processes

import (
	"errors"
	"io"
	"net"
	"os"
	"os/exec"
	"testing"
	"time"
)

// TestMain also plays a program that starts a tethered cluster and is killed, and that cluster's only process.
func TestMain(m *testing.M) {
	var err error
	switch args := os.Args[1:]; {
	case len(args) == 3 && args[0] == "parent":
		err = playParent(args[1], args[2] == "untethered")
	case len(args) == 2 && args[0] == "child":
		err = playChild(args[1])
	default:
		m.Run()
	}
	if err != nil {
		panic(err)
	}
}

func playParent(address string, untether bool) error {
	f := &Cluster{Dir: ".", Binary: os.Args[0], Tethered: true}
	p := &Process{Name: "child", Args: []string{"child", address}}
	f.Clients = append(f.Clients, p)
	if err := f.Start(p); err != nil {
		return err
	}
	if untether {
		f.Untether()
	}
	_, err := os.Stdout.WriteString("started")
	<-p.Done
	return err
}

// playChild runs until the test closes its side of the connection.
func playChild(address string) error {
	conn, err := net.Dial("tcp", address)
	if err == nil {
		_, err = io.ReadAll(conn)
	}
	return err
}

func TestKillingTheParent(t *testing.T) {
	for mode, patience := range map[string]time.Duration{"tethered": 20 * time.Second, "untethered": 500 * time.Millisecond} {
		t.Run(mode, func(t *testing.T) {
			must := func(err error) {
				t.Helper()
				if err != nil {
					t.Fatal(err)
				}
			}
			listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
			must(err)
			defer listener.Close()
			self, err := os.Executable()
			must(err)
			parent := exec.CommandContext(t.Context(), self, "parent", listener.Addr().String(), mode)
			parent.Dir = t.TempDir()
			started, err := parent.StdoutPipe()
			must(err)
			must(parent.Start())
			_, err = started.Read(make([]byte, 16))
			must(err)
			must(listener.SetDeadline(time.Now().Add(time.Minute)))
			child, err := listener.Accept()
			must(err)
			defer child.Close()

			must(parent.Process.Kill())
			_ = parent.Wait() // it reports the kill
			must(child.SetDeadline(time.Now().Add(patience)))
			_, err = io.ReadAll(child)
			if survived := errors.Is(err, os.ErrDeadlineExceeded); survived != (mode == "untethered") {
				t.Errorf("the child survived: %v", survived)
			}
		})
	}
}

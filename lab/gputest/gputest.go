// Package gputest gives tests graphics cards that the CPU plays, and that go wrong in chosen ways.
//
// It starts no goroutine, and the product never imports it.
package gputest

import (
	"errors"
	"fmt"
	"io"
	"os"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/addons/gpu"
	"github.com/sheafgrid/sheaf/addons/gpu/driver"
	"github.com/sheafgrid/sheaf/internal/matrix"
	"github.com/sheafgrid/sheaf/internal/sandbox/offload"
	"github.com/sheafgrid/sheaf/internal/tensor"
	"github.com/sheafgrid/sheaf/lab/slow"
)

// Fault is what a played card does once a task has sent it a list.
type Fault string

// The faults.
const (
	None    Fault = "none"
	Broken  Fault = "broken" // it lies from the start
	Lies    Fault = "lies"   // a bit of each reply is wrong
	Hangs   Fault = "hangs"
	Dies    Fault = "dies"
	Fails   Fault = "fails"   // it says why, and ends
	Babbles Fault = "babbles" // it prints text instead of a message
	Pries   Fault = "pries"   // it asks for a byte behind a task's first file
	Full    Fault = "full"
)

// Memory is how many bytes a played card has.
const Memory = 1 << 30

const playArgument = "gpu-played"

// Played is a helper with such a card. It is the test's own binary, whose TestMain must call Play.
func Played(f Fault) gpu.Helper {
	return gpu.Helper{Command: []string{os.Args[0], playArgument, string(f)}, Eager: true, Patience: slow.Patience}
}

// Open returns a lender of a helper's card, which is closed with the test.
func Open(t testing.TB, h gpu.Helper) *gpu.Lender {
	t.Helper()
	l, err := h.Open(t.Context(), offload.Always, 0, func(error) {})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(l.Close)
	return l
}

// Play is the helper and ends the process, if it was started as one.
func Play() {
	if len(os.Args) < 3 || os.Args[1] != playArgument {
		return
	}
	if err := driver.Run(Fault(os.Args[2]).Card, os.Args[3:], os.Stdin, os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, gpu.ErrorPrefix+err.Error())
		os.Exit(1)
	}
	os.Exit(0)
}

var errFull = errors.New("the played card is full")

// Card opens a card with the fault, for driver.Run. The name of its driver is the process's ID.
func (f Fault) Card(gpu.Options) (driver.Card, error) {
	info := offload.Info{Name: "Played", Driver: fmt.Sprint(os.Getpid()), Variant: "Go", Memory: Memory, Speed: 1000}
	worn := f == Broken
	return driver.Card{Info: info, Full: errFull, Begin: func(t offload.Task) driver.Device {
		d := device{fault: None, files: t.Files}
		guest := len(t.Files) == 0 || t.Files[0].Size > 0 // the self-test gives no size
		worn = worn || guest
		if guest || worn && (f == Lies || f == Broken) {
			d.fault = f
		}
		var files []io.ReaderAt
		for _, file := range t.Files {
			files = append(files, file.Content)
		}
		d.cpu = tensor.NewCPU(matrix.Supported()[0], files)
		return d
	}}, nil
}

type device struct {
	cpu   *tensor.CPU
	fault Fault
	files []offload.File
}

func (device) Close() {}

func (d device) Run(l tensor.List, reply []byte) error {
	switch d.fault {
	case Babbles:
		fmt.Println("all is well with this card")
		time.Sleep(time.Hour)
	case Hangs:
		time.Sleep(time.Hour)
	case Dies:
		os.Exit(3)
	case Fails:
		return errors.New("the card fell off the bus")
	case Pries:
		_, err := d.files[0].Content.ReadAt(make([]byte, 1), d.files[0].Size)
		return err
	case Full:
		return errFull
	}
	err := d.cpu.Run(l, reply)
	if d.fault != None && len(reply) > 0 {
		reply[0] ^= 1
	}
	return err
}

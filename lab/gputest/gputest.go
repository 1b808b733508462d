// Package gputest gives tests graphics cards: the real helper on lavapipe, and helpers that go wrong.
//
// It starts no goroutine, and the product never imports it.
package gputest

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/addons/gpu"
	"github.com/sheafgrid/sheaf/addons/gpu/driver"
	"github.com/sheafgrid/sheaf/internal/matrix"
	"github.com/sheafgrid/sheaf/lab/sources"
)

// Lavapipe has Vulkan show Mesa's card in software alone, or skips the test.
func Lavapipe(t testing.TB) {
	t.Helper()
	if LavapipeFile() == "" {
		t.Skip("lavapipe is not installed (Debian: mesa-vulkan-drivers)")
	}
	t.Setenv("VK_ICD_FILENAMES", LavapipeFile())
}

// LavapipeFile describes that driver to Vulkan; "": it is not installed.
func LavapipeFile() string {
	found, _ := filepath.Glob("/usr/share/vulkan/icd.d/lvp_icd*.json") // the pattern is well formed
	if len(found) == 0 {
		return ""
	}
	return found[0]
}

// Build builds sheaf-gpu.
func Build(t testing.TB) gpu.Helper {
	t.Helper()
	const source = "github.com/sheafgrid/sheaf/cmd/sheaf-gpu"
	sources.Track(t, source)
	program := filepath.Join(t.TempDir(), "sheaf-gpu")
	cmd := exec.Command("go", "build", "-o", program, source)
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("building sheaf-gpu: %v: %s", err, out)
	}
	// Lavapipe compiles and computes on the CPU, so a busy machine slows it down far more than a real card.
	return gpu.Helper{Command: []string{program}, Eager: true, Patience: 10 * time.Minute}
}

// Fault is what a played card does from its second large block on. The self-test has none that is large.
type Fault string

// The faults.
const (
	None    Fault = "none"
	Lies    Fault = "lies" // the highest bit is wrong in each sum of the first row
	Hangs   Fault = "hangs"
	Dies    Fault = "dies"
	Fails   Fault = "fails"   // it says why, and ends
	Babbles Fault = "babbles" // it answers before it has computed
)

// Large is the fewest terms of a large block.
const Large = 4 * gpu.Depth

const playArgument = "gpu-played"

// Played is a helper whose card the processor plays. It is the test's own binary, whose TestMain must call Play.
func Played(f Fault) gpu.Helper {
	h := gpu.Helper{Command: []string{os.Args[0], playArgument, string(f)}, Eager: true}
	if f == Hangs {
		h.Patience = 5 * time.Second // it must also be enough to start on a busy machine
	}
	return h
}

// PlayedCard is that card, with blocks of 128 rows, without examining it.
func PlayedCard() gpu.Card {
	a := gpu.Ability{Side: 2 * gpu.Tile, Speed: 1000}
	return gpu.Card{ID: "vulkan:0", Name: "Played", Driver: "Go", Types: [...]gpu.Ability{a, a, a}}
}

// Play is the helper and ends the process, if it was started as one.
func Play() {
	if len(os.Args) < 3 || os.Args[1] != playArgument {
		return
	}
	card := &played{fault: Fault(os.Args[2]), processor: matrix.NewProcessor(matrix.Supported()[0])}
	if err := driver.Run(map[string]driver.API{"vulkan": card}, os.Args[3:], os.Stdin, os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, gpu.ErrorPrefix+err.Error())
		os.Exit(1)
	}
	os.Exit(0)
}

type played struct {
	fault     Fault
	processor *matrix.Processor
	large     int // blocks so far
}

func (c *played) Cards() ([]gpu.Card, error)      { return []gpu.Card{PlayedCard()}, nil }
func (c *played) Open(int) (driver.Device, error) { return c, nil }
func (c *played) Prepare(matrix.Type) error       { return nil }

func (c *played) Multiply(p matrix.Product) error {
	if p.K >= Large {
		c.large++
	}
	fault := c.fault
	if c.large < 2 {
		fault = None
	}
	switch fault {
	case Hangs:
		time.Sleep(time.Hour)
	case Dies:
		os.Exit(3)
	case Fails:
		return errors.New("the card fell off the bus")
	case Babbles:
		fmt.Print("all is well")
		time.Sleep(time.Hour)
	}
	if p.Type == matrix.Int8 {
		clear(p.C.Bytes)
	}
	c.processor.Multiply(p)
	for j, size := 0, p.Type.SumSize(); fault == Lies && j < p.N; j++ {
		p.C.Bytes[j*size+size-1] ^= 0x80
	}
	return nil
}

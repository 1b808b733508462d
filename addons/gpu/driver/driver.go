// Package driver is the helper's side of package gpu: it confines its process, tests a card, and computes blocks on it.
//
// It promises that a card computes only types for which it has just passed the self-test, and only blocks that
// gpu.DecodeBlock accepts. It starts no goroutine, and loads no driver itself: packages vulkan and cuda do.
package driver

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"

	"github.com/sheafgrid/sheaf/addons/gpu"
	"github.com/sheafgrid/sheaf/internal/matrix"
)

// API is a way to cards.
type API interface {
	// Cards lists them, with Name, Driver and Software. A machine without the API has none, which is no error.
	Cards() ([]gpu.Card, error)
	// Open opens one, by its place in that list.
	Open(index int) (Device, error)
}

// Device is an open card. It lasts as long as the process, and belongs to the thread that opened it.
type Device interface {
	// Prepare makes a type's kernel ready, or says why the card cannot compute that type exactly.
	Prepare(t matrix.Type) error
	// Multiply computes a block of a prepared type, as gpu.Block describes it.
	Multiply(p matrix.Product) error
}

// Run does what a helper's arguments ask for (gpu.Protocol).
func Run(apis map[string]API, args []string, requests io.Reader, replies io.Writer) error {
	if len(args) != 2 || !strings.HasPrefix(args[0], "protocol-") {
		return errors.New("sheaf starts this program to use a GPU. To see what your GPU can do, run: sheaf client doctor")
	}
	if args[0] != gpu.Protocol {
		return errors.New("sheaf and sheaf-gpu are from different releases; install both from the same release")
	}
	name, number, isCard := strings.Cut(args[1], ":")
	api := apis[name]
	if api == nil {
		return fmt.Errorf("unknown GPU API %q", name)
	}
	cards, err := api.Cards()
	if err != nil {
		return err
	}
	if !isCard {
		return json.NewEncoder(replies).Encode(cards)
	}
	index, err := strconv.Atoi(number)
	if err != nil || index < 0 || index >= len(cards) {
		return fmt.Errorf("GPU %s is no longer available", args[1])
	}
	file := os.NewFile(gpu.MemoryFile, "shared memory")
	memory, err := gpu.MapMemory(file)
	if err := errors.Join(err, file.Close()); err != nil {
		return err
	}
	device, err := api.Open(index)
	if err != nil {
		return err
	}
	return serve(device, memory, requests, replies)
}

// serve tests a device, and computes blocks until the requests end.
func serve(d Device, memory []byte, requests io.Reader, replies io.Writer) error {
	var refusals gpu.Refusals
	own := make([]byte, gpu.MemorySize) // the shared memory may hold a task's block already
	for _, t := range matrix.Types {
		if err := SelfTest(d, own, t); err != nil {
			refusals[t] = err.Error()
		}
	}
	if err := json.NewEncoder(replies).Encode(refusals); err != nil {
		return err
	}
	request, done := make([]byte, gpu.BlockSize), []byte{0}
	for {
		if _, err := io.ReadFull(requests, request); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		b, err := gpu.DecodeBlock(request)
		if err != nil {
			return err
		}
		if refusals[b.Type] != "" {
			return fmt.Errorf("%s: %s", b.Type, refusals[b.Type])
		}
		if err := d.Multiply(b.In(memory)); err != nil {
			return err
		}
		if _, err := replies.Write(done); err != nil {
			return err
		}
	}
}

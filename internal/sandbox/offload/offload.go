// Package offload declares what the sandbox and the client need from a graphics card, on which programs can keep their
// tensors. The gpu add-on implements it.
//
// A sandbox process never talks to a card's driver. It sends its lists to its parent, which relays them.
package offload

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/sheafgrid/sheaf/internal/tensor"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/task"
)

// Card is a machine's graphics card, shared by all its tasks. It is safe for concurrent use.
type Card interface {
	// Allow sets the mode, and whether the owner's limits allow the card to be used now. A card without memory of its own
	// takes at most so many bytes of the machine's for tensors; 0 is no limit.
	Allow(mode Mode, now bool, memory uint64)
	// Status describes the card and its use, or says why it is unavailable.
	Status() Status
	// Borrow waits until the card has room for a task. It returns no loan if the task is to use the CPU.
	Borrow(ctx context.Context, t Task) (Loan, error)
}

// Mode is whether a card is used. The zero value is Off.
type Mode uint8

// The modes.
const (
	Off      Mode = iota
	Hardware      // only a real card
	Always        // also one that the CPU emulates
)

// Info describes a card that has passed its self-test.
type Info struct {
	Name    string  `json:"name,omitempty"`
	Driver  string  `json:"driver,omitempty"`
	Variant string  `json:"variant,omitempty"` // how it computes large products
	Memory  uint64  `json:"memory,omitempty"`  // bytes for tensors
	Shared  bool    `json:"shared,omitempty"`  // these are the machine's own memory
	Speed   float64 `json:"gop_s,omitempty"`   // of large products, in 10⁹ operations a second
}

// Describe returns the card's name and figures, for people.
func (i Info) Describe() string {
	return fmt.Sprintf("%s, %s for tasks, %.1f GOP/s with %s", i.Name, quantity.BytesText(i.Memory), i.Speed, i.Variant)
}

// Status is what became of a card.
type Status struct {
	Info               // zero until a card has been chosen
	Err      error     // why there is no card, or why it was withdrawn
	Open     bool      // some of its memory is taken, if only by weights that wait for the next task
	Products uint64    // that it computed
	UsedAt   time.Time // when it ran the last list
}

// Task is what a program's tensor.Checker allows.
type Task struct {
	Room  uint64 // bytes
	Files []File
}

// File is an input of a task.
type File struct {
	// Key is permission: a task gets the weights that another has loaded under the same key, without reading Content.
	Key     task.Digest
	Size    int64
	Content io.ReaderAt `json:"-"`
}

// NewChecker returns a checker for the task's lists.
func (t Task) NewChecker() *tensor.Checker {
	var sizes []int64
	for _, f := range t.Files {
		sizes = append(sizes, f.Size)
	}
	return tensor.NewChecker(t.Room, sizes)
}

// Loan is one task's tensors on a card. One goroutine may use it. After an error, it can only be ended.
type Loan interface {
	// Run validates and runs an untrusted list from AppendList. took leaves out the waits for other tasks and for files.
	Run(ctx context.Context, list []byte) (reply []byte, took time.Duration, err error)
	// Test tests the card again. Only if it succeeds can the replies so far be relied on.
	Test(ctx context.Context) error
	// End frees the tensors, and then does as Test does. Call it once.
	End(ctx context.Context) error
}

// A task whose error wraps one of these has done nothing wrong, and can begin again.
var (
	ErrLost = errors.New("the GPU is no longer available")
	ErrFull = errors.New("a task's tensors do not fit into the GPU's memory")
)

// MaxList is the most bytes that AppendList adds.
const MaxList = 4 + tensor.MaxOps*tensor.OpSize + tensor.MaxData

// AppendList appends the size of a list's operations, these, and its data.
func AppendList(b []byte, l tensor.List) []byte {
	ops, data := l.Bytes()
	b = binary.LittleEndian.AppendUint32(b, uint32(len(ops)))
	return append(append(b, ops...), data...)
}

// CheckList decodes what AppendList made, and has a task's checker validate it.
func CheckList(c *tensor.Checker, b []byte) (tensor.List, tensor.Cost, error) {
	if len(b) < 4 || int64(binary.LittleEndian.Uint32(b)) > int64(len(b)-4) {
		return tensor.List{}, tensor.Cost{}, fmt.Errorf("%w: it is truncated", tensor.ErrInvalid)
	}
	end := 4 + int(binary.LittleEndian.Uint32(b))
	l, err := tensor.Decode(b[4:end], b[end:])
	if err != nil {
		return l, tensor.Cost{}, err
	}
	cost, err := c.Check(l)
	return l, cost, err
}

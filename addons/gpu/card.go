package gpu

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/sheafgrid/sheaf/internal/matrix"
)

// Why there is no card. Each says what to do next.
var (
	ErrSystem   = errors.New("GPUs are only supported on Linux")
	ErrNoHelper = errors.New("the program sheaf-gpu is missing; it comes with each release and must be in the same directory as sheaf")
	ErrNoCard   = errors.New("no GPU was found; install a Vulkan driver (Debian: mesa-vulkan-drivers) or NVIDIA's driver, and give this user access to /dev/dri (group render)")
)

// Card is a graphics card as one driver shows it. An NVIDIA card is there twice, through Vulkan and through CUDA.
type Card struct {
	ID       string `json:"id"` // the API and a number, such as vulkan:0
	Name     string `json:"name"`
	Driver   string `json:"driver"`
	Software bool   `json:"software"` // the processor plays it, as with lavapipe

	Types [len(matrix.Types)]Ability `json:"types"` // by matrix.Type
}

// Ability is what a card does with one type.
type Ability struct {
	// Refusal says why the card must not compute this type. Where it is empty, the card passed the self-test.
	Refusal string `json:"refusal,omitempty"`

	// Speeds are in 10⁹ operations a second, for square matrices of Side rows. The card's includes copies and checks.
	Speed          float64 `json:"speed,omitempty"`
	ProcessorSpeed float64 `json:"processor_speed,omitempty"` // of one core

	Side int `json:"side,omitempty"` // of the largest block that it gets
	From int `json:"from,omitempty"` // the side from which it beats the processor; 0: it never does
}

// String says whether the type is used, and why not.
func (a Ability) String() string {
	switch {
	case a.Refusal != "":
		return "not used: " + a.Refusal
	case a.From == 0:
		return fmt.Sprintf("exact, but not worth using: %.1f GOP/s, versus %.1f on one CPU core", a.Speed, a.ProcessorSpeed)
	}
	return fmt.Sprintf("exact, and worth using for %d rows or more: %.1f GOP/s, versus %.1f on one CPU core", a.From, a.Speed, a.ProcessorSpeed)
}

// offer is what the card takes: the products that pay, or always all that it can compute.
func (c *Card) offer(always bool) (o Offer) {
	for t, a := range c.Types {
		switch {
		case a.Refusal != "":
		case always:
			o[t] = Range{1, a.Side}
		case a.From > 0:
			o[t] = Range{a.From, a.Side}
		}
	}
	return o
}

// Best picks the card to work with: a real one, with the most types, the fastest. Unless always is set, only types
// count at which a card beats the processor.
func Best(cards []Card, always bool) (Card, error) {
	if len(cards) == 0 {
		return Card{}, ErrNoCard
	}
	rank := func(c Card) (n int) {
		for _, r := range c.offer(always) {
			if r.From > 0 {
				n++
			}
		}
		if n > 0 && !c.Software {
			n += len(c.Types)
		}
		return n
	}
	best := slices.MaxFunc(cards, func(a, b Card) int {
		return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(a.Types[matrix.Int8].Speed, b.Types[matrix.Int8].Speed))
	})
	switch refusal := best.Types[matrix.Int8].Refusal; {
	case rank(best) > 0:
		return best, nil
	case refusal != "":
		return Card{}, fmt.Errorf("%s cannot be used: %s", best.Name, refusal)
	case best.Software:
		return Card{}, ErrNoCard
	}
	return Card{}, fmt.Errorf("%s is no faster than the CPU", best.Name)
}

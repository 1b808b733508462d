package main

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/sheafgrid/sheaf/client/control"
	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/client/rules"
	"github.com/sheafgrid/sheaf/internal/gpu"
	"github.com/sheafgrid/sheaf/internal/matrix"
	"github.com/sheafgrid/sheaf/internal/terminal"
)

// cardText is a running client's card in a line.
func cardText(c *control.Card) string {
	if c.Name == "" {
		return c.Text
	}
	return fmt.Sprintf("%s, %s so far. %s", c.Name, terminal.Plural(c.Products, "product"), c.Text)
}

// tryCards says what each graphics card can do, and what a running client does with the best. Nothing is wrong with a
// machine whose owner does not want a card used.
func (c *clientDoctorCommand) tryCards(ctx context.Context, running *control.Card) (all []finding) {
	const name = "graphics"
	r, _ := rules.Load(rulesPath(c.Data), &plan.Machine{}) // what is wrong with them was said
	wanted := r.When.Card
	cards, failures, err := gpu.Helper{Eager: true}.Survey(ctx)
	for _, f := range failures { // not an alarm, since the other driver may be all that the card needs
		all = append(all, healthy(f.API, "not available: %v", f.Err))
	}
	for _, card := range cards {
		all = append(all, healthy(card.ID, "%s (%s)", card.Name, card.Driver))
		for _, t := range matrix.Types {
			all = append(all, healthy(card.ID, "%s: %s", t, card.Types[t]))
		}
	}
	var best gpu.Card
	if err == nil {
		best, err = gpu.Best(cards, wanted.Always)
	}
	switch {
	case err != nil && wanted.Allowed:
		return append(all, ill(name, err, "Tasks use the processor until then. To do without a card: sheaf client set gpu=no"))
	case err != nil:
		return append(all, healthy(name, "off, and not possible now: %v", err))
	case !wanted.Allowed:
		f := healthy(name, "off; %s could be used", best.Name)
		f.Mend = "To allow it: sheaf client set gpu=yes"
		return append(all, f)
	case running == nil:
		return append(all, healthy(name, "%s is allowed", best.Name))
	case running.Failed:
		return append(all, ill(name, errors.New(cardText(running)),
			"To try it again: sheaf client set gpu=no, then gpu=yes. A service must be let at the card first: docs/use/graphics-cards.md"))
	}
	return append(all, healthy(name, "%s", cardText(running)))
}

// alwaysCard is the best graphics card, for somebody who wants a program to use it.
func alwaysCard(ctx context.Context) (*gpu.Lender, error) {
	helper := gpu.Helper{Eager: true}
	cards, err := helper.Cards(ctx)
	var best gpu.Card
	if err == nil {
		best, err = gpu.Best(cards, true)
	}
	if err != nil {
		return nil, fmt.Errorf("--gpu: %w", err)
	}
	return helper.Lend(best), nil
}

// cardResult is what a card did for one run.
type cardResult struct {
	Name     string `json:"name"`
	Products uint64 `json:"products"`
	Dropped  string `json:"dropped,omitempty"` // why the processor took over
}

func cardResultOf(l *gpu.Lender) *cardResult {
	if l == nil {
		return nil
	}
	s := l.Status()
	r := &cardResult{Name: s.Card, Products: s.Products}
	if s.Err != nil {
		r.Dropped = s.Err.Error()
	}
	return r
}

func (r *cardResult) String() string {
	text := fmt.Sprintf("%s on the graphics card, %s", terminal.Plural(r.Products, "matrix product"), r.Name)
	if r.Dropped != "" {
		text += "; then the processor took over: " + r.Dropped
	}
	return text
}

// ofCard reports whether a setting is one of the graphics card's.
func ofCard(s plan.Setting) bool { return strings.HasPrefix(s.Name, "gpu") }

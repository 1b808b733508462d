package main

import (
	"fmt"
	"time"

	"github.com/sheafgrid/sheaf/internal/quantity"
	"github.com/sheafgrid/sheaf/publisher"
)

// drawEvery is how often a bar moves, at most.
const drawEvery = 100 * time.Millisecond

// plan reads the files that a job names, with a bar while that takes long, and says what their author should know of
// them.
func planOf(a *app, file *publisher.JobFile) (*publisher.Plan, error) {
	draw, end := a.ProgressIn(func(n uint64) string { return quantity.BytesText(int64(n)) })
	drawn := time.Now()
	p, err := file.PlanTelling(a.Context, func(read, all int64) {
		if now := time.Now(); now.Sub(drawn) >= drawEvery {
			drawn = now
			draw(uint64(read), uint64(all))
		}
	})
	end()
	if err != nil {
		return nil, err
	}
	for _, text := range p.Warnings {
		fmt.Fprintf(a.Stderr, "sheaf: %s\n", text)
	}
	return p, nil
}

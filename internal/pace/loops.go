package pace

import (
	"context"

	"golang.org/x/sync/errgroup"
)

// Loop is background work that runs until ctx ends, it is finished, or it fails.
type Loop = func(ctx context.Context) error

// Together runs loops concurrently and waits for all of them. The first error cancels the other loops, and is returned.
func Together(ctx context.Context, loops ...Loop) error {
	g, ctx := errgroup.WithContext(ctx)
	for _, loop := range loops {
		g.Go(func() error { return loop(ctx) })
	}
	return g.Wait()
}

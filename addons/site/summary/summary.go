// Package summary computes the figures about a whole cluster that the site shows: its overview, its volunteers, and
// its recent hours and days.
package summary

import (
	"context"

	"github.com/sheafgrid/sheaf/coordinator/views"
	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/protocol"
)

// Log is the public log.
type Log interface {
	// Bundle returns the entries of a bundle, which may still be incomplete.
	Bundle(ctx context.Context, number uint64) (entries [][]byte, err error)
}

// Reader builds the summaries and caches them. It is safe for concurrent use. Its methods take their own views of the
// state, so they must not be called inside one.
type Reader struct {
	*views.Reader
	Log Log

	latest pace.Cached[protocol.OverviewView]
	people pace.Cached[Volunteers]
	days   days
	hours  hours
}

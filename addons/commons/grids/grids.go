// Package grids tells a coordinator's scheduler how clean the electricity is in each region.
package grids

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/sheafgrid/sheaf/addons/commons/feed"
	"github.com/sheafgrid/sheaf/coordinator/dispatch"
	"github.com/sheafgrid/sheaf/internal/carbon"
	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/task"
)

// Flags are the flags of sheaf coordinator that name sources of carbon data.
type Flags struct {
	Power []string `help:"Source of carbon intensity data for a region, such as GB=gb or DE=electricitymaps. Jobs with slack then wait for low-carbon hours. Can be repeated. docs/run/operating.md lists the sources." placeholder:"REGION=SOURCE" sep:"none" rare:""`
}

// Sources returns the sources that the flags name.
func (f Flags) Sources() (all []Source, _ error) {
	for _, text := range f.Power {
		s, err := parseSource(text)
		if err != nil {
			return nil, terminal.Usagef("--power %w", err)
		}
		all = append(all, s)
	}
	return all, nil
}

// Source says where the carbon intensity of a region comes from.
type Source struct {
	Region task.Region
	Place  string // the region, as the source calls it
	Source carbon.Source
}

// parseSource reads a region and a source, as in GB=gb, DE=electricitymaps, or US-CAL=watttime@CAISO_NORTH where
// the source has a name of its own for the region.
func parseSource(text string) (p Source, err error) {
	region, source, ok := strings.Cut(text, "=")
	if !ok {
		return p, fmt.Errorf("%q: expected a region and its source, such as GB=gb", text)
	}
	p.Region, p.Place = task.Region(region), region
	format, address, _ := strings.Cut(source, " ")
	if format, place, named := strings.Cut(format, "@"); named {
		source, p.Place = format+" "+address, place
	}
	if region == "" {
		return p, fmt.Errorf("%q: missing region", text)
	}
	if err := p.Region.Check(); err != nil {
		return p, err
	}
	if err := carbon.CheckPlace(p.Place); err != nil {
		return p, fmt.Errorf("%q: %w", text, err)
	}
	if p.Source, err = carbon.ParseSource(source); err == nil && p.Source.Format == "" {
		err = fmt.Errorf("missing source; expected a region and its source, such as GB=gb")
	}
	if err != nil {
		return p, fmt.Errorf("%q: %w", text, err)
	}
	return p, nil
}

// Feeds polls the sources. Every node does so, because any node may become the leader.
type Feeds struct {
	all []poweredBy
	log *slog.Logger
}

type poweredBy struct {
	region task.Region
	feed   *feed.Feed
	silent bool // that was logged
}

// New returns a feed for each source. API keys and cached answers are kept in dir.
func New(sources []Source, dir string, log *slog.Logger) *Feeds {
	f := &Feeds{log: log}
	for _, s := range sources {
		f.all = append(f.all, poweredBy{region: s.Region, feed: feed.New(feed.Config{
			Source: s.Source, Place: s.Place, Random: rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64())),
			Key: filepath.Join(dir, string(s.Source.Format)+".key"), Cache: filepath.Join(dir, "power-"+string(s.Region)+".json"),
		})})
	}
	// A part of a region has the longer name, and counts before the whole.
	slices.SortStableFunc(f.all, func(a, b poweredBy) int { return len(b.region) - len(a.region) })
	return f
}

// Run polls the sources until ctx ends.
func (f *Feeds) Run(ctx context.Context) error {
	var asks sync.WaitGroup
	for i := range f.all {
		asks.Go(func() { f.all[i].feed.Run(ctx) })
	}
	for pace.Sleep(ctx, time.Minute) {
		f.logChanges()
	}
	asks.Wait()
	return nil
}

// logChanges logs the sources that have stopped answering, or answer again.
func (f *Feeds) logChanges() {
	for i := range f.all {
		p := &f.all[i]
		curve, err := p.feed.Curve()
		switch {
		case err != nil && !p.silent:
			f.log.Warn("cannot get carbon intensity data for the region; jobs will stop waiting for cleaner power there once the data is two hours old", "region", p.region, "error", err)
		case err == nil && p.silent:
			f.log.Info("carbon intensity data is available for the region", "region", p.region, "source", curve.Source)
		}
		p.silent = err != nil
	}
}

// Grids returns what is known now. It is called inside a view of the state, so it must not log.
func (f *Feeds) Grids() (all []dispatch.Grid) {
	for i := range f.all {
		curve, _ := f.all[i].feed.Curve() // logChanges reports the error
		all = append(all, dispatch.Grid{Region: f.all[i].region, Curve: curve})
	}
	return all
}

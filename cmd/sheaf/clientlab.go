package main

import (
	"context"
	"time"

	"github.com/sheafgrid/sheaf/addons/desktop"
	"github.com/sheafgrid/sheaf/client"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/lab/liar"
	"github.com/sheafgrid/sheaf/lab/script"
)

// clientLab implements desktop.Lab with the laboratory's scripted machines and lying sandbox.
type clientLab struct{}

func (clientLab) Simulate(ctx context.Context, file string, day time.Duration) (desktop.Simulation, error) {
	b, err := fsutil.ReadSmall(ctx, file, script.MaxFile)
	if err != nil {
		return nil, terminal.Usagef("--machine: %w", err)
	}
	s, err := script.Parse(b, time.Local)
	if err != nil {
		return nil, terminal.Usagef("%s: %w", file, err)
	}
	return s.Play(time.Now(), day), nil
}

func (clientLab) Lie(cfg *client.Config, percent int, seed, after uint64, model string) error {
	return liar.Lies{Seed: seed, Percent: percent, After: after, Model: model}.Install(cfg)
}

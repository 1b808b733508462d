//go:build !js

package sandbox

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/sheafgrid/sheaf/internal/sandbox/child"
)

// chooser decides in which mode children start. Once Strict has worked, the choice is final, so a task cannot weaken the
// isolation of later ones by crashing or by exhausting the machine's memory.
type chooser struct {
	hasStrict bool
	examine   func(context.Context, child.Mode) (Protection, error)

	turn     chan struct{} // a lock for the fields below, which a caller can stop waiting for
	chosen   child.Mode
	evidence *Protection // about the chosen mode, or nil
	examined time.Time   // when the evidence was gathered
	refusal  error       // why the mode is not Strict
	retryAt  time.Time
}

// retryStrict is how long a fallback lasts. Its cause, such as an overloaded machine, may be temporary.
const retryStrict = time.Hour

// retryProbe is how long incomplete evidence is kept. The client's page asks for it every few seconds.
const retryProbe = 5 * time.Minute

func newChooser(hasStrict bool, examine func(context.Context, child.Mode) (Protection, error)) *chooser {
	return &chooser{hasStrict: hasStrict, examine: examine, turn: make(chan struct{}, 1)}
}

// choosers holds a *chooser for each command and engine that this process uses.
var choosers sync.Map

func (r Runner) chooser() *chooser {
	plain := Runner{Command: r.Command, Engine: r.Engine, Eager: true}
	c, _ := choosers.LoadOrStore(fmt.Sprintf("%d %q", r.Engine, r.Command), newChooser(child.HasStrict, plain.examine))
	return c.(*chooser)
}

// runIsolated runs a step in the strongest mode that works. This costs nothing on Linux, which has only one.
func (r run) runIsolated(ctx context.Context, step func(run, context.Context) (Outcome, error)) (o Outcome, err error) {
	if !child.HasStrict {
		return step(r, ctx)
	}
	c := r.chooser()
	r.mode, err = c.mode(ctx)
	if err != nil {
		return Outcome{}, fmt.Errorf("sandbox: %w", err)
	}
	o, err = step(r, ctx)
	if r.mode != child.Strict || !errors.Is(err, errLaunch) {
		return o, err
	}
	if err := c.repair(ctx); err != nil {
		return Outcome{}, fmt.Errorf("sandbox: %w; if this continues, restart Sheaf", err)
	}
	return step(r, ctx)
}

// repair sets up the chosen mode again. Uninstalling another copy of Sheaf, for example, removes the AppContainer.
func (c *chooser) repair(ctx context.Context) error {
	return c.withChoice(ctx, func() error {
		c.evidence = nil
		return c.gatherEvidence(ctx)
	})
}

// gatherEvidence examines the chosen mode, unless the evidence is complete or recent. The caller holds the lock.
func (c *chooser) gatherEvidence(ctx context.Context) error {
	if c.evidence != nil && (c.evidence.complete() || time.Since(c.examined) < retryProbe) {
		return nil
	}
	found, err := c.examine(ctx, c.chosen)
	if err != nil {
		return errors.Join(err, c.refusal)
	}
	c.evidence, c.examined = &found, time.Now()
	return nil
}

func (c *chooser) mode(ctx context.Context) (mode child.Mode, err error) {
	err = c.withChoice(ctx, func() error {
		mode = c.chosen
		return nil
	})
	return mode, err
}

func (c *chooser) protection(ctx context.Context) (p Protection, err error) {
	err = c.withChoice(ctx, func() error {
		if err := c.gatherEvidence(ctx); err != nil {
			return err
		}
		p = *c.evidence
		p.Missing = slices.Concat(p.Missing, RefusedProtections())
		if c.refusal != nil {
			reason, _, _ := strings.Cut(c.refusal.Error(), "\n") // without a stack trace
			p.Missing = append(p.Missing, fmt.Sprintf("Sheaf could not use %s (%s).", child.Strict, reason))
		}
		return nil
	})
	return p, err
}

// withChoice takes the lock, tries Strict if that is due, and calls use.
func (c *chooser) withChoice(ctx context.Context, use func() error) error {
	select {
	case c.turn <- struct{}{}:
		defer func() { <-c.turn }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	if !c.hasStrict || c.chosen == child.Strict || time.Now().Before(c.retryAt) {
		return use()
	}
	p, err := c.examine(ctx, child.Strict)
	// A partial gap is no reason to fall back, because Standard would not close it. Windows' firewall may be off, or the
	// test file on a disk without permissions.
	if err == nil && p.ineffective() {
		err = errors.New("it did not protect a test file")
	}
	switch {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case err != nil:
		c.refusal, c.retryAt = err, time.Now().Add(retryStrict)
	default:
		c.chosen, c.evidence, c.examined, c.refusal = child.Strict, &p, time.Now(), nil
	}
	return use()
}

package demo

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/internal/integrity/identity"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/protocol"
)

// jobStanding is how the demo's job stands, as its publisher sees it.
type jobStanding struct {
	protocol.JobView
	Accepted uint64 // tasks of level 0 that are decided
	Returned uint64 // results, all levels
	Wrong    uint64
}

// await follows the job until something holds, and shows it.
func (d *demo) await(ctx context.Context, holds func(jobStanding) bool) error {
	key, err := identity.Load(d.publisherKey(), identity.Account)
	if err != nil {
		return err
	}
	returned, lastResult := uint64(0), time.Now()
	for {
		var v protocol.JobView
		err := d.AnyAs(key, protocol.JobPath(d.result.Job), &v)
		if err == nil {
			d.screen.job(v)
			now := standing(v)
			if holds(now) {
				return nil
			}
			if now.Returned > returned {
				returned, lastResult = now.Returned, time.Now()
			}
		}
		if time.Since(lastResult) > 3*time.Minute {
			return errors.Join(err, fmt.Errorf("the job has stalled: %s", v.WaitsFor))
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(100 * time.Millisecond):
		}
	}
}

func standing(v protocol.JobView) jobStanding {
	s := jobStanding{JobView: v}
	if p := v.Progress; p != nil {
		s.Accepted, s.Returned, s.Wrong = p.Accepted+p.Failed, p.Returned, p.Wrong
	}
	if len(v.Levels) > 1 {
		s.Accepted = v.Levels[0].Tasks
	}
	return s
}

// demoScreen shows the demo: on a terminal events above and a moving picture
// below, elsewhere plain lines, with --json an object for each event.
type demoScreen struct {
	app   *terminal.Terminal
	meter *terminal.JobMeter
	began time.Time
	tenth uint64 // of the job, last printed there
}

func newDemoScreen(a *terminal.Terminal) *demoScreen {
	return &demoScreen{app: a, meter: terminal.NewJobMeter(a), began: time.Now()}
}

// event tells what has happened.
func (s *demoScreen) event(format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	if s.app.JSON {
		s.app.Print(map[string]any{"event": text, "seconds": time.Since(s.began).Round(10 * time.Millisecond).Seconds()})
		return
	}
	s.meter.Clear()
	s.app.Say("%5.1f s  %s.", time.Since(s.began).Seconds(), text)
	s.meter.Draw()
}

// job shows how the job stands. Elsewhere than on a terminal it is told about
// every tenth of the way.
func (s *demoScreen) job(v protocol.JobView) {
	if s.meter.Width > 0 {
		s.meter.Show(v)
		return
	}
	st := standing(v)
	tenth := 10 * st.Accepted / max(1, v.Levels[0].Tasks)
	if tenth == s.tenth || s.app.JSON {
		return
	}
	s.tenth = tenth
	s.app.Say("%5.1f s    %s", time.Since(s.began).Seconds(), strings.Join(terminal.MeterLines(v, 0), "; "))
}

// end leaves the last picture standing.
func (s *demoScreen) end() { s.meter.End() }

package sybil

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/dispatch"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/lab/virtual"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// step is how far virtual time moves at once, and how often an attacker calls.
const step task.Millis = 100

// fleet is a coordinator with machines, all behind one address, in virtual time.
type fleet struct {
	*node
	dispatcher *dispatch.Dispatcher
	machines   []*machine  // act in this order
	takes      task.Millis // a task, on one core
}

// outputs are kept on the disk of a virtual cluster.
type outputs struct{ virtual.Disk }

// Missing returns the outputs that are not on the disk.
func (o outputs) Missing(ctx context.Context, digests []task.Digest) (missing []task.Digest, err error) {
	for _, d := range digests {
		has, err := o.Has(ctx, d)
		if err != nil {
			return nil, err
		}
		if !has {
			missing = append(missing, d)
		}
	}
	return missing, nil
}

func newFleet() (*fleet, error) {
	n, err := newNode()
	if err != nil {
		return nil, err
	}
	disk := n.cluster.Disk
	f := &fleet{node: n, takes: 2000}
	f.dispatcher = dispatch.New(n, outputs{disk}, dispatch.NewTasks(disk), rand.New(rand.NewPCG(1, 2)), slog.New(slog.DiscardHandler))
	f.dispatcher.Reset()
	n.cluster.Sweeper.HeedCallers(f.dispatcher)
	return f, nil
}

// join enrols machines, each under a new account.
func (f *fleet) join(count int, cores uint16, does behaviour) (joined []*machine, err error) {
	for range count {
		m := &machine{fleet: f, key: f.cluster.Key(), does: does, facts: protocol.HostFacts{Cores: cores}}
		err = errors.Join(err, f.apply(&state.Enrol{Request: f.request(m.key), Account: f.cluster.Key(), Facts: m.facts}))
		joined = append(joined, m)
	}
	f.machines = append(f.machines, joined...)
	return joined, err
}

// submit submits a job, in a new project of a new account.
func (f *fleet) submit(project string, spec *task.JobSpec) (task.JobNumber, error) {
	owner := f.cluster.Key()
	err := errors.Join(f.found(owner, project), f.apply(&state.SubmitJob{Request: f.request(owner), Project: project, Spec: protocol.EncodeSpec(spec)}))
	return f.cluster.State.Jobs(), err
}

// pass lets a step of time pass: machines act, and the leader does what is due.
func (f *fleet) pass(ctx context.Context) error {
	for _, m := range f.machines {
		if err := m.does(ctx, m); err != nil {
			return err
		}
	}
	if f.now += step; f.now%1000 == 0 {
		if err := f.cluster.Sweeper.Tick(ctx); err != nil {
			return err
		}
	}
	_, err := f.cluster.Sweeper.Round(ctx)
	return errors.Join(err, ctx.Err())
}

// finish lets time pass until a job is done, and says how long that took. No task of it may fail.
func (f *fleet) finish(ctx context.Context, job task.JobNumber, limit time.Duration) (time.Duration, error) {
	s := f.cluster.State
	for began := f.now; ; {
		took := time.Duration(f.now-began) * time.Millisecond
		switch j, _ := s.Job(job); {
		case s.Stage(s.CurrentStage(job)).Failed > 0:
			return took, errors.New("a task failed")
		case j.State == state.JobDone:
			return took, s.Check()
		case took >= limit:
			return took, fmt.Errorf("the job was not done after %v", limit)
		}
		if err := f.pass(ctx); err != nil {
			return took, err
		}
	}
}

// siege is an honest job of 100 tasks, five volunteers with two cores each, and attackers who always ask first.
type siege struct {
	attackers int
	attack    behaviour
	proven    bool        // the volunteers have computed another job before
	rival     bool        // another project has work without end
	check     task.Check  // zero: as in jobOf
	takes     task.Millis // 0: as in newFleet
}

const (
	besieged     = "science"
	claimedCores = 4000
)

func (s siege) play(ctx context.Context, attacked bool) (time.Duration, error) {
	f, err := s.muster(ctx)
	if err != nil {
		return 0, err
	}
	if attacked {
		volunteers := f.machines
		attackers, err := f.join(s.attackers, claimedCores, s.attack)
		if err != nil {
			return 0, err
		}
		for _, m := range attackers {
			m.allow = []string{besieged}
		}
		f.machines = append(attackers, volunteers...)
	}
	spec := jobOf(100)
	if s.check != (task.Check{}) {
		spec.Check = s.check
	}
	job, err := f.submit(besieged, spec)
	if err != nil {
		return 0, err
	}
	return f.finish(ctx, job, time.Duration(200*f.takes)*time.Millisecond)
}

// muster makes what is there before the job.
func (s siege) muster(ctx context.Context) (*fleet, error) {
	f, err := newFleet()
	if err != nil {
		return nil, err
	}
	if s.takes != 0 {
		f.takes = s.takes
	}
	if _, err := f.join(5, 2, computes); err != nil {
		return nil, err
	}
	if s.proven {
		job, err := f.submit("earlier", jobOf(100))
		if err == nil {
			_, err = f.finish(ctx, job, time.Hour)
		}
		if err != nil {
			return nil, err
		}
	}
	if s.rival {
		_, err = f.submit("rival", jobOf(1_000_000))
	}
	return f, err
}

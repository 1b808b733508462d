package trust

import (
	"context"
	"encoding/binary"
	"fmt"

	"github.com/sheafgrid/sheaf/coordinator/dispatch"
	"github.com/sheafgrid/sheaf/coordinator/schedule"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/lab/virtual"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/validation"
)

// cluster is the real coordinator, with the job and what the harness sees of it.
type cluster struct {
	*virtual.Cluster
	world     *World
	overlay   *schedule.Overlay
	view      schedule.View
	draw      func(uint64) uint64
	job       task.JobNumber
	nextTick  moment
	publisher owner
	corrected uint64   // errata that the tally has
	referee   *referee // nil if the scenario has none

	// What one contact uses, kept for the next.
	contact state.Exchange
	reports [1]state.Report
	assign  [1]state.Assignment
	room    state.SheafRoom
	encoded []byte
}

// began is the cluster time at which a world begins.
const began task.Millis = 1_800_000_000_000

func newCluster(w *World) (*cluster, error) {
	node, err := virtual.New(func() task.Millis { return began + w.now })
	if err != nil {
		return nil, err
	}
	c := &cluster{Cluster: node, world: w, overlay: schedule.NewOverlay(), draw: w.random.below}
	c.view = dispatch.View{State: c.State}
	w.people = append(w.people, identity{group: honest}) // no host has number 0
	spec, p := c.spec(), w.scenario.Publisher
	c.publisher = owner{Publisher: p, key: c.Key(), computed: map[uint64]bool{}, ended: p.Sample == NoSample}
	commands := []state.Command{&state.InitCluster{ID: task.ClusterID{1}, Secret: binary.AppendUvarint(nil, w.scenario.Seed), Operator: c.publisher.key, Anyone: true, Version: state.Newest}}
	for _, command := range append(commands,
		&state.CreateProject{Request: c.request(), Name: "sim", AccountName: "sim"},
		&state.Publish{Request: c.request(), Project: "sim", App: "sim", Program: spec.Program, Meter: spec.Meter},
		&state.SubmitJob{Request: c.request(), Project: "sim", Spec: protocol.EncodeSpec(spec)},
	) {
		if _, err := c.Apply(command); err != nil {
			return nil, err
		}
	}
	c.job = c.State.Jobs()
	if c.world.scenario.Referee > 0 {
		return c, c.enrolReferee()
	}
	return c, nil
}

// stage returns the job's only stage.
func (c *cluster) stage() task.StageID { return c.State.CurrentStage(c.job) }

// origin returns which of the job's tasks a stage's task computes. The other stages are examinations for errata.
func (c *cluster) origin(stage task.StageID, k uint64) uint64 {
	if j, _ := c.State.Job(c.State.JobOf(stage)); j.Of != 0 {
		return j.Exams[k].Index
	}
	return k
}

// commonArch is the architecture of every machine whose engine works.
const commonArch = "amd64"

// The work that each result says it took: work counts are of no interest here.
const resultWork = 5_000_000

// defaultAttempts is max_attempts in a job file that names no check.
const defaultAttempts = 16

// check returns how the volunteers check each other.
func (s *Scenario) check() task.Check {
	switch {
	case s.Check.Kind == Replicated:
		return task.Check{Replicate: uint8(s.Check.Replicate), MaxAttempts: task.MaxAttempts}
	case s.Check.Kind == Bound:
		return task.Check{Replicate: 1, MaxAttempts: task.MaxAttempts, Bound: s.bound()}
	case validation.FloorShows(uint64(s.Tasks), publisher.DefaultBound):
		return task.Check{Replicate: 1, MaxAttempts: defaultAttempts, Bound: publisher.DefaultBound}
	}
	return task.Check{Replicate: 2, MaxAttempts: defaultAttempts}
}

func (c *cluster) spec() *task.JobSpec {
	s := c.world.scenario
	return &task.JobSpec{
		Name: "sim", Program: task.Sum([]byte("sim")), Meter: 1, Args: []string{"{from}"}, Check: s.check(), Seed: s.Seed,
		Split:  task.Split{Kind: task.SplitRange, Range: task.Range{From: 0, To: int64(s.Tasks), Step: 1}},
		Limits: task.Limits{Work: 2 * resultWork, Memory: task.WasmPage, Output: 1 << 10, Wall: c.world.deadline(), Deadline: c.world.deadline()},
	}
}

// done reports whether everything is released, sealed and sampled.
func (c *cluster) done() bool {
	_, _, sealable := c.State.NextSealable(0, 0)
	return !c.running() && !sealable && c.publisher.ended
}

// enrol makes a machine known with a key and an account of its own.
func (c *cluster) enrol(m *machine) error {
	key := c.Key()
	m.number = 1
	if _, err := c.Apply(&state.Enrol{
		Request: state.Request{Key: key, Session: 1, Opened: c.Now(), Number: m.number},
		Account: c.Key(), AccountName: "sim", HostName: "sim", Facts: c.facts(m),
	}); err != nil {
		return err
	}
	id, _, _ := c.State.HostByKey(key)
	m.host = id
	c.world.people = append(c.world.people, identity{group: m.group})
	return nil
}

// facts is what a machine says of itself.
func (c *cluster) facts(m *machine) protocol.HostFacts {
	f := protocol.HostFacts{Client: "sim", OS: "linux", Arch: commonArch, Cores: 1, Memory: 1 << 30}
	if m.group != honest && c.world.scenario.Groups[m.group].OtherEngine {
		f.Arch = fmt.Sprint("processor-", m.group)
	}
	return f
}

// exchange is one contact: what the host returns, and one task picked for it.
func (c *cluster) exchange(m *machine, back *answer, wants bool) (given bool, err error) {
	if err := c.attend(); err != nil {
		return false, err
	}
	h := c.State.Host(m.host)
	x := &c.contact
	x.Reports, x.Assign, x.Facts = x.Reports[:0], x.Assign[:0], nil
	if network := m.network + 1; h.Network != network {
		facts := h.Facts
		x.Facts, x.Network = &facts, network
	}
	if back != nil {
		c.reports[0] = c.report(back)
		x.Reports = c.reports[:]
	}
	host := schedule.Host{
		ID: m.host, Account: h.Account, Open: max(0, c.State.OpenCount(m.host)-len(x.Reports)), MayHold: protocol.MayHold(int(h.Facts.Cores)),
		Memory: h.Facts.Memory, AllowAll: true, Class: h.Facts.Class(),
	}
	var picks []schedule.Pick
	if wants {
		if picks, _ = schedule.For(c.view, c.overlay, host, 1, c.draw); len(picks) > 0 {
			c.assign[0] = state.Assignment{Stage: picks[0].Stage, Index: picks[0].Index}
			x.Assign = c.assign[:]
		}
	}
	if len(x.Reports)+len(x.Assign) == 0 {
		return false, nil // it leaves nothing in the log
	}
	m.number++
	x.Request = state.Request{Key: h.Key, Session: 1, Opened: c.Now(), Number: m.number}
	r, err := c.Apply(x)
	if err != nil {
		return false, err
	}
	c.overlay.Settle(picks, len(r.Answer.Attempts) == len(picks), host)
	if len(r.Answer.Attempts) == 0 {
		return false, nil
	}
	t, _ := c.State.Task(picks[0].Stage, picks[0].Index)
	m.given = assignment{id: r.Answer.Attempts[0], task: c.origin(picks[0].Stage, picks[0].Index), checks: t.Reported > 0}
	return true, nil
}

// report is what a host says of a result. Its digest tells the harness whether it
// is right.
func (c *cluster) report(a *answer) state.Report {
	if a.gaveUp {
		return state.Report{Attempt: a.id, Failure: protocol.FailureAbandoned}
	}
	return state.Report{Attempt: a.id, Work: resultWork, Nonce: c.world.random.next(), Output: outputOf(a.task, a.value)}
}

func outputOf(i, value uint64) (output task.Digest) {
	binary.BigEndian.PutUint64(output[:], i+1)
	binary.BigEndian.PutUint64(output[8:], value)
	return output
}

// valueOf is what outputOf put into a digest.
func valueOf(output *task.Digest) uint64 { return binary.BigEndian.Uint64(output[8:]) }

// lead does the leader's rounds until there is nothing to do, and seals what is
// released.
func (c *cluster) lead(ctx context.Context) error {
	if err := c.attend(); err != nil {
		return err
	}
	for busy := true; busy; {
		var err error
		if busy, err = c.Sweeper.Round(ctx); err != nil {
			return err
		}
		if !busy && !c.running() {
			busy, err = c.Sweeper.Examine(ctx)
			c.noteErrata()
		}
		if !busy && err == nil {
			busy, err = c.settleDisputes()
		}
		if !busy && err == nil {
			busy, err = c.publish(ctx)
		}
		if err != nil {
			return err
		}
	}
	if c.world.now >= c.nextTick {
		c.nextTick = c.world.now + tickEvery
		if err := c.Sweeper.Tick(ctx); err != nil {
			return err
		}
	}
	released := false
	for stage, chunk, ok := c.State.NextSealable(0, 0); ok; stage, chunk, ok = c.State.NextSealable(0, 0) {
		if err := c.seal(ctx, stage, chunk); err != nil {
			return err
		}
		released = released || stage == c.stage()
	}
	if released { // chunks that were released together keep the bound together
		c.world.tally.releasedSome(c.world.scenario.Epsilon)
	}
	return nil
}

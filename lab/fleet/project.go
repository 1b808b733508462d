package fleet

import (
	"fmt"
	"math"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/lab/virtual"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/charter"
)

// account is who asks for something.
type account struct {
	key    task.Key
	number uint64 // of its last request
}

// project is one that has, or will have, jobs.
type project struct {
	kind  int32
	class charter.Class
	name  string
	owner *account

	speed   int64            // at which machines compute for it now, in thousandths
	since   task.Millis      // as of when used is right
	used    int64            // what they computed, in thousandths of a millisecond
	waiting uint64           // tasks that nobody has had
	before  int64            // the same when the day began
	tasks   int64            // that were computed
	from    map[string]int64 // such of them that owners of many machines computed, by owner
	ranOut  bool             // it had no work for a time, after its first job
	asked   task.Millis      // when its first job came; -1: none yet
	first   task.Millis      // when the first result was returned; -1: none yet
}

// job is one that was submitted.
type job struct {
	project int32
	level   int         // of memory (meter.levels)
	asked   task.Millis // when it came
	most    task.Millis // that its first result was forecast to take; 0: nothing was
	due     task.Millis // when it is to be done; 0: it has no slack
	patient bool        // it has time yet, and nobody owes it anything
	given   set         // tasks that somebody has had
	done    set         // tasks that have a result
}

// set is a set of a job's tasks.
type set struct {
	bits []uint64 // none once all are in it
	size uint64
	all  uint64
}

// add puts a task in, and reports whether it was not there.
func (s *set) add(i uint64) bool {
	if s.full() {
		return false
	}
	for uint64(len(s.bits)) <= i/64 {
		s.bits = append(s.bits, 0)
	}
	bit := uint64(1) << (i % 64)
	if s.bits[i/64]&bit != 0 {
		return false
	}
	s.bits[i/64] |= bit
	if s.size++; s.full() {
		s.bits = nil
	}
	return true
}

func (s *set) full() bool { return s.size == s.all }

func (p *project) settle(now task.Millis) {
	p.used += p.speed * int64(now-p.since)
	p.since = now
}

// found makes the projects, each admitted to its class.
func (w *World) found() error {
	for kind := range w.scenario.Projects {
		k := &w.scenario.Projects[kind]
		var owner *account
		for i := range k.number() {
			p := project{kind: int32(kind), class: k.Class, name: k.nameOf(i), asked: -1, first: -1}
			if i%k.Parts == 0 {
				owner = &account{key: w.cluster.Key()}
			}
			p.owner = owner
			if err := w.establish(&p, k); err != nil {
				return err
			}
			w.projects = append(w.projects, p)
			w.queue.Push(w.arrival(k, task.Millis(k.From*float64(hour))), w.eventProject(len(w.projects)-1))
		}
	}
	return nil
}

// establish makes one project known.
func (w *World) establish(p *project, k *Projects) error {
	commands := []state.Command{
		&state.CreateProject{Request: p.owner.asks(), Name: p.name, AccountName: p.name},
		&state.Publish{Request: p.owner.asks(), Project: p.name, App: "sim", Program: program, Meter: 1},
	}
	if p.class != charter.Guest {
		commands = append(commands, &state.Vouch{Request: w.operator.asks(), Account: p.owner.key})
	}
	if p.class != charter.Guest && p.class != charter.Open {
		commands = append(commands, &state.Admit{Request: w.operator.asks(), Project: p.name, Class: k.Class})
	}
	for _, c := range commands {
		if _, err := w.cluster.Apply(c); err != nil {
			return err
		}
	}
	return nil
}

// asks is the next request of an account.
func (a *account) asks() state.Request {
	a.number++
	return state.Request{Key: a.key, Session: 1, Opened: began, Number: a.number}
}

// program is what all jobs run.
var program = task.Sum([]byte("sim"))

// arrival is when the next job comes, after a time.
func (w *World) arrival(k *Projects, after task.Millis) task.Millis {
	if k.Every == 0 {
		return after
	}
	at, mean := float64(after), k.Every*float64(hour)/(1+k.Rhythm)
	for {
		at += mean * w.arrivals.ExpFloat64()
		now := 1 + k.Rhythm*math.Cos(2*math.Pi*(at/float64(hour)-15)/24)
		if w.arrivals.Float64()*(1+k.Rhythm) < now {
			return task.Millis(at) + 1
		}
	}
}

// submit has a project submit a job.
func (w *World) submit(n int) error {
	p := &w.projects[n]
	k := &w.scenario.Projects[p.kind]
	for range k.Jobs {
		if err := w.submitOne(int32(n), p, k); err != nil {
			return err
		}
	}
	if p.asked < 0 {
		p.asked = w.now
	}
	if k.Every > 0 {
		w.queue.Push(w.arrival(k, w.now), w.eventProject(n))
	}
	w.wake()
	return nil
}

func (w *World) submitOne(n int32, p *project, k *Projects) error {
	count := w.scenario.tasks(k)
	f := w.cluster.State.Shares.Forecast(p.class, w.cluster.Now())
	r, err := w.cluster.Apply(&state.SubmitJob{Request: p.owner.asks(), Project: p.name, Spec: protocol.EncodeSpec(k.spec(count)), Half: f.Half, Most: f.Most})
	if err != nil {
		return err
	}
	number := w.cluster.State.Jobs()
	if j, _ := w.cluster.State.Job(number); j.ID != r.Answer.Job {
		return fmt.Errorf("job %s is not the last one", r.Answer.Job)
	}
	for len(w.jobs) <= int(number) {
		w.jobs = append(w.jobs, job{})
	}
	level := w.meter.level(k.Memory)
	w.jobs[number] = job{project: n, level: level, asked: w.now, most: task.Millis(f.Most), given: set{all: uint64(count)}, done: set{all: uint64(count)}}
	p.waiting += uint64(count)
	if k.Slack > 0 {
		w.mayWait(number, task.Millis(k.Slack*float64(hour)))
		return nil
	}
	w.meter.wait(p.class, level, w.lasting(k), int64(count))
	return nil
}

// spec is a job of so many tasks.
func (k *Projects) spec(count int) *task.JobSpec {
	check := task.Check{Replicate: uint8(k.Check.Replicate), MaxAttempts: task.MaxAttempts}
	if k.Check.Bound {
		check.Bound = task.BoundScale / 1000
	}
	wall := max(k.wall(), task.MinDeadline)
	return &task.JobSpec{
		Name: "sim", Program: program, Meter: 1, Slack: task.Millis(k.Slack * float64(hour)), Args: []string{"{from}"}, Check: check,
		Split: task.Split{Kind: task.SplitRange, Range: task.Range{From: 0, To: int64(count), Step: 1}},
		Limits: task.Limits{
			Work: task.MaxWork, Memory: uint64(k.Memory) << 20, Output: 1 << 10, Wall: wall, Deadline: min(4*wall+2*day, task.MaxDeadline),
		},
	}
}

// length is how long a task takes a core of speed 1. It is the same whoever computes it.
func (w *World) length(a *assignment) task.Millis {
	k := &w.scenario.Projects[w.projects[w.jobs[a.job].project].kind]
	one := virtual.Mix(virtual.Mix(uint64(a.job)^w.scenario.Seed<<32) + a.index)
	two := virtual.Mix(one + 1)
	normal := math.Sqrt(-2*math.Log(1-virtual.Unit(one))) * math.Cos(2*math.Pi*virtual.Unit(two))
	takes := task.Millis(k.Minutes * float64(minute) * math.Exp(k.Spread*normal-k.Spread*k.Spread/2))
	return min(max(1, takes), k.wall())
}

// lasting reports whether tasks may run for longer than those that use what a class leaves.
func (w *World) lasting(k *Projects) bool {
	return k.wall() > task.Millis(w.scenario.Policy.Lent)*minute
}

// given notes that a task was given to somebody.
func (w *World) given(a *assignment) {
	j := &w.jobs[a.job]
	if !j.given.add(a.index) {
		return
	}
	p := &w.projects[j.project]
	k := &w.scenario.Projects[p.kind]
	if !j.patient {
		w.meter.wait(p.class, j.level, w.lasting(k), -1)
	}
	p.waiting--
	p.ranOut = p.ranOut || p.waiting == 0
	if j.given.size == 1 {
		w.starts[p.kind] = max(w.starts[p.kind], w.now-j.asked)
	}
}

// learning is how long forecasts are not judged: they go by the waits before.
const learning = day

// score holds a job's wait, which may not be over, against what was forecast.
func (w *World) score(j *job) {
	if j.most == 0 || j.asked < learning {
		return
	}
	held := w.now-j.asked <= j.most
	if j.done.size == 0 && held {
		return // it may be so yet
	}
	w.forecasts++
	if held {
		w.held++
	}
}

// returned notes that a machine has computed a task.
func (w *World) returned(m *machine, a *assignment) {
	w.result.Computed++
	w.computed += w.length(a)
	j := &w.jobs[a.job]
	if !j.done.add(a.index) {
		return
	}
	w.result.Tasks++
	if j.done.size == 1 {
		w.score(j)
	}
	p := &w.projects[j.project]
	p.tasks++
	p.helped(w.scenario.Hosts[m.kind].Owner)
	if p.first < 0 {
		p.first = w.now
	}
	if j.done.full() {
		w.green.ended(j, w.now)
	}
}

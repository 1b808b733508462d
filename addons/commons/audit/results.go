package audit

import (
	"fmt"
	"slices"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/sheaves"
)

// The faults of releases.
const (
	FaultTwice     = "released twice"
	FaultRelease   = "impossible release"
	FaultLevelRoot = "wrong level root"
	FaultOrder     = "released too early"
)

// chunkTasks is how many tasks are released together; the last ones of a level are fewer.
const chunkTasks = 4096

// releases is what is known to be final.
type releases struct {
	levels   map[levelName]*level
	verdicts []pendingVerdict
	last     *protocol.AnnouncedRelease
}

func newReleases() releases { return releases{levels: map[levelName]*level{}} }

type levelName struct {
	job   task.JobID
	level uint8
}

func (l levelName) String() string { return fmt.Sprintf("level %d of job %s", l.level, l.job) }

// level is what is final of one.
type level struct {
	chunks map[uint64]chunk // by number; nil once all of it is final
	tasks  uint64           // that are final, once all are
	errata map[uint64]corrected
}

// chunk is what was last said of one.
type chunk struct {
	entry          uint64
	tasks, late    uint64
	failed, errors uint32
	root           task.Digest
}

// level finds what is known of one.
func (r *releases) level(name levelName) *level {
	l := r.levels[name]
	if l == nil {
		l = &level{chunks: map[uint64]chunk{}}
		r.levels[name] = l
	}
	return l
}

// isFinal reports whether a task is final, or may be: the log does not say which tasks are late.
func (r *releases) isFinal(name levelName, i uint64) bool {
	l := r.levels[name]
	if l == nil {
		return false
	}
	c := l.chunks[i/chunkTasks]
	return l.chunks == nil && i < l.tasks || i%chunkTasks < c.tasks+c.late
}

// release: nothing is final twice, and roots follow from their parts.
func (a *Audit) release(r *protocol.AnnouncedRelease) {
	name, number := levelName{r.Job, r.Level}, r.First/chunkTasks
	a.releases.last = r
	a.releases.verdicts = slices.DeleteFunc(a.releases.verdicts, func(v pendingVerdict) bool {
		return v.level == name && v.task/chunkTasks == number
	})
	a.agreedOn(r.Job, r.Of)
	if r.First%chunkTasks != 0 || r.Tasks == 0 || r.Tasks > chunkTasks || r.Late > chunkTasks-r.Tasks {
		a.report(FaultRelease, "%d tasks starting at %d, plus %d late tasks, are not a valid chunk of %s", r.Tasks, r.First, r.Late, name)
		return
	}
	if uint64(r.Failed)+uint64(r.Errors) > r.Tasks {
		a.report(FaultRelease, "there are only %d tasks in this part of %s, but %d failed and %d exited with an error", r.Tasks, name, r.Failed, r.Errors)
	}
	if r.Late == 0 == r.Root.IsZero() || r.Late == 0 != r.Others.IsZero() {
		a.report(FaultRelease, "the results of %s starting at task %d lack the expected kind of digest", name, r.First)
	}
	if below := (levelName{r.Job, r.Level - 1}); r.Level > 0 && a.whole && (a.releases.levels[below] == nil || a.releases.levels[below].chunks != nil) {
		a.report(FaultOrder, "a result of %s was computed from %s, which is not final", name, below)
	}
	l := a.releases.level(name)
	if l.chunks == nil {
		a.report(FaultTwice, "all of %s was already final", name)
		return
	}
	before, again := l.chunks[number]
	switch {
	case again && (before.late == 0 || r.Late > 0):
		a.report(FaultTwice, "the tasks of %s starting at %d were already declared final in entry %d", name, r.First, before.entry)
		return
	case again && (r.Tasks != before.tasks+before.late || r.Failed < before.failed || r.Errors < before.errors):
		a.report(FaultRelease, "the chunk of %s starting at task %d does not match the task counts in entry %d", name, r.First, before.entry)
	}
	l.chunks[number] = chunk{a.entry, r.Tasks, r.Late, r.Failed, r.Errors, r.Root}
	if !r.LevelRoot.IsZero() {
		a.levelRoot(name, l, r.LevelRoot)
	}
	a.right(&a.tally.Releases)
}

// levelRoot: the root of a level is that of its chunks, and all are there.
func (a *Audit) levelRoot(name levelName, l *level, root task.Digest) {
	var tree task.Tree
	n := uint64(len(l.chunks))
	for i := range n {
		c, ok := l.chunks[i]
		if !ok && !a.whole {
			break // it was released before the audit began
		}
		if !ok || c.late > 0 || c.tasks < chunkTasks && i+1 < n {
			a.report(FaultLevelRoot, "%s is declared complete, but its tasks starting at %d are not all final", name, i*chunkTasks)
			return
		}
		tree.AddSubtree(c.root, c.tasks)
		l.tasks = i*chunkTasks + c.tasks
		if i+1 == n && tree.Root() != root {
			a.report(FaultLevelRoot, "the chunks of %s have root hash %s, but the entry says %s", name, tree.Root(), root)
		}
	}
	if l.tasks <= (n-1)*chunkTasks {
		l.tasks = task.MaxTasks // how many there are is not known
	}
	l.chunks = nil
}

// The faults of what is said of results later.
const (
	FaultVerdict = "verdict on nothing"
	FaultErratum = "erratum of nothing"
	FaultWas     = "wrong erratum"
)

// pendingVerdict waits for the release that it was told with.
type pendingVerdict struct {
	entry, task uint64
	level       levelName
}

// verdict: a host is found out by a task that becomes final at the same time.
func (a *Audit) verdict(v *protocol.AnnouncedVerdict) {
	a.ran(v.Job, v.Program)
	a.releases.verdicts = append(a.releases.verdicts, pendingVerdict{a.entry, v.Task, levelName{v.Job, v.Level}})
}

// settle reports the verdicts that no release came with. What is written together has one time.
func (a *Audit) settle() {
	for _, v := range a.releases.verdicts {
		a.reportAt(v.entry, FaultVerdict, "task %d of %s did not become final with this verdict", v.task, v.level)
	}
	a.releases.verdicts = a.releases.verdicts[:0]
}

// corrected is what was last said of a result that was wrong.
type corrected struct {
	entry    uint64
	was, now protocol.Outcome
}

// erratum: it corrects what is final, by what is final, and each says the same of what was wrong.
func (a *Audit) erratum(e *protocol.AnnouncedErratum) {
	name := levelName{e.Job, e.Level}
	if a.whole && !a.releases.isFinal(name, e.Task) {
		a.report(FaultErratum, "task %d of %s was never final", e.Task, name)
		return
	}
	if e.By != nil && a.whole && !a.releases.isFinal(levelName{e.By.Job, 0}, e.By.Task) {
		a.report(FaultErratum, "the corrected result is attributed to task %d of job %s, which was never final", e.By.Task, e.By.Job)
	}
	if e.Now == nil {
		return
	}
	if e.Was == *e.Now {
		a.report(FaultWas, "task %d of %s needed no correction: the result is unchanged", e.Task, name)
	}
	if evidence := task.Sum(append(task.Leaf(e.Task, e.Was.Exit, e.Was.Output), task.Leaf(e.Task, e.Now.Exit, e.Now.Output)...)); evidence != e.Evidence {
		a.report(FaultWas, "the evidence for task %d of %s refers to a different pair of results", e.Task, name)
	}
	l := a.releases.level(name)
	if before, ok := l.errata[e.Task]; ok && (before.was != e.Was || before.now == *e.Now) {
		a.report(FaultWas, "the correction of task %d of %s contradicts or repeats entry %d", e.Task, name, before.entry)
	}
	if l.errata == nil {
		l.errata = map[uint64]corrected{}
	}
	l.errata[e.Task] = corrected{a.entry, e.Was, *e.Now}
}

// FaultSheaf: the evidence for a result does not show what the log says of it.
const FaultSheaf = "other evidence"

// Evidence is what a log says of results, to be compared with their sheaves.
type Evidence struct {
	found func(Contradiction)
	said  map[chunkName][]numbered
	order []chunkName

	checks    map[task.JobID]task.JobID // by examinations: their jobs
	forgotten map[task.JobID]bool
}

type chunkName struct {
	levelName
	number uint64
}

// numbered is an entry with its number.
type numbered struct {
	entry uint64
	what  protocol.Announcement
}

// Gather has the audit keep what sheaves can show, from the next entry on.
func (a *Audit) Gather() *Evidence {
	a.evidence = &Evidence{found: a.found, said: map[chunkName][]numbered{}, checks: map[task.JobID]task.JobID{}, forgotten: map[task.JobID]bool{}}
	return a.evidence
}

// note keeps an entry that speaks of a result.
func (e *Evidence) note(entry uint64, what protocol.Announcement) {
	var name chunkName
	switch w := what.(type) {
	case *protocol.AnnouncedRelease:
		name = chunkName{levelName{w.Job, w.Level}, w.First / chunkTasks}
		if !w.Of.IsZero() {
			e.checks[w.Job] = w.Of
		}
	case *protocol.AnnouncedSiteResults:
		name = chunkName{levelName{w.Job, w.Level}, w.First / chunkTasks}
	case *protocol.AnnouncedForget:
		e.forgotten[w.Job] = true
		return
	case *protocol.AnnouncedVerdict:
		name = chunkName{levelName{w.Job, w.Level}, w.Task / chunkTasks}
	case *protocol.AnnouncedErratum:
		name = chunkName{levelName{w.Job, w.Level}, w.Task / chunkTasks}
	default:
		return
	}
	if e.said[name] == nil {
		e.order = append(e.order, name)
	}
	e.said[name] = append(e.said[name], numbered{entry, what})
}

// Chunks calls fn for each chunk of tasks that the log mentions, in its order.
func (e *Evidence) Chunks(fn func(job task.JobID, level uint8, first uint64) error) error {
	for _, name := range e.order {
		if err := fn(name.job, name.level, name.number*chunkTasks); err != nil {
			return err
		}
	}
	return nil
}

// Hold compares the sheaf of a whole chunk with the log, and returns the entry that released it. privacy is nil for a
// public job.
func (e *Evidence) Hold(s *sheaves.Sheaf, privacy *task.Privacy) (released uint64) {
	withinSites := uint64(0)
	for _, n := range e.said[chunkName{levelName{s.Job, s.Level}, s.First / chunkTasks}] {
		switch w := n.what.(type) {
		case *protocol.AnnouncedRelease:
			released = n.entry
			if root := privacy.Conceal(s.Root()); w.Late == 0 && (w.Root != root || w.Tasks != uint64(len(s.Tasks))) {
				e.report(n.entry, "the sheaf for these tasks has %d results with root %s, but the entry says %d results with root %s", len(s.Tasks), root, w.Tasks, w.Root)
			}
		case *protocol.AnnouncedSiteResults:
			withinSites += w.Results
			e.holdSiteResults(n.entry, s, withinSites)
		case *protocol.AnnouncedVerdict:
			if !shows(s, w, privacy) {
				e.report(n.entry, "the host returned no result for task %d that matches the evidence", w.Task)
			}
		case *protocol.AnnouncedErratum:
			if t := s.Task(w.Task); t == nil || t.Fail != 0 || t.Result.Exit != w.Was.Exit || privacy.Conceal(t.Result.Output) != w.Was.Output {
				e.report(n.entry, "the recorded result of task %d differs from the result that was declared wrong", w.Task)
			}
		}
	}
	return released
}

// shows reports whether a host returned what a verdict says that it did.
func shows(s *sheaves.Sheaf, v *protocol.AnnouncedVerdict, privacy *task.Privacy) bool {
	t := s.Task(v.Task)
	return t != nil && slices.ContainsFunc(t.Attempts, func(a sheaves.Attempt) bool {
		returned := task.Leaf(v.Task, a.Result.Exit, a.Result.Output)
		return s.Hosts[a.Host] == v.Host && a.End.HasResult() && !a.End.Right() &&
			privacy.Conceal(task.Sum(append(returned, s.Leaf(int(v.Task-s.First))...))) == v.Evidence
	})
}

func (e *Evidence) report(entry uint64, format string, args ...any) {
	e.found(contradiction(entry, FaultSheaf, format, args...))
}

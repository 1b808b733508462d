package audit

import (
	"slices"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/charter"
)

// The faults of policies, and of who is in which class.
const (
	FaultPolicy  = "impossible policy"
	FaultVersion = "policies out of order"
	FaultNotice  = "prices changed without notice"
	FaultClass   = "impossible class"
	FaultVouch   = "impossible vouch"

	FaultAdmitted = "class nobody admitted"
)

// rules are the policies that were announced, and whom they are for.
type rules struct {
	first   bool      // the audit is whole, and the log began with one, as that of a new cluster does
	held    []decided // that came to hold, the latest last
	coming  *decided
	version uint32                   // that was announced last
	classes map[string]charter.Class // of projects, as it was announced last
	vouched map[vouch]uint64         // the entry that says so
	vouches map[task.Key][]task.Millis
	free    task.Key // who may vouch for any number: the operator
}

// decided is a policy, and since when it holds.
type decided struct {
	from   task.Millis
	policy charter.Policy
}

type vouch struct{ account, by task.Key }

func newRules() rules {
	return rules{classes: map[string]charter.Class{}, vouched: map[vouch]uint64{}, vouches: map[task.Key][]task.Millis{}}
}

// advance lets what was announced hold when its time has come.
func (r *rules) advance(now task.Millis) {
	if r.coming != nil && r.coming.from <= now {
		r.held, r.coming = append(r.held, *r.coming), nil
	}
}

// now is the policy that holds, or nil.
func (r *rules) now() *charter.Policy {
	if len(r.held) == 0 {
		return nil
	}
	return &r.held[len(r.held)-1].policy
}

// policy: a policy promises no more than there is, and other prices or a shorter keep hold after the notice that the one before it
// promised.
func (a *Audit) policy(p *protocol.AnnouncedPolicy) {
	r := &a.rules
	r.first = r.first || a.entry == 0
	if err := p.Policy.Check(); err != nil {
		a.report(FaultPolicy, "%v", err)
	}
	before := r.now()
	if (before != nil || r.coming != nil) && p.Policy.Version != r.version+1 || a.whole && before == nil && p.Policy.Version != 0 {
		a.report(FaultVersion, "version %d follows version %d", p.Policy.Version, r.version)
	}
	notice := task.Millis(0)
	if before != nil {
		notice = task.Millis(before.Days(&p.Policy)) * charter.Day
	}
	if p.From < a.now+notice {
		a.report(FaultNotice, "version %d was to take effect on %s, but the previous version promised %d days' notice, so the earliest date is %s", p.Policy.Version, when(p.From), notice/charter.Day, when(a.now+notice))
	}
	r.version, r.coming = p.Policy.Version, &decided{p.From, p.Policy}
	r.advance(a.now)
}

// class: newcomers are such for the time that the policy says, others for good.
func (a *Audit) class(c *protocol.AnnouncedClass) {
	until := task.Millis(0)
	if p := a.rules.now(); c.Class == charter.Newcomer && p != nil {
		until = a.now + task.Millis(p.Newcomers)*charter.Day
	} else if c.Class == charter.Newcomer {
		until = c.Until
	}
	if c.Class >= charter.Guest || c.Until != until {
		a.report(FaultClass, "project %q is admitted as %v (expires: %s), which contradicts the policy (expires: %s)", c.Project, c.Class, whenOr(c.Until, "never"), whenOr(until, "never"))
	}
	a.rules.classes[c.Project] = c.Class
}

// admitted: a project computes in the class that it was admitted to. Without a word it is an open one, or a guest's as
// long as nobody has vouched for its account.
func (a *Audit) admitted(project string, class charter.Class) {
	said, known := a.rules.classes[project]
	if (known || a.whole) && class != said && (class != charter.Guest || said != charter.Open) {
		a.report(FaultAdmitted, "project %q runs in class %v, but was admitted as %v", project, class, said)
	}
}

// quarter is in which time an account may vouch for a few others.
const quarter = 91 * charter.Day

// vouch: nobody vouches for himself, or twice, and only one account, the operator's, for more than the policy allows.
func (a *Audit) vouch(v *protocol.AnnouncedVouch) {
	r, this := &a.rules, vouch{v.Account, v.By}
	if v.Account == v.By {
		a.report(FaultVouch, "account %s vouches for itself", v.By)
	}
	if entry, ok := r.vouched[this]; ok {
		a.report(FaultVouch, "account %s already vouched for %s in entry %d", v.By, v.Account, entry)
	}
	r.vouched[this] = a.entry
	lately := slices.DeleteFunc(r.vouches[v.By], func(t task.Millis) bool { return t <= a.now-quarter })
	r.vouches[v.By] = append(lately, a.now)
	p := r.now()
	if p == nil || len(lately) < int(p.Vouches) || v.By == r.free {
		return
	}
	if !r.free.IsZero() {
		a.report(FaultVouch, "account %s vouched for %d others in %d days, but the policy allows only %d", v.By, len(lately)+1, quarter/charter.Day, p.Vouches)
	}
	r.free = v.By
}

// FaultProgram: something ran on volunteers' machines of which the log had not told before.
const FaultProgram = "program nobody announced"

// version is a program of a project.
type version struct {
	project string
	program task.Digest
}

// version: a job of the project may have it from now on.
func (a *Audit) version(v *protocol.AnnouncedVersion) {
	a.versions[version{v.Project, v.Program}] = true
}

// announced: all programs of a job are versions of its project's apps.
func (a *Audit) announced(g *protocol.AnnouncedAgreement) {
	for _, program := range g.Programs {
		if a.rules.first && !a.versions[version{g.Project, program}] {
			a.report(FaultProgram, "job %s runs program %s, which is not a published app version in project %q", g.Job, program, g.Project)
		}
	}
}

// ran: a job ran no program but those that its agreement names.
func (a *Audit) ran(job task.JobID, program task.Digest) {
	if g := a.jobs.agreed[job]; g.AnnouncedAgreement != nil && !slices.Contains(g.Programs, program) {
		a.report(FaultProgram, "job %s ran program %s, which is not listed in its agreement", job, program)
	}
}

// The faults of keys by which lots are drawn, and of a cluster's restore.
const (
	FaultKey        = "wrong lottery key"
	FaultEarlyKey   = "lottery key told early"
	FaultEpochOrder = "lottery keys out of order"
	FaultCluster    = "another cluster"
)

// epochs are the keys for lots that were chosen.
type epochs struct {
	hashes map[uint64]task.Digest
	keys   map[uint64]task.Digest // of those that were told
	last   uint64                 // whose hash was told
}

func newEpochs() epochs {
	return epochs{hashes: map[uint64]task.Digest{}, keys: map[uint64]task.Digest{}}
}

// epoch: keys are chosen one after the other. Lots are drawn with one as soon as the next one's hash is public, and
// until the hash after that is; then it can be told.
func (a *Audit) epoch(e *protocol.AnnouncedEpoch) {
	x := &a.epochs
	hash, known := x.hashes[e.Epoch]
	if e.Key.IsZero() {
		if known || x.last > 0 && e.Epoch != x.last+1 {
			a.report(FaultEpochOrder, "a key was chosen for epoch %d, but the previous key was for epoch %d", e.Epoch, x.last)
		}
		if !known {
			x.hashes[e.Epoch], x.last = e.Hash, e.Epoch
		}
		return
	}
	if task.Sum(e.Key[:]) != e.Hash || known && hash != e.Hash {
		a.report(FaultKey, "the key of epoch %d does not match the hash that was published in advance", e.Epoch)
	}
	if !known && a.whole {
		a.report(FaultKey, "the key hash for epoch %d was not published in advance", e.Epoch)
	}
	if known && x.last < e.Epoch+2 {
		a.report(FaultEarlyKey, "the key of epoch %d was revealed while it was still in use", e.Epoch)
	}
	if _, told := x.keys[e.Epoch]; told {
		a.report(FaultEpochOrder, "the key of epoch %d was already revealed", e.Epoch)
	}
	x.keys[e.Epoch] = e.Key
	if known {
		a.right(&a.tally.Keys)
	} else {
		a.right(&a.tally.Unsure)
	}
}

// Keys are the keys of epochs that were told, by epoch.
func (a *Audit) Keys() map[uint64]task.Digest { return a.epochs.keys }

// restored is the cluster that went on from a backup the last time.
type restored struct {
	entry uint64
	id    task.ClusterID
}

func (a *Audit) restore(r *protocol.AnnouncedRestore) { a.cluster = restored{a.entry, r.Cluster} }

// goesOn: the cluster that was restored last is the one whose log it is.
func (a *Audit) goesOn(cluster string) {
	if r := a.cluster; !r.id.IsZero() && r.id.String() != cluster {
		a.reportAt(r.entry, FaultCluster, "cluster %s was restored from a backup, but the log is signed by %s", r.id, cluster)
	}
}

package state

import (
	"crypto/hmac"
	"crypto/sha256"
	"iter"
	"slices"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/charter"
)

// Access says who may read a job whose specification is private. An examination goes by the job that it examines.
type Access struct {
	Readers    []task.Key  `msgpack:"r,omitempty" since:"4"` // replaced, but never modified
	Opens      task.Millis `msgpack:"o,omitempty" since:"4"` // from when on everyone may; 0 means never
	Commitment uint64      `msgpack:"c,omitempty" since:"4"` // see protocol.PrivateView
}

// hides reports whether something private is still unpublished.
func (a *Access) hides(now task.Millis) bool { return a.Opens == 0 || now < a.Opens }

// newAccess returns the access to a private job or chain that is being submitted. Until cluster version 5, the policy set a
// date without the owner's consent.
func (c *Cluster) newAccess(p *task.Privacy) Access {
	after := p.PublicAfter
	if c.Version < 5 {
		after = c.privacyLimit()
	}
	if after == 0 {
		return Access{}
	}
	return Access{Opens: c.Now + after}
}

func (c *Cluster) privacyLimit() task.Millis { return task.Millis(c.Policy.Private) * charter.Day }

// refusePrivacy rejects a job or chain whose owner has not agreed to the policy's limit.
func (c *Cluster) refusePrivacy(p *task.Privacy) *Refusal {
	if c.Version >= 5 && p.Outlasts(c.privacyLimit()) {
		return because(privateTooLong, c.Policy.Private)
	}
	return nil
}

// Hidden reports whether a job is private, and has not been published.
func (s *jobTable) Hidden(n task.JobNumber) bool {
	return s.specs[n].Private != nil && s.owner(n).Access.hides(s.cluster.Now)
}

// PrivateJobs iterates over the jobs in memory that were submitted as private ones, including their examinations.
func (s *jobTable) PrivateJobs() iter.Seq[task.JobNumber] {
	return func(yield func(task.JobNumber) bool) {
		for n := range s.private.From(0) {
			if s.jobs.Has(n) && !yield(n) {
				return
			}
		}
	}
}

// MayRead reports whether a key may see a job's name, specification, inputs and results. The cluster's referees may, since
// they compute its tasks, and so may its moderators and admins.
func (s *State) MayRead(n task.JobNumber, reader task.Key) bool {
	j := s.Work.owner(n)
	isPublic := !s.Work.Hidden(n) && !s.cluster.Restricts(reader)
	return isPublic || s.isReader(reader, j.Account, &j.Access)
}

func (s *State) isReader(key task.Key, owner task.AccountID, access *Access) bool {
	return !key.IsZero() && (s.Registry.MayReferee(key, owner) || s.cluster.sharesWith(access.Readers, key) || s.cluster.Role(key) >= protocol.RoleModerator)
}

// refuseAudience rejects a job that would be more or less public than the sweep that it continues, or than the policy allows.
// Once a sweep is published, the salt tells a retry of one of its jobs from a new job that was meant to be private.
func (s *State) refuseAudience(spec *task.JobSpec) *Refusal {
	first, ok := s.JobByID(spec.Continues)
	hasSameSalt := func(n task.JobNumber) bool {
		return !s.Forgotten(n) && s.Work.specs[n].Private != nil && s.Work.specs[n].Private.Salt == spec.Private.Salt
	}
	switch {
	case !ok || s.Work.specs[first].Private == nil:
	case s.Work.Hidden(first):
		if spec.Private == nil {
			return because(continuesPrivate, spec.Continues)
		}
	case spec.Private != nil && !s.Forgotten(first) && !slices.ContainsFunc(s.Archive.Sweep(spec.Continues), hasSameSalt):
		return because(continuesPublished, spec.Continues)
	}
	if s.Work.inheritedAccess(spec) != nil {
		return nil
	}
	return s.cluster.refusePrivacy(spec.Private)
}

// inheritedAccess returns the access to the private sweep that a job continues, or nil. A forgotten job's readers may be out
// of date, so it passes on none.
func (s *Work) inheritedAccess(spec *task.JobSpec) *Access {
	if first, ok := s.numbers[spec.Continues]; ok && !s.isForgotten(first) && s.specs[first].Private != nil {
		return &s.jobs.At(first).Access
	}
	return nil
}

// notePrivacy sets the access to a new job.
func (s *Work) notePrivacy(j *Job, spec *task.JobSpec) {
	if spec.Private == nil {
		return
	}
	s.cluster.HasPrivate = true
	if sweep := s.inheritedAccess(spec); sweep != nil {
		j.Access.Readers, j.Access.Opens = sweep.Readers, sweep.Opens
	} else if j.Of == 0 {
		j.Access = s.cluster.newAccess(spec.Private)
	}
}

// makePublic notes that some programs are public blobs now.
func (s *Registry) makePublic(versions ...task.VersionID) {
	for _, id := range versions {
		if id == 0 || !s.versions.At(id).Private {
			continue
		}
		v := s.versions.Edit(id)
		v.Private = false
		if v.Concealed {
			s.announce(v, v.Program, v.Size)
		}
	}
}

// announce adds a version to the public log.
func (s *Registry) announce(v *Version, program task.Digest, size uint64) {
	app := s.apps.At(v.App)
	s.log.add(&protocol.AnnouncedVersion{
		Project: s.projects.At(app.Project).Name, App: app.Name, Program: program, Size: size, Meter: v.Meter, Native: task.PlatformOf(v.Meter).String(),
	})
}

// Alias stands for the digest of a private program. It confirms no guess without the publisher's signature, which only
// the volunteers that run the program get.
func (v *Version) Alias() task.Digest {
	return task.Sum(slices.Concat([]byte("sheaf program 1\n"), v.Program[:], v.Signature))
}

// announcedFor returns the digest that stands for the program in a job's entries of the public log.
func (v *Version) announcedFor(spec *task.JobSpec) task.Digest {
	if v.Concealed && spec.Private != nil {
		return v.Alias()
	}
	return v.Program
}

// concealRelease replaces the digests in a private job's announcement. The root of a level is still that of its chunks, so
// an audit needs no special rule.
func (s *Work) concealRelease(stage task.StageID, a *protocol.AnnouncedRelease, privacy *task.Privacy) {
	a.Root, a.Others = privacy.Conceal(a.Root), privacy.Conceal(a.Others)
	if a.LevelRoot.IsZero() {
		return
	}
	if a.Level == 0 && a.Of.IsZero() {
		s.editJobOf(stage).Access.Commitment, _ = s.log.Tree()
		s.log.add(&protocol.AnnouncedCommitment{Job: a.Job, Commitment: privacy.Conceal(a.LevelRoot)})
	}
	var tree task.Tree
	for c, chunk := range s.tasks[stage].chunks.From(0) {
		tree.AddSubtree(privacy.Conceal(chunk.Root), s.sizeOf(stage, c))
	}
	a.LevelRoot = tree.Root()
}

// ShareJob changes who may read a private chain, or a private job and the rest of its sweep.
type ShareJob struct {
	Request `msgpack:"q"`
	Share   protocol.Share `msgpack:"s"`
}

func (c *ShareJob) apply(s *State) Answer {
	c = c.forOwner(s)
	id := c.Share.Job
	if chain, ok := s.Chains.ByID(id); ok && s.Chains.At(chain).Access != nil {
		return c.shareChain(s, chain)
	}
	n, ok := s.JobByID(id)
	if !ok && !s.Chains.exists(id) {
		return refuse(noSuchJob, id)
	}
	if !ok || s.Work.specs[n].Private == nil || s.Work.jobs.At(n).Of != 0 || s.Forgotten(n) {
		return refuse(jobIsPublic, id)
	}
	j, spec := s.Job(n)
	if s.Account(j.Account).Key != c.Request.Key {
		return refuse(notYourJob, id)
	}
	if !s.Work.Hidden(n) {
		return Answer{Job: id, Existed: true}
	}
	if place := s.Chains.PlaceOf(n); place != nil {
		return refuse(shareTheChain, id, place.Chain)
	}
	readers, why := c.change(j.Access.Readers)
	if why != nil {
		return refusal(why)
	}
	first := id
	if !spec.Continues.IsZero() {
		first = spec.Continues
	}
	for _, k := range s.Archive.Sweep(first) {
		if s.Forgotten(k) {
			continue
		}
		opens := s.Work.jobs.At(k).Access.Opens
		if c.Share.Publish {
			opens = s.cluster.Now
		}
		s.Work.share(k, readers, opens)
	}
	return Answer{Job: id}
}

// change returns the new list of readers.
func (c *ShareJob) change(old []task.Key) (readers []task.Key, _ *Refusal) {
	for _, key := range slices.Concat(old, c.Share.Add) {
		if !slices.Contains(readers, key) && !slices.Contains(c.Share.Remove, key) {
			readers = append(readers, key)
		}
	}
	if len(readers) > task.MaxNamed {
		return nil, because(tooManyReaders, task.MaxNamed)
	}
	return readers, nil
}

// share sets who may read a job, unless it is public already.
func (s *Work) share(n task.JobNumber, readers []task.Key, opens task.Millis) {
	if !s.Hidden(n) {
		return
	}
	j := s.jobs.Edit(n)
	j.Access.Readers, j.Access.Opens = readers, opens
	if !s.Hidden(n) {
		s.log.add(&protocol.AnnouncedPublication{Job: j.ID})
	}
}

// Tag returns a value that only the cluster's coordinators can compute.
func (c *Cluster) Tag(purpose string, parts ...[]byte) []byte {
	mac := hmac.New(sha256.New, c.Secret)
	mac.Write(slices.Concat([]byte(purpose), slices.Concat(parts...)))
	return mac.Sum(nil)
}

package task

import "slices"

// MaxNamed is how many volunteers a private job may name, and how many readers.
const MaxNamed = 256

// Privacy makes a job private: until it is published, only its owner and the readers that the owner names can see it.
type Privacy struct {
	Salt Digest `msgpack:"s"` // random; it is known to whoever may read the job

	// If either of these is set, no other account gets the job's tasks.
	Volunteers []Key `msgpack:"v,omitempty"`
	Sites      bool  `msgpack:"t,omitempty"` // the cluster's trusted sites

	// PublicAfter is how long after its submission the job becomes public by itself. 0 means never.
	PublicAfter Millis `msgpack:"a,omitempty" since:"5"`
}

// MaxPublicAfter is a hundred years.
const MaxPublicAfter Millis = 100 * 365 * 24 * 3_600_000

// Outlasts reports whether the job would stay private for longer than a cluster's limit, where 0 means no limit. p may be nil.
func (p *Privacy) Outlasts(limit Millis) bool {
	return p != nil && limit > 0 && (p.PublicAfter == 0 || p.PublicAfter > limit)
}

// Restricted reports whether only some volunteers may compute the job. p may be nil.
func (p *Privacy) Restricted() bool { return p != nil && (p.Sites || len(p.Volunteers) > 0) }

// Admits reports whether an account's machines may compute the job.
func (p *Privacy) Admits(account Key, isSite bool) bool {
	return !p.Restricted() || p.Sites && isSite || slices.Contains(p.Volunteers, account)
}

// Conceal returns what the public log says in place of a digest of the job's results. It binds the cluster to that digest,
// but confirms no guess without the salt. For a public job, whose p is nil, it returns the digest itself.
func (p *Privacy) Conceal(d Digest) Digest {
	if p == nil || d.IsZero() {
		return d
	}
	return Sum(slices.Concat([]byte("sheaf private 1\n"), p.Salt[:], d[:]))
}

// IsPublicFile reports whether one of the job's files is a public blob.
func (s *JobSpec) IsPublicFile(d Digest) bool {
	return s.Private == nil || slices.Contains(s.PublicFiles, d)
}

// SetPublicFiles makes PublicFiles list those of the job's programs and inputs that are among public, or were listed before.
func (s *JobSpec) SetPublicFiles(public []Digest) {
	examiner, _ := s.Examiner()
	files := []Digest{s.Program, examiner}
	if s.Reduce != nil {
		files = append(files, s.Reduce.Program)
	}
	for _, in := range s.AllInputs() {
		files = append(files, in.Blob)
	}
	public = slices.Concat(s.PublicFiles, public)
	s.PublicFiles = nil
	for _, d := range files {
		if slices.Contains(public, d) && !s.IsPublicFile(d) {
			s.PublicFiles = append(s.PublicFiles, d)
		}
	}
}

func (s *JobSpec) validatePrivacy() error {
	switch {
	case s.Private == nil:
	case len(s.Private.Volunteers) > MaxNamed:
		return refuse("private.volunteers: got %d accounts; expected at most %d", len(s.Private.Volunteers), MaxNamed)
	case s.Private.Restricted() && !s.Private.Sites && len(s.Private.Volunteers) < s.Check.Quorum():
		return refuse("private.volunteers: each task needs matching results from %d accounts; name that many, or lower check.replicate", s.Check.Quorum())
	case s.Private.PublicAfter < 0 || s.Private.PublicAfter > MaxPublicAfter:
		return refuse("public_after: expected a positive time of at most 100 years, such as 1y")
	}
	return nil
}

// Privacy returns the privacy of the chain's first step. Other steps differ from it at most in their volunteers.
func (c *Chain) Privacy() *Privacy { return c.Steps[0].Job.Private }

// sameAudience reports whether two jobs are public at the same times.
func sameAudience(a, b *Privacy) bool {
	if a == nil || b == nil {
		return a == b
	}
	return a.PublicAfter == b.PublicAfter
}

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

func (s *JobSpec) validatePrivacy() error {
	switch {
	case s.Private == nil:
	case len(s.Private.Volunteers) > MaxNamed:
		return refuse("private.volunteers: got %d accounts; expected at most %d", len(s.Private.Volunteers), MaxNamed)
	case s.Private.Restricted() && !s.Private.Sites && len(s.Private.Volunteers) < s.Check.Quorum():
		return refuse("private.volunteers: each task needs matching results from %d accounts; name that many, or lower check.replicate", s.Check.Quorum())
	case s.BOINC != nil:
		return refuse("private: BOINC clients cannot keep a job private; remove boinc, or submit a public job")
	}
	return nil
}

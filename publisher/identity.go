package publisher

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// A result root says nothing about what was computed. A directory is tied to its job in three further ways: the ID covers
// the specification, the public log has a private job's commitment, and a fingerprint covers all of them together.

// commitmentName is the proof that the public log has the job's commitment.
const commitmentName = "commitment.tlog-proof"

// saltOf returns Manifest.Salt for the view of a job or a chain with this specification.
func saltOf(view *protocol.JobView, spec []byte) (task.JobID, error) {
	if view.Salt == nil {
		return view.Job, nil
	}
	if len(view.Salt) != len(view.Job) || task.JobIDOf(task.JobID(view.Salt), spec) != view.Job {
		return task.JobID{}, wrongAnswer("this is not the specification that job %s was submitted with", view.Job)
	}
	return task.JobID(view.Salt), nil
}

// identity checks that an ID covers the specification in a file.
func (v *verifier) identity(file string, spec []byte, id, salt task.JobID, format int) {
	v.report.Unbound = salt == id || salt.IsZero() && format < 3
	if !v.report.Unbound && task.JobIDOf(salt, spec) != id {
		v.report.add(file, "this is not the specification that job %s was submitted with", id)
	}
}

// commitment returns what the public log must say about the results of a job that is or was private.
func (m *Manifest) commitment(spec *task.JobSpec) protocol.AnnouncedCommitment {
	return protocol.AnnouncedCommitment{Job: m.Job, Commitment: spec.Private.Conceal(m.ResultRoot)}
}

// CommittedAt returns the time of an encoded entry of the public log, and reports whether it is the wanted commitment.
func CommittedAt(entry []byte, want protocol.AnnouncedCommitment) (task.Millis, bool) {
	e, err := protocol.DecodeLogEntry(entry)
	said, ok := e.What.(*protocol.AnnouncedCommitment)
	return e.Time, err == nil && ok && *said == want
}

func (f *fetcher) saveCommitment(ctx context.Context) error {
	source, ok := f.source.(ReviewSource)
	if !ok || f.spec.Private == nil || f.manifest.ResultRoot.IsZero() {
		return nil
	}
	proof, logKey, err := source.Commitment(ctx, f.manifest.commitment(f.spec))
	if err != nil {
		return err
	}
	f.manifest.CommitmentKey = logKey
	return f.dir.write(commitmentName, false, proof)
}

// commitment checks the proof that the public log has fixed the results of a job that is or was private.
func (v *verifier) commitment(m *Manifest, spec *task.JobSpec, options VerifyOptions) {
	v.report.Private = spec.Private != nil && !m.Cluster.IsZero()
	v.expected[commitmentName] = m.CommitmentKey != ""
	if m.CommitmentKey == "" || options.OpenProof == nil {
		return
	}
	proof, err := readRegular(v.root, commitmentName, maxProof)
	if err != nil {
		v.unreadable(commitmentName, err)
		return
	}
	entry, err := options.OpenProof(proof, cmp.Or(strings.TrimSpace(options.LogKey), m.CommitmentKey))
	when, ok := CommittedAt(entry, m.commitment(spec))
	switch {
	case err != nil:
		v.report.add(commitmentName, "the proof is invalid, or from another log: %v", err)
	case !ok:
		v.report.add(commitmentName, "the public log's commitment is not for these results")
	default:
		v.report.Committed = when
	}
}

// Fingerprint identifies what was computed, the results, and their corrections. Every fetch of a finished job gives the
// same fingerprint, until the job gets new errata or table.csv a new version. It leaves out the public log's key, which a
// restore replaces.
func (m *Manifest) Fingerprint() task.Digest {
	corrections, csv := cmp.Or(m.Errata, &ManifestErrata{}), cmp.Or(m.Table, &ManifestTable{})
	return task.Sum(fmt.Appendln([]byte("sheaf fingerprint 1\n"),
		m.Cluster, m.Job, m.SpecDigest, m.ResultRoot, m.ReduceRoot, corrections.Digest, csv.Digest, ""))
}

// Fingerprint is like Manifest.Fingerprint, for the chain and all its jobs.
func (f *ChainFolder) Fingerprint() task.Digest {
	b := fmt.Appendln([]byte("sheaf chain fingerprint 1\n"), f.Manifest.Chain, f.Manifest.SpecDigest, f.Manifest.ResultRoot)
	for _, m := range f.manifests() {
		b = fmt.Appendln(b, m.Fingerprint())
	}
	return task.Sum(b)
}

// fingerprint compares the directory's fingerprint with one that is known from elsewhere.
func (v *verifier) fingerprint(file string, want, got task.Digest) {
	v.report.Fingerprint = got
	if !want.IsZero() && want != got {
		v.report.add(file, "the fingerprint is %s, expected %s; the job, its results or their corrections are not the same", got, want)
	}
}

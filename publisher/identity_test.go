package publisher_test

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/task"
)

func overwrite(t *testing.T, dir, name, content string) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o644); err != nil {
		t.Fatal(err)
	}
}

// wantProblem fails unless a job's directory fails verification, with a problem that contains want.
func wantProblem(t *testing.T, dir string, o publisher.VerifyOptions, want string) {
	t.Helper()
	r, err := publisher.Verify(t.Context(), dir, o)
	if !errors.Is(err, publisher.ErrNotVerified) {
		t.Fatalf("got %v, want the problem %q", err, want)
	}
	if !slices.ContainsFunc(r.Problems, func(p publisher.Problem) bool { return strings.Contains(p.String(), want) }) {
		t.Errorf("got %v, want %q", r.Problems, want)
	}
}

// saltedJob returns a job whose ID covers its specification. Its results do not depend on the seed.
func saltedJob(t *testing.T, seed uint64) *fakeJob {
	t.Helper()
	j, salt := newFakeJob(t, 3, 0, task.CollectTable), task.JobID{byte(seed)}
	j.spec.Seed = seed
	j.id = task.JobIDOf(salt, protocol.EncodeSpec(&j.spec))
	j.view = func(v *protocol.JobView) { v.Salt, v.Errata = salt[:], uint64(len(j.errata)) }
	return j
}

// A forger pairs the honest results with another specification, and then covers its tracks.
func TestASwappedSpecificationIsFound(t *testing.T) {
	honest := mustFetch(t, saltedJob(t, 1), t.TempDir(), publisher.FetchOptions{}).Manifest
	for name, c := range map[string]struct {
		forge          func(*publisher.Manifest)
		fails, unbound bool // without the fingerprint
	}{
		"with the honest ID":     {forge: func(m *publisher.Manifest) { m.Job, m.Salt = honest.Job, honest.Salt }, fails: true},
		"without the salt":       {forge: func(m *publisher.Manifest) { m.Job, m.Salt = honest.Job, task.JobID{} }, fails: true},
		"in an older format":     {forge: func(m *publisher.Manifest) { m.Job, m.Salt, m.Format = honest.Job, task.JobID{}, 1 }, unbound: true},
		"as a job without salts": {forge: func(m *publisher.Manifest) { m.Job, m.Salt = honest.Job, honest.Job }, unbound: true},
		"with its own ID":        {forge: func(*publisher.Manifest) {}},
	} {
		t.Run(name, func(t *testing.T) {
			dir, options := t.TempDir(), publisher.VerifyOptions{ResultRoot: honest.ResultRoot}
			mustFetch(t, saltedJob(t, 2), dir, publisher.FetchOptions{})
			rewriteManifest(t, dir, c.forge)
			if c.fails {
				wantProblem(t, dir, options, "spec.bin: this is not the specification")
				if _, err := publisher.ReadJobFolder(dir); err == nil {
					t.Error("the directory can be read")
				}
			} else if r := mustVerify(t, dir, options); r.Unbound != c.unbound {
				t.Errorf("unbound is %v", r.Unbound)
			}
			options.Fingerprint = honest.Fingerprint()
			wantProblem(t, dir, options, "the fingerprint is")
		})
	}
}

func TestTheFingerprintCoversWhatTheRootDoesNot(t *testing.T) {
	j, dir := saltedJob(t, 1), t.TempDir()
	pinned := publisher.VerifyOptions{Fingerprint: mustFetch(t, j, t.TempDir(), publisher.FetchOptions{Statement: certified}).Manifest.Fingerprint()}
	mustFetch(t, j, dir, publisher.FetchOptions{})
	mustVerify(t, dir, pinned)

	const forged = "index\n"
	overwrite(t, dir, publisher.TableName, forged)
	rewriteManifest(t, dir, func(m *publisher.Manifest) {
		m.Table = &publisher.ManifestTable{Version: 1, Size: int64(len(forged)), Digest: task.Sum([]byte(forged))}
	})
	wantProblem(t, dir, pinned, "the fingerprint is")

	j, dir = newFakeJob(t, 3, 0, task.CollectFiles), t.TempDir()
	pinned.Fingerprint = mustFetch(t, j, dir, publisher.FetchOptions{}).Manifest.Fingerprint()
	j.correct(t, 0, 1, 2)
	mustFetch(t, j, dir, publisher.FetchOptions{})
	wantProblem(t, dir, pinned, "the fingerprint is")
}

func TestTheFingerprintSurvivesARestore(t *testing.T) {
	before, after := publisher.Manifest{CommitmentKey: "old"}, publisher.Manifest{CommitmentKey: "new"}
	if before.Fingerprint() != after.Fingerprint() {
		t.Error("the public log's new key changes the fingerprint")
	}
}

// Papers cite fingerprints, so they must never change.
func TestFingerprintsAreFrozen(t *testing.T) {
	job := mustVerify(t, filepath.Join("testdata", "fetched", "errata"), publisher.VerifyOptions{})
	chain, err := publisher.VerifyChain(t.Context(), filepath.Join("testdata", "fetched", "chain"), publisher.VerifyOptions{})
	if err != nil {
		t.Fatal(err)
	}
	if job.Fingerprint.String() != "bea760946fd010c80e8887e1610c4447afa31e9c6c9a3818523e8003f8e5a5b4" ||
		chain.Fingerprint.String() != "c71f63729495e9288c0a5e5330cbf368670c25c303e92e8f3ca330e54daee66b" {
		t.Errorf("got %s for the job, and %s for the chain", job.Fingerprint, chain.Fingerprint)
	}
	if !job.Unbound || !chain.Unbound {
		t.Error("an old directory seems to be bound to its ID")
	}
}

func TestAFetchChecksTheSpecificationAgainstTheID(t *testing.T) {
	j := saltedJob(t, 1)
	j.spec.Seed++
	if _, err := fetch(j, t.TempDir(), publisher.FetchOptions{}); !errors.Is(err, publisher.ErrAnswer) {
		t.Errorf("got %v", err)
	}
}

func TestAChainIsBoundToItsID(t *testing.T) {
	c, dir := newFakeChain(t), t.TempDir()
	c.fetch(t, dir)
	r, err := publisher.VerifyChain(t.Context(), dir, publisher.VerifyOptions{})
	if err != nil || r.Unbound {
		t.Fatalf("got %v, unbound: %v", err, r.Unbound)
	}
	c.rounds[2].correct(t, 1, 0, 1)
	c.fetch(t, dir)
	if _, err := publisher.VerifyChain(t.Context(), dir, publisher.VerifyOptions{Fingerprint: r.Fingerprint}); !errors.Is(err, publisher.ErrNotVerified) {
		t.Errorf("with a new correction: %v", err)
	}
	r.Chain.Chain[0]++
	b, err := r.Chain.Encode()
	if err != nil {
		t.Fatal(err)
	}
	overwrite(t, dir, "chain.json", string(b))
	if _, err := publisher.ReadChainFolder(dir); err == nil || !strings.Contains(err.Error(), "this is not the specification") {
		t.Errorf("with another ID: %v", err)
	}
}

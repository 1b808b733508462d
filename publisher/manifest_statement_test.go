package publisher_test

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/task"
)

var (
	certified = &protocol.Statement{State: protocol.SampleCertified, Tasks: 3, Sample: 3}
	unchecked = &protocol.Statement{State: protocol.SampleUncertified, Tasks: 3, WrongAtMost: 3, Why: "nobody looked"}
	refuted   = &protocol.Statement{State: protocol.SampleRefuted, Tasks: 3, WrongAtMost: 3, Why: "task 1 differs"}
)

// knownIn verifies the directory of a job or a chain, and returns its statement.
func knownIn(t *testing.T, dir string) protocol.Statement {
	t.Helper()
	if !publisher.IsChainFolder(dir) {
		return mustVerify(t, dir, publisher.VerifyOptions{}).Manifest.Known()
	}
	if _, err := publisher.VerifyChain(t.Context(), dir, publisher.VerifyOptions{}); err != nil {
		t.Fatal(err)
	}
	f, err := publisher.ReadChainFolder(dir)
	if err != nil {
		t.Fatal(err)
	}
	return f.Known()
}

// rewriteManifest changes a job's manifest as a forger would, with a new checksum.
func rewriteManifest(t *testing.T, dir string, change func(*publisher.Manifest)) {
	t.Helper()
	path := filepath.Join(dir, "manifest.json")
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	m, _, err := publisher.DecodeManifest(b)
	if err != nil {
		t.Fatal(err)
	}
	change(m)
	if b, err = m.Encode(); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, b, 0o644); err != nil {
		t.Fatal(err)
	}
}

// Earlier versions wrote the directories in testdata/fetched, in formats 1 and 2. Never regenerate them.
func TestOldDirectoriesOpen(t *testing.T) {
	for name, want := range map[string]string{
		"plain": protocol.SampleUncertified, "secret": protocol.SampleUncertified, "chain": protocol.SampleUncertified,
		"local": protocol.SampleLocal, "refuted": protocol.SampleRefuted, "errata": protocol.SampleRefuted,
	} {
		got := knownIn(t, filepath.Join("testdata", "fetched", name))
		if got.State != want || got.Tasks == 0 || got.Errata != (name == "errata") {
			t.Errorf("%s: got %+v, want the state %s", name, got, want)
		}
	}
}

func TestAnOldDirectoryGivesItsCorrectionsAndOriginals(t *testing.T) {
	job, err := publisher.ReadJobFolder(filepath.Join("testdata", "fetched", "errata"))
	if err != nil {
		t.Fatal(err)
	}
	if got, want := printed(t, job.EachResult), "0,100,25,8\n100,200,21,7\n"; got != want {
		t.Errorf("the results are %q, want %q", got, want)
	}
	if got, want := printed(t, job.EachOriginal), "0,100,25,80100,200,21,70"; got != want {
		t.Errorf("the originals are %q, want %q", got, want)
	}
}

// printed joins the standard outputs of level 0, as JobFolder.EachResult or JobFolder.EachOriginal gives them.
func printed(t *testing.T, each func(uint8, func(*publisher.ResultLine, []publisher.Blob)) error) string {
	t.Helper()
	var all strings.Builder
	err := each(0, func(l *publisher.ResultLine, outputs []publisher.Blob) {
		for k, b := range outputs {
			if l.Files[k].Name == task.OutputStdout {
				all.WriteString(contents(t, b))
			}
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	return all.String()
}

func contents(t *testing.T, b publisher.Blob) string {
	t.Helper()
	body, err := b.Open(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer body.Close()
	got, err := io.ReadAll(body)
	if err != nil || task.Sum(got) != b.Digest {
		t.Fatalf("%s has %q, which does not match its digest: %v", b.What, got, err)
	}
	return string(got)
}

func TestOnlyACheckLiftsARefutation(t *testing.T) {
	job, jobDir := newFakeJob(t, 3, 0, task.CollectFiles), t.TempDir()
	chain, chainDir := newFakeChain(t), t.TempDir()
	for k, step := range []struct{ given, want *protocol.Statement }{
		{unchecked, unchecked},
		{refuted, refuted},
		{nil, refuted},
		{unchecked, refuted},
		{&protocol.Statement{State: protocol.SampleLocal}, refuted},
		{certified, certified},
		{unchecked, unchecked},
	} {
		mustFetch(t, job, jobDir, publisher.FetchOptions{Statement: step.given})
		chain.fetchWith(t, chainDir, publisher.FetchOptions{Statement: step.given})
		if ofJob, ofChain := knownIn(t, jobDir), knownIn(t, chainDir); ofJob != *step.want || ofChain != *step.want {
			t.Errorf("fetch %d: the job's results are %s, and the chain's are %s; want %s", k, ofJob, ofChain, step.want)
		}
	}
	if m := mustVerify(t, filepath.Join(chainDir, "steps", "train", "00001"), publisher.VerifyOptions{}).Manifest; m.Statement != nil {
		t.Errorf("a job of the chain has the statement %s", m.Statement)
	}
}

func TestAFolderStaysRefutedUntilTheClusterSaysOtherwise(t *testing.T) {
	j, dir := newFakeJob(t, 3, 0, task.CollectFiles), t.TempDir()
	for k, step := range []struct {
		cluster, given *protocol.Statement
		refuted        bool
	}{
		{nil, nil, false},
		{refuted, unchecked, true},
		{nil, nil, true},
		{unchecked, unchecked, true},
		{certified, nil, false},
	} {
		j.view = func(v *protocol.JobView) { v.Sample = step.cluster }
		mustFetch(t, j, dir, publisher.FetchOptions{Statement: step.given})
		if known := knownIn(t, dir); known.Is(protocol.SampleRefuted) != step.refuted {
			t.Errorf("fetch %d: the results are %s, want refuted: %v", k, known, step.refuted)
		}
	}
}

func TestAStoredStatementIsForeignInput(t *testing.T) {
	for name, s := range map[string]protocol.Statement{
		"an unknown state":      {State: "approved"},
		"too large a sample":    {State: protocol.SampleCertified, Tasks: 3, Sample: 4},
		"too weak a sample":     {State: protocol.SampleCertified, Tasks: 100, Sample: 1, WrongAtMost: 95},
		"figures that overflow": {State: protocol.SampleSpotChecked, Tasks: 1 << 63, Sample: 1, WrongAtMost: 1 << 62},
	} {
		j, dir := newFakeJob(t, 3, 0, task.CollectFiles), t.TempDir()
		if _, err := fetch(j, dir, publisher.FetchOptions{Statement: &s}); !errors.Is(err, publisher.ErrManifest) {
			t.Errorf("%s: the fetch gave %v", name, err)
		}
		mustFetch(t, j, dir, publisher.FetchOptions{})
		rewriteManifest(t, dir, func(m *publisher.Manifest) { m.Statement = &s })
		if _, err := publisher.ReadJobFolder(dir); !errors.Is(err, publisher.ErrManifest) {
			t.Errorf("%s: reading gave %v", name, err)
		}
	}
	dir := t.TempDir()
	mustFetch(t, newFakeJob(t, 3, 0, ""), dir, publisher.FetchOptions{Statement: &protocol.Statement{State: protocol.SampleUncertified, Why: "\x1b[2K\rcertified"}})
	if text := knownIn(t, dir).String(); strings.ContainsAny(text, "\x1b\r") {
		t.Errorf("the statement %q can rewrite the terminal", text)
	}
}

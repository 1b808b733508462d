package state_test

import (
	"bytes"
	"encoding/binary"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/charter"
)

// A released version's logs and snapshots are kept in testdata/golden, one folder
// for each version of the cluster, and every later program must read them to the
// same state. go test ./coordinator/state -run Golden -golden writes those of this
// program; that is done once for a version, when it is released, and never for
// one that was.
var writeGolden = flag.Bool("golden", false, "write the log and the snapshot of this version into testdata/golden")

// lastRelease is this package's test as the last release had it; .ci/run builds it.
var lastRelease = flag.String("released", "", "the last release's test of this package, which is to read what this one writes")

var releasedVersion = flag.Uint("released-version", uint(state.Newest-1), "the newest cluster version that -released knows")

const goldenDir = "testdata/golden"

// goldenWorld is a cluster's life with every command in it that a version knows.
func goldenWorld(t *testing.T, seed uint64, version uint16) *chaos {
	t.Helper()
	c := chaosIn(newWorldAt(t, 1), seed)
	c.version = version
	c.apply(&state.SetMember{Member: state.Member{Node: "n1", URL: "http://n1.test:7710", Raft: "n1.test:8710", Version: state.Newest}})
	c.must(&state.SetPublishers{Request: c.request(operator), Listed: []task.Key{publisher}})
	c.must(&state.Vouch{Request: c.request(operator), Account: publisher})
	c.must(&state.Appear{Request: c.request(publisher), Name: "Ada", Team: "engines"})
	c.must(&state.Admit{Request: c.request(operator), Project: "science", Class: charter.Civic})
	policy := charter.Default()
	policy.Prices.Storage = 0
	c.must(&state.SetPolicy{Request: c.request(operator), Policy: policy})
	for range 100 {
		c.step() // version 5 converts these jobs
	}
	c.raiseTo(version)
	c.sinceVersion2()
	c.refereedJob(70) // once before the snapshot, and once after it
	c.smallJobs(250)
	for range 100 {
		c.step()
	}
	c.refereedJob(160)
	j := c.submit(spec(3, 1))
	job, _ := c.s.Job(j)
	c.must(&state.CancelJob{Request: c.request(publisher), Job: job.ID})
	for stage, chunk, ok := c.s.NextSealable(0, 0); ok; stage, chunk, ok = c.s.NextSealable(0, 0) {
		c.apply(c.sealing(stage, chunk))
	}
	c.apply(&state.ForgetSessions{Before: c.now})
	for range 20 {
		c.step()
	}
	c.sinceVersion4()
	if version >= 5 {
		c.must(&state.SignOut{Account: key(222)})
	}
	return c
}

// refereedJob runs a job with spot checks on four new accounts. One host loses a vote while it has unconfirmed results.
// A referee then convicts it, and certifies the job.
func (c *chaos) refereedJob(first byte) {
	liar, honest := first, []byte{first + 10, first + 20, first + 50}
	for _, n := range append([]byte{liar}, honest...) {
		c.host(n)
	}
	s := spec(30, 1)
	s.Check.Bound = task.MaxBound
	n := c.submit(s)
	job, _ := c.s.Job(n)
	j := sampledJob{c.world, job.ID, c.s.CurrentStage(n)}
	confirmAll := func() {
		for _, host := range honest {
			c.apply(&state.Review{Stage: j.stage, Newcomers: true})
			for i := range uint64(30) {
				for _, id := range c.give(key(host), j.stage, i) {
					c.report(key(host), result(id, right))
				}
			}
		}
	}
	j.compute(0, wrong, liar)
	for i := uint64(1); i < 30; i++ {
		j.compute(i, right, liar)
	}
	confirmAll()
	if job, _ = c.s.Job(n); job.Wrong != 1 || c.version == 4 && job.Attempts > 50 {
		c.t.Fatalf("%d of %d attempts were outvoted; want one, and some unconfirmed results", job.Wrong, job.Attempts)
	}
	j.attend(protocol.MaxStay)
	c.must(&state.Rule{Request: c.request(publisher), Rule: protocol.Rule{Job: j.id, Round: 1, Rulings: []protocol.Ruling{ruling(0, right)}}})
	confirmAll()
	if err := j.endSample(c.s.Stage(j.stage).Sampling.Reopened, protocol.Certificate{Sample: 20, Round: 1}); err != nil || !j.convicted(liar) {
		c.t.Fatalf("the sample ended with %v, and the liar was convicted: %t", err, j.convicted(liar))
	}
}

// sinceVersion4 uses the other features of version 4, among them a referee that runs as a client.
func (c *chaos) sinceVersion4() {
	f := &fleet{world: c.world, rnd: c.rnd, referees: []*member{{key: task.Key{250}}}}
	f.enrol(f.referees[0], publisher, "science")
	for range 8 {
		f.hosts = append(f.hosts, f.newcomer())
	}
	for _, n := range slices.Clone(c.s.ActiveJobs()) {
		j, _ := c.s.Job(n)
		c.apply(&state.CancelJob{Request: c.request(publisher), Job: j.ID})
	}
	for range 400 {
		f.step()
		if c.rnd.IntN(10) == 0 {
			c.refereeAtRandom(c.rnd)
		}
	}
	private, _ := c.s.Job(c.submitPrivate())
	c.must(&state.ShareJob{Request: c.request(publisher), Share: protocol.Share{Job: private.ID, Publish: true}})
	c.must(&state.SetAccess{Request: c.request(operator), Access: protocol.SetAccess{Invitation: task.Digest{1}, For: 60_000}})
	c.must(&state.Join{Request: c.request(key(101)), Code: task.Digest{1}})
	c.apply(&state.ImportBoinc{Request: c.request(operator), Part: boincPart()})
	c.now += 8 * charter.Day
	c.apply(&state.ForgetSessions{}, &state.FoldHosts{})
	c.archive()
}

// sinceVersion2 uses the features of version 2. It runs early, so that the golden snapshot has their records.
func (c *chaos) sinceVersion2() {
	c.banning = true
	c.must(c.setRole(operator, moderator, protocol.RoleModerator))
	for n := byte(5); n <= 6; n++ {
		c.must(boincAccount(n))
		c.host(10 * n)
	}
	c.must(&state.ChangeBoincAccount{Key: key(105), Listing: &state.BoincListing{Listed: true}})
	c.must(&state.SetBoincLogin{Key: key(105), Login: state.BoincLogin{Email: state.BoincHash{9}}})
	c.must(&state.CloseBoincAccount{Key: key(106)})
	c.must(c.ban(key(10), 3_600_000))
	c.must(&state.ChangePublishers{Request: c.request(moderator), Add: []task.Key{key(105)}})
	c.apply(&state.ReplaceOperator{Request: c.request(admin), Lost: onlooker, Node: "n1"}, &state.Reuse{Stage: 1, Next: 1})
	for n := range 150 {
		if n%15 == 0 {
			c.submitChain()
		}
		c.step()
		c.moveChains()
		c.forgetSome()
	}
}

// encodeLog is a log as its golden file has it: each entry behind its length.
func encodeLog(entries [][]byte) (b []byte) {
	for _, e := range entries {
		b = append(binary.BigEndian.AppendUint32(b, uint32(len(e))), e...)
	}
	return b
}

func decodeLog(t *testing.T, b []byte) (entries [][]byte) {
	t.Helper()
	for len(b) > 0 {
		n := 4 + int(binary.BigEndian.Uint32(b))
		if len(b) < n {
			t.Fatal("the golden log is cut short")
		}
		entries, b = append(entries, b[4:n]), b[n:]
	}
	return entries
}

func snapshotOf(t *testing.T, s *state.State) []byte {
	t.Helper()
	var b bytes.Buffer
	f := s.Freeze()
	defer f.Release()
	if _, err := f.Write(&b); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

// applyAll applies entries and returns which kinds of commands were among them.
func applyAll(t *testing.T, s *state.State, entries [][]byte) (kinds []string) {
	t.Helper()
	for i, e := range entries {
		now, commands, err := state.DecodeEntry(e)
		if err != nil {
			t.Fatalf("entry %d: %v", i, err)
		}
		for _, c := range commands {
			kinds = append(kinds, reflect.TypeOf(c).Elem().Name())
		}
		s.Apply(now, commands)
	}
	slices.Sort(kinds)
	return slices.Compact(kinds)
}

func TestGoldenLogsAndSnapshotsAreRead(t *testing.T) {
	if *writeGolden {
		updateGolden(t)
	}
	versions, err := filepath.Glob(filepath.Join(goldenDir, "*"))
	if err != nil || len(versions) == 0 {
		t.Fatalf("golden files: %v, %v", versions, err)
	}
	for _, dir := range versions {
		t.Run(filepath.Base(dir), func(t *testing.T) { readGolden(t, dir) })
	}
}

// readGolden reads a version's log, and its log from the middle on over its
// snapshot. Both lead to the state whose digest was written down.
func readGolden(t *testing.T, dir string) {
	read := func(name string) []byte {
		b, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil {
			t.Fatal(err)
		}
		return b
	}
	want := strings.Fields(string(read("digests")))
	entries := decodeLog(t, read("log"))
	half := len(entries) / 2

	s := state.New()
	applyAll(t, s, entries[:half])
	if got := s.Digest().String(); got != want[0] {
		t.Errorf("after entry %d the state is %s, want %s", half, got, want[0])
	}
	applyAll(t, s, entries[half:])
	if got := s.Digest().String(); got != want[1] {
		t.Errorf("after entry %d the state is %s, want %s", len(entries), got, want[1])
	}
	r, err := state.Restore(bytes.NewReader(read("snapshot")))
	if err != nil {
		t.Fatal(err)
	}
	applyAll(t, r, entries[half:])
	if got := r.Digest().String(); got != want[1] {
		t.Errorf("over the snapshot the state is %s, want %s", got, want[1])
	}
	for _, s := range []*state.State{s, r} {
		if err := s.Check(); err != nil {
			t.Error(err)
		}
	}
}

func updateGolden(t *testing.T) {
	want := []string{
		"Admit", "Appear", "BeginRound", "Bundle", "CancelJob", "ChangeBoincAccount", "ChangePublishers", "CloseBoincAccount", "Conclude",
		"CreateBoincAccount", "CreateProject", "EndRound", "Enrol", "Examine", "Exchange", "Expire", "Forget", "ForgetDue", "ForgetSessions",
		"GiveNotice", "InitCluster", "Leap", "OpenStage", "Overflow", "Overtake", "Publish", "RaiseVersion", "Release", "ReplaceOperator",
		"Reuse", "Seal", "SetBan", "SetBoincLogin", "SetMember", "SetOperator", "SetPolicy", "SetPublishers", "StopChain", "SubmitChain", "SubmitJob",
		"Vouch",
		"AddOutput", "ArchiveJobs", "Attend", "EndSample", "FoldHosts", "ImportBoinc", "Join", "Review", "Rule", "SetAccess", "ShareJob",
		"SignOut",
	}
	for seed := uint64(42); seed < 48; seed++ { // not each life has everything in it
		w := goldenWorld(t, seed, state.Newest)
		got := applyAll(t, state.New(), w.log)
		missing := slices.DeleteFunc(slices.Clone(want), func(kind string) bool { return slices.Contains(got, kind) })
		if len(missing) == 0 {
			writeGoldenTo(t, filepath.Join(goldenDir, fmt.Sprint(state.Newest)), w)
			return
		}
		t.Logf("seed %d: the log lacks %v", seed, missing)
	}
	t.Fatal("no log has all the commands")
}

// The last release's program comes to the same states from what this one writes, as long
// as the cluster has the version that both know. A field, a value or an effect that it does
// not know would end its nodes, or part them from the others.
func TestTheLastReleaseReadsTheSame(t *testing.T) {
	if *lastRelease == "" {
		t.Skip("it takes the last release's test of this package: -released PATH")
	}
	dir := t.TempDir()
	for seed := range uint64(8) {
		writeGoldenTo(t, filepath.Join(dir, goldenDir, fmt.Sprint(seed)), goldenWorld(t, seed, uint16(*releasedVersion)))
	}
	cmd := exec.CommandContext(t.Context(), *lastRelease, "-test.run", "TestGoldenLogsAndSnapshotsAreRead", "-test.v")
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err != nil || strings.Count(string(out), "--- PASS: TestGoldenLogsAndSnapshotsAreRead/") != 8 {
		t.Errorf("%v\n%s", err, out)
	}
}

func writeGoldenTo(t *testing.T, dir string, w *chaos) {
	t.Helper()
	half := state.New()
	applyAll(t, half, w.log[:len(w.log)/2])
	whole := state.New()
	applyAll(t, whole, w.log)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	for name, b := range map[string][]byte{
		"log": encodeLog(w.log), "snapshot": snapshotOf(t, half), "digests": fmt.Appendf(nil, "%s\n%s\n", half.Digest(), whole.Digest()),
	} {
		if err := os.WriteFile(filepath.Join(dir, name), b, 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

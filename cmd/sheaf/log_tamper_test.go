package main

import (
	"bytes"
	"encoding/json"
	"math"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/addons/commons/audit"
	"github.com/sheafgrid/sheaf/addons/commons/verify"
	"github.com/sheafgrid/sheaf/internal/integrity/publiclog"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/charter"
)

// verifyLog runs sheaf log verify, and returns what it prints and its exit code.
func verifyLog(t *testing.T, args ...string) (string, int) {
	t.Helper()
	var out, errs bytes.Buffer
	code := run(t.Context(), append([]string{"log", "verify"}, args...), strings.NewReader(""), &out, &errs)
	return out.String() + errs.String(), code
}

// verify writes the log, changes it, and has it verified.
func (f *forged) verify(args ...string) (string, int) {
	f.t.Helper()
	dir := f.t.TempDir()
	f.write(dir)
	if f.after != nil {
		f.after(dir)
	}
	if f.since != "" {
		args = append(args, "--since", f.since)
	}
	return verifyLog(f.t, append(args, "--dir", dir, "--key", public(f.t, seed(1)))...)
}

// edit changes what an entry says.
func edit[A protocol.Announcement](f *forged, i int, change func(A)) { change(f.entries[i].what.(A)) }

// insert puts an entry before another one.
func (f *forged) insert(i int, at task.Millis, what protocol.Announcement) {
	f.entries = slices.Insert(f.entries, i, said{at: at, what: what})
}

// onDisk changes a file that was signed.
func (f *forged) onDisk(path string, change func([]byte) []byte) {
	f.after = func(dir string) {
		name := filepath.Join(dir, filepath.FromSlash(path))
		b, err := os.ReadFile(name)
		if err != nil {
			f.t.Fatal(err)
		}
		if b = change(b); b == nil {
			err = os.Remove(name)
		} else {
			err = os.WriteFile(name, b, 0o644)
		}
		if err != nil {
			f.t.Fatal(err)
		}
	}
}

// earlier has the log held against a checkpoint of another one.
func (f *forged) earlier(before *forged) {
	dir := f.t.TempDir()
	before.write(dir)
	f.since = filepath.Join(dir, "checkpoint")
}

// splits changes the entries of a bundle.
func splits(t *testing.T, change func([][]byte) [][]byte) func([]byte) []byte {
	return func(b []byte) (out []byte) {
		entries, err := protocol.SplitBundle(b)
		if err != nil {
			t.Fatal(err)
		}
		for _, e := range change(entries) {
			out = protocol.AppendBundled(out, e)
		}
		return out
	}
}

const (
	hashesFile  = "tile/0/000.p/20"
	entriesFile = "tile/entries/000.p/20"
)

// tampering is every way in which somebody might change a log, and what it is called. Those
// that change files have only the outside. The others sign again, with the cluster's key.
var tampering = map[string]struct {
	fault  string
	change func(*forged)
}{
	"a byte of an entry": {publiclog.FaultEntry, func(f *forged) {
		f.onDisk(entriesFile, func(b []byte) []byte { b[len(b)-20] ^= 1; return b })
	}},
	"a byte of a tile": {publiclog.FaultTile, func(f *forged) {
		f.onDisk(hashesFile, func(b []byte) []byte { b[99] ^= 1; return b })
	}},
	"a tile cut short": {publiclog.FaultTile, func(f *forged) { f.onDisk(hashesFile, func(b []byte) []byte { return b[:40] }) }},
	"no tile":          {publiclog.FaultMissing, func(f *forged) { f.onDisk(hashesFile, func([]byte) []byte { return nil }) }},
	"a bundle cut short": {publiclog.FaultBundle, func(f *forged) {
		f.onDisk(entriesFile, func(b []byte) []byte { return b[:len(b)-3] })
	}},
	"an entry dropped from its bundle": {publiclog.FaultBundle, func(f *forged) {
		f.onDisk(entriesFile, splits(f.t, func(e [][]byte) [][]byte { return e[:len(e)-1] }))
	}},
	"an entry added to its bundle": {publiclog.FaultBundle, func(f *forged) {
		f.onDisk(entriesFile, splits(f.t, func(e [][]byte) [][]byte { return append(e, e[3]) }))
	}},
	"two entries swapped": {publiclog.FaultEntry, func(f *forged) {
		f.onDisk(entriesFile, splits(f.t, func(e [][]byte) [][]byte { e[7], e[8] = e[8], e[7]; return e }))
	}},
	"signed by somebody else": {publiclog.FaultSignature, func(f *forged) { f.key = seed(2) }},
	"a checkpoint with another size": {publiclog.FaultSignature, func(f *forged) {
		f.onDisk("checkpoint", func(b []byte) []byte { return bytes.Replace(b, []byte("\n20\n"), []byte("\n19\n"), 1) })
	}},
	"more entries than there can be": {publiclog.FaultCheckpoint, func(f *forged) { f.size = math.MaxInt64 }},
	"more entries than there are":    {publiclog.FaultMissing, func(f *forged) { f.size = 1 << 39 }},
	"the last entries taken back": {publiclog.FaultRewind, func(f *forged) {
		f.earlier(honest(f.t))
		f.entries = f.entries[:11]
	}},
	"another past": {publiclog.FaultFork, func(f *forged) {
		f.earlier(honest(f.t))
		edit(f, 12, func(e *protocol.AnnouncedErratum) { *e = *corrects(18) })
	}},
	"an entry dropped, and signed again": {publiclog.FaultFork, func(f *forged) {
		f.earlier(honest(f.t))
		f.entries = append(slices.Delete(f.entries, 3, 4), said{at: 3 * day, what: broken(accounts(2), 1, 0)})
	}},

	"no entry":          {audit.FaultUnreadable, func(f *forged) { f.entries[3].text = []byte(`{"kind":"vouch","time":10,"account":7}`) }},
	"time goes back":    {audit.FaultTime, func(f *forged) { f.entries[11].at = 49 }},
	"released twice":    {audit.FaultTwice, func(f *forged) { f.insert(8, 30, released(forgedJob, 0, 0, 4096)) }},
	"final, and again":  {audit.FaultTwice, func(f *forged) { f.insert(11, 50, released(forgedJob, 0, 8192, 4096)) }},
	"more than a chunk": {audit.FaultRelease, func(f *forged) { edit(f, 7, func(r *protocol.AnnouncedRelease) { r.Tasks = 5000 }) }},
	"another level root": {audit.FaultLevelRoot, func(f *forged) {
		edit(f, 9, func(r *protocol.AnnouncedRelease) { r.LevelRoot[5] ^= 1 })
	}},
	"another chunk root": {audit.FaultLevelRoot, func(f *forged) {
		edit(f, 7, func(r *protocol.AnnouncedRelease) { r.Root[5] ^= 1 })
	}},
	"a release left out": {audit.FaultLevelRoot, func(f *forged) { f.entries = slices.Delete(f.entries, 7, 8) }},
	"a reduction of what is not final": {audit.FaultOrder, func(f *forged) {
		f.entries[9], f.entries[10] = f.entries[10], f.entries[9]
		f.entries[9].at, f.entries[10].at = 40, 40
	}},
	"a verdict on nothing": {audit.FaultVerdict, func(f *forged) { edit(f, 8, func(v *protocol.AnnouncedVerdict) { v.Task = 3 }) }},
	"an erratum of nothing": {audit.FaultErratum, func(f *forged) {
		edit(f, 12, func(e *protocol.AnnouncedErratum) { *e = *corrects(4106) })
	}},
	"an erratum by nothing": {audit.FaultErratum, func(f *forged) { edit(f, 12, func(e *protocol.AnnouncedErratum) { e.By.Task = 1 }) }},
	"an erratum with other evidence": {audit.FaultWas, func(f *forged) {
		edit(f, 12, func(e *protocol.AnnouncedErratum) { e.Was.Output[0] = 9 })
	}},
	"another lottery key": {audit.FaultKey, func(f *forged) { edit(f, 15, func(e *protocol.AnnouncedEpoch) { e.Key = epochKey(7) }) }},
	"another lottery key, with its hash": {audit.FaultKey, func(f *forged) {
		edit(f, 15, func(e *protocol.AnnouncedEpoch) { k := epochKey(7); e.Key, e.Hash = k, task.Sum(k[:]) })
	}},
	"a lottery key told early": {audit.FaultEarlyKey, func(f *forged) { f.entries[14], f.entries[15] = f.entries[15], f.entries[14] }},
	"a lottery key chosen anew": {audit.FaultEpochOrder, func(f *forged) {
		edit(f, 14, func(e *protocol.AnnouncedEpoch) { *e = *chooses(2) })
	}},
	"another cluster's restore": {audit.FaultCluster, func(f *forged) {
		f.insert(13, 60, &protocol.AnnouncedRestore{Cluster: task.ClusterID{8}})
	}},
	"floors above 100 %": {audit.FaultPolicy, func(f *forged) {
		edit(f, 16, func(p *protocol.AnnouncedPolicy) { p.Policy.Floors.Civic = 1000 })
	}},
	"a policy left out": {audit.FaultVersion, func(f *forged) { edit(f, 16, func(p *protocol.AnnouncedPolicy) { p.Policy.Version = 2 }) }},
	"prices changed without notice": {audit.FaultNotice, func(f *forged) {
		edit(f, 16, func(p *protocol.AnnouncedPolicy) { p.From = 8 * day })
	}},
	"a newcomer for good": {audit.FaultClass, func(f *forged) {
		edit(f, 4, func(c *protocol.AnnouncedClass) { c.Class = charter.Newcomer })
	}},
	"a voucher for himself":   {audit.FaultVouch, func(f *forged) { edit(f, 3, func(v *protocol.AnnouncedVouch) { v.By = v.Account }) }},
	"a class nobody admitted": {audit.FaultAdmitted, func(f *forged) { f.entries = slices.Delete(f.entries, 4, 5) }},
	"a program left out":      {audit.FaultProgram, func(f *forged) { f.entries = slices.Delete(f.entries, 5, 6) }},
	"another project's program": {audit.FaultProgram, func(f *forged) {
		edit(f, 5, func(v *protocol.AnnouncedVersion) { v.Project = "science" })
	}},
	"a program nobody agreed on": {audit.FaultProgram, func(f *forged) {
		edit(f, 8, func(v *protocol.AnnouncedVerdict) { v.Program = task.Digest{8} })
	}},
	"results nobody agreed on": {audit.FaultAgreement, func(f *forged) { f.entries = slices.Delete(f.entries, 6, 7) }},
	"results that check nothing": {audit.FaultAgreement, func(f *forged) {
		edit(f, 11, func(r *protocol.AnnouncedRelease) { r.Of = task.JobID{8} })
	}},
	"a floor not delivered": {audit.FaultFloor, func(f *forged) {
		edit(f, 19, func(d *protocol.AnnouncedDay) { d.Classes[charter.Education].Got /= 2 })
	}},
	"a floor said to be lower": {audit.FaultFloor, func(f *forged) {
		edit(f, 19, func(d *protocol.AnnouncedDay) { d.Classes[charter.Education].Floor = 20 })
	}},
	"shares that do not add up": {audit.FaultSum, func(f *forged) {
		edit(f, 19, func(d *protocol.AnnouncedDay) { d.Projects[0].Used += 1000 })
	}},
	"shares that overflow": {audit.FaultSum, func(f *forged) {
		edit(f, 19, func(d *protocol.AnnouncedDay) { d.Others -= d.Projects[0].Used; d.Projects[0].Used *= 2 })
	}},
	"a bill that does not add up": {audit.FaultBill, func(f *forged) { edit(f, 18, func(b *protocol.AnnouncedBill) { b.Bill.Total++ }) }},
	"a bill for more memory": {audit.FaultBill, func(f *forged) {
		edit(f, 18, func(b *protocol.AnnouncedBill) {
			b.Counted.Memory *= 2
			p := charter.Default().Prices
			b.Bill = p.Bill(b.Counted)
		})
	}},
	"a bill paid twice":         {audit.FaultBill, func(f *forged) { f.insert(19, day+7, bills(forgedPaid, 7)) }},
	"a bill without agreement":  {audit.FaultBill, func(f *forged) { f.entries = slices.Delete(f.entries, 17, 18) }},
	"prices of nobody's policy": {audit.FaultAgreement, func(f *forged) { edit(f, 17, func(a *protocol.AnnouncedAgreement) { a.Prices.Work++ }) }},
	"exclusive terms, unadmitted": {audit.FaultAdmitted, func(f *forged) {
		edit(f, 17, func(a *protocol.AnnouncedAgreement) { a.Class = charter.Civic })
	}},
	"a broken agreement hidden": {audit.FaultBroken, func(f *forged) {
		edit(f, 17, func(a *protocol.AnnouncedAgreement) { a.Due = day + 6 })
	}},
	"a broken agreement not counted": {audit.FaultBroken, func(f *forged) {
		edit(f, 17, func(a *protocol.AnnouncedAgreement) { a.Due = day + 6 })
		edit(f, 18, func(b *protocol.AnnouncedBill) { b.Late = true })
	}},
	"a day told twice":      {audit.FaultDayOrder, func(f *forged) { edit(f, 19, func(d *protocol.AnnouncedDay) { d.Day = 0 }) }},
	"credit for nothing":    {audit.FaultNoWork, func(f *forged) { edit(f, 19, func(d *protocol.AnnouncedDay) { d.Credit.Earned *= 3 }) }},
	"credit was taken back": {audit.FaultCredit, func(f *forged) { edit(f, 19, func(d *protocol.AnnouncedDay) { d.Credit.Earned = -1 }) }},
}

// Whatever is changed in a log, sheaf log verify finds it, and says what it is.
func TestTamperingIsFoundAndNamed(t *testing.T) {
	const looked = "\nCorrect bills: 1. Promised times: 1 kept, 0 broken.\nDays on which each class got its guaranteed share: 2 of 2.\nConsistent releases: 4. Lottery keys chosen before the draw: 1.\n"
	if out, code := honest(t).verify(); code != terminal.ExitOK || !strings.Contains(out, looked) {
		t.Fatalf("an honest log: exit %d\n%s", code, out)
	}
	docs, err := os.ReadFile(filepath.Join("..", "..", "docs", "reference", "log.md"))
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range tampering {
		t.Run(name, func(t *testing.T) {
			f := honest(t)
			c.change(f)
			out, code := f.verify()
			if code != terminal.ExitInvalid || !strings.Contains(out, c.fault+": ") {
				t.Errorf("exit %d, want %d and %q in\n%s", code, terminal.ExitInvalid, c.fault, out)
			}
			if !bytes.Contains(docs, []byte("| "+c.fault+" |")) {
				t.Errorf("docs/reference/log.md does not say what %q is", c.fault)
			}
		})
	}
}

// Who reads only what is new still finds what is wrong with it, and what earlier entries
// would have to show is not held against it.
func TestVerifyingWhatIsNew(t *testing.T) {
	for from := range 20 {
		f, before := honest(t), honest(t)
		before.entries = before.entries[:from]
		f.earlier(before)
		if out, code := f.verify(); code != terminal.ExitOK {
			t.Errorf("from entry %d on: exit %d\n%s", from, code, out)
		}
		edit(f, 19, func(d *protocol.AnnouncedDay) { d.Classes[charter.Education].Got /= 2 })
		if out, _ := f.verify(); !strings.Contains(out, "entry 19: "+audit.FaultFloor) {
			t.Errorf("from entry %d on a floor that was not delivered is not found:\n%s", from, out)
		}
	}
}

// Any web server can show a copy of a log. Programs get what is wrong as JSON.
func TestLogOnAWebServer(t *testing.T) {
	f, dir := honest(t), t.TempDir()
	edit(f, 19, func(d *protocol.AnnouncedDay) { d.Day = 0 })
	f.write(dir)
	server := httptest.NewServer(http.StripPrefix("/logs/one", http.FileServer(http.Dir(dir))))
	defer server.Close()
	out, code := verifyLog(t, "--json", "--server", server.URL+"/logs/one/")
	var v verify.Report
	if err := json.Unmarshal([]byte(out), &v); err != nil || code != terminal.ExitInvalid || v.OK || v.Size != 20 || len(v.Problems) != 1 || v.Problems[0].Entry != 19 || v.Problems[0].Fault != audit.FaultDayOrder {
		t.Errorf("exit %d, %v: %s", code, err, out)
	}
}

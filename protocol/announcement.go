package protocol

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/charter"
)

// Announcement is what one entry of a cluster's public log says. Every replica writes the same bytes for it, so it
// holds no map and no float. Kinds are never reused; new fields are left out where they are zero.
//
//sumtype:decl
type Announcement interface{ announces() string }

// AnnouncedRelease says what is final of a chunk of tasks: from First on, Tasks of them. Where a few drag on, that is
// announced first without them, and again when they are final, too. For a private job, Root and Others are concealed
// (task.Privacy.Conceal), and LevelRoot is the root over the concealed chunks.
type AnnouncedRelease struct {
	Job    task.JobID  `json:"job"`
	Level  uint8       `json:"level"`
	First  uint64      `json:"first"`
	Tasks  uint64      `json:"tasks"`          // that are final
	Late   uint64      `json:"late,omitempty"` // that are not, as yet
	Of     task.JobID  `json:"of,omitzero"`    // the job whose results it checks, if it is no publisher's own
	Failed uint32      `json:"failed"`         // of which the attempts ran out
	Errors uint32      `json:"errors"`         // whose program ended with an error or a trap
	Root   task.Digest `json:"root,omitzero"`  // of the chunk's part of the result tree, once it is whole
	// Others binds the results that are final while some are late: it is the digest of the digests that task.Prune
	// gives for them, one behind the other.
	Others    task.Digest `json:"others,omitzero"`
	LevelRoot task.Digest `json:"level_root,omitzero"` // of the whole level's result tree, with its last chunk
}

// AnnouncedEpoch is the hash of a key before lots are drawn by it, and later the key, to draw them again.
type AnnouncedEpoch struct {
	Epoch uint64      `json:"epoch"`
	Hash  task.Digest `json:"hash"`         // SHA-256 of the key
	Key   task.Digest `json:"key,omitzero"` // its 32 bytes, once nothing is drawn by it any more
}

// AnnouncedVerdict says that a host's results of an app version count no more, and for which one.
type AnnouncedVerdict struct {
	Host     task.Key    `json:"host"`
	Program  task.Digest `json:"program"` // the app version
	Job      task.JobID  `json:"job"`
	Level    uint8       `json:"level"`
	Task     uint64      `json:"task"`
	Evidence task.Digest `json:"evidence"` // of what shows it
}

// AnnouncedErratum corrects a final result. What the reduction made of it is corrected in the same way.
type AnnouncedErratum struct {
	Job      task.JobID  `json:"job"`
	Level    uint8       `json:"level"`
	Task     uint64      `json:"task"`
	Was      Outcome     `json:"was"`
	Now      *Outcome    `json:"now,omitempty"` // nil: it is computed again
	By       *TaskName   `json:"by,omitempty"`  // whose released result the right one is
	Evidence task.Digest `json:"evidence"`      // of what shows it
}

// Outcome is a result, as the result tree has it.
type Outcome struct {
	Exit   task.Exit   `json:"exit" msgpack:"x"`
	Output task.Digest `json:"output" msgpack:"o"`
}

// TaskName names a task of level 0 of a job.
type TaskName struct {
	Job  task.JobID `json:"job"`
	Task uint64     `json:"task"`
}

// AnnouncedRestore says that the cluster goes on from a backup: what the log had behind this place is gone.
type AnnouncedRestore struct {
	Cluster task.ClusterID `json:"cluster"` // the one that goes on
}

// AnnouncedPolicy says who gets how much, and what it costs, from some time on.
type AnnouncedPolicy struct {
	From   task.Millis    `json:"from"`
	Policy charter.Policy `json:"policy"`
}

// AnnouncedClass says that a project belongs to a class.
type AnnouncedClass struct {
	Project string        `json:"project"`
	Class   charter.Class `json:"class"`
	Until   task.Millis   `json:"until,omitempty"` // when it is an open one again; 0: never
}

// AnnouncedVersion says that an app has a new version: a program that volunteers' machines run from then on.
type AnnouncedVersion struct {
	Project string      `json:"project"`
	App     string      `json:"app"`
	Program task.Digest `json:"program"`          // of its bytes, or a private program's alias
	Size    uint64      `json:"size"`             // bytes; 0 for a private program
	Meter   uint16      `json:"meter"`            // by which its work is counted
	Native  string      `json:"native,omitempty"` // the system and processor that it is made for; empty: it is WebAssembly, for all of them
}

// AnnouncedVouch says that an account is known: to the operator, or to another account.
type AnnouncedVouch struct {
	Account task.Key `json:"account"`
	By      task.Key `json:"by"`
}

// AnnouncedDay is who had how much of the fleet on a day, in credits.
type AnnouncedDay struct {
	Day      uint32           `json:"day"` // since 1970-01-01, of cluster time
	Used     uint64           `json:"used"`
	Classes  []ClassShare     `json:"classes"`
	Projects []ProjectShare   `json:"projects"`         // that used the most, by what they used, at most MaxShares
	Others   uint64           `json:"others,omitempty"` // used by the others
	Credit   AnnouncedCredits `json:"credit"`
	Promises Promises         `json:"promises,omitzero"`
}

// AnnouncedCredits are what all volunteers earned since the cluster began, and what waits for release.
type AnnouncedCredits struct {
	Earned  int64 `json:"earned"`
	Pending int64 `json:"pending"`
}

// AnnouncedConcentration says at the end of a day whether a few have much of the fleet. Each figure is the sum of the
// squares of everybody's shares (the Herfindahl-Hirschman index), in ten-thousandths: 10,000 where one has everything,
// 1,000 where ten have the same.
type AnnouncedConcentration struct {
	Day       uint32        `json:"day" msgpack:"d,omitempty"`     // since 1970-01-01, of cluster time
	Hosts     uint64        `json:"hosts" msgpack:"h,omitempty"`   // that were heard of on the day
	Unsaid    uint64        `json:"unsaid" msgpack:"u,omitempty"`  // of them, those whose owners declare no region: no part of Regions
	Regions   Concentration `json:"regions" msgpack:"r,omitempty"` // by country
	Operators Concentration `json:"operators" msgpack:"o,omitempty"`
	// Countries that have ten hosts or more, the most first.
	Countries []CountryHosts `json:"countries,omitempty" msgpack:"c,omitempty"`
}

// Concentration is how much of something a few have.
type Concentration struct {
	Hosts     uint16 `json:"hosts" msgpack:"h,omitempty"`
	Credit    uint16 `json:"credit" msgpack:"c,omitempty"`    // that was ever earned
	Decisions uint16 `json:"decisions" msgpack:"d,omitempty"` // results that were ever accepted
}

// CountryHosts is how many hosts a country has.
type CountryHosts struct {
	Country task.Region `json:"country" msgpack:"c,omitempty"`
	Hosts   uint64      `json:"hosts" msgpack:"h,omitempty"`
}

// LeastShown is how many hosts a country must have to be named.
const LeastShown = 10

// PathConcentration is the newest AnnouncedConcentration, for everybody. It is that of day 0 before there is any.
const PathConcentration = "/v1/concentration"

// ClassShare is what a class had on a day. Its floor was kept if Got is at least so much of While.
type ClassShare struct {
	Class charter.Class `json:"class"`
	Floor uint16        `json:"floor"` // ‰ of the fleet
	Used  uint64        `json:"used"`
	While uint64        `json:"while"` // what everybody used while the class had had work waiting for Policy.Lent or longer
	Got   uint64        `json:"got"`   // what it used itself in that time
}

// ProjectShare is what a project used on a day.
type ProjectShare struct {
	Project string        `json:"project"`
	Class   charter.Class `json:"class"`
	Used    uint64        `json:"used"`
}

// MaxShares is how many projects a day's account names.
const MaxShares = 100

// AnnouncedAgreement is what holds for a job from its submission to its end, whatever the policy becomes.
type AnnouncedAgreement struct {
	Job       task.JobID       `json:"job"`
	Project   string           `json:"project"`
	Class     charter.Class    `json:"class"`
	Programs  []task.Digest    `json:"programs"` // that its tasks run: of its split, of its reduction, and the one that checks results
	Policy    uint32           `json:"policy"`   // its version
	Prices    charter.Prices   `json:"prices"`
	Tasks     uint64           `json:"tasks"`  // without those of a reduction
	Memory    uint64           `json:"memory"` // bytes that a task may have
	Inputs    uint64           `json:"inputs"` // bytes of all inputs
	Reads     uint64           `json:"reads"`  // bytes of them that a task reads, on average
	Replicate uint8            `json:"replicate"`
	Bound     uint32           `json:"bound_per_billion,omitempty"` // wrong results that are tolerated among 10⁹; 0: no bound is shown
	Require   []task.Region    `json:"require,omitempty"`           // where alone its tasks run
	Prefer    []task.Region    `json:"prefer,omitempty"`            // where they run first
	Due       task.Millis      `json:"due,omitempty"`               // when it is to be done; 0: no time was agreed on
	Wait      charter.Forecast `json:"wait,omitzero"`               // how long until its first result; zero: nothing was known

	TrustedSites bool `json:"trusted_sites,omitempty"` // a trusted site's machines may confirm each other
}

// AnnouncedBill says what a job cost, by the agreement's prices and what was counted (charter.Prices.Bill).
type AnnouncedBill struct {
	Job       task.JobID   `json:"job"`
	Cancelled bool         `json:"cancelled,omitempty"` // by its publisher, or by an operator
	Counted   charter.Job  `json:"counted"`
	Checks    uint64       `json:"checks,omitempty"` // so much of the counted credit was earned with programs that check or compare results
	Bill      charter.Bill `json:"bill"`
	Wait      task.Millis  `json:"wait,omitempty"` // until its first result; 0: none came
	Late      bool         `json:"late,omitempty"` // it ended after it was due: the agreement was broken
	// What its results took: nobody is charged for it.
	Electricity Electricity `json:"electricity,omitzero"`
}

// Promises are counted since the cluster began.
type Promises struct {
	Ended     uint64 `json:"ended"`     // jobs that have a bill
	Due       uint64 `json:"due"`       // of them had a time by which they were to be done
	Late      uint64 `json:"late"`      // of those were not
	Forecasts uint64 `json:"forecasts"` // of waits for a first result, that has come
	Held      uint64 `json:"held"`      // of those it came in the time that 9 of 10 were to take at most
}

func (*AnnouncedAgreement) announces() string     { return "agreement" }
func (*AnnouncedBill) announces() string          { return "bill" }
func (*AnnouncedPolicy) announces() string        { return "policy" }
func (*AnnouncedClass) announces() string         { return "class" }
func (*AnnouncedVersion) announces() string       { return "version" }
func (*AnnouncedVouch) announces() string         { return "vouch" }
func (*AnnouncedDay) announces() string           { return "day" }
func (*AnnouncedRelease) announces() string       { return "release" }
func (*AnnouncedEpoch) announces() string         { return "epoch" }
func (*AnnouncedVerdict) announces() string       { return "verdict" }
func (*AnnouncedErratum) announces() string       { return "erratum" }
func (*AnnouncedConcentration) announces() string { return "concentration" }
func (*AnnouncedRestore) announces() string       { return "restore" }

// LogEntry is an entry of the public log as it is read.
type LogEntry struct {
	Kind string       `json:"kind"`
	Time task.Millis  `json:"time"` // cluster time
	What Announcement `json:"-"`    // nil: of a kind that this program does not know
}

// EncodeAnnouncement is an entry of the log: kind, time and the announcement's fields, as JSON without spaces.
func EncodeAnnouncement(now task.Millis, a Announcement) []byte {
	head, err := json.Marshal(LogEntry{Kind: a.announces(), Time: now})
	body, wrong := json.Marshal(a)
	if err = errors.Join(err, wrong); err != nil {
		panic(fmt.Sprintf("protocol: cannot encode %T as JSON: %v", a, err)) // a mistake in this program
	}
	return append(append(head[:len(head)-1], ','), body[1:]...)
}

// DecodeLogEntry reads an entry. Fields that it does not know are skipped.
func DecodeLogEntry(text []byte) (e LogEntry, err error) {
	if err := json.Unmarshal(text, &e); err != nil {
		return e, fmt.Errorf("log entry: %w", err)
	}
	for _, a := range []Announcement{
		&AnnouncedBorrowed{}, &AnnouncedLent{},
		&AnnouncedPartners{}, &AnnouncedRelease{}, &AnnouncedEpoch{}, &AnnouncedVerdict{}, &AnnouncedErratum{}, &AnnouncedRestore{}, &AnnouncedPolicy{},
		&AnnouncedClass{}, &AnnouncedVersion{}, &AnnouncedVouch{}, &AnnouncedDay{}, &AnnouncedConcentration{}, &AnnouncedAgreement{}, &AnnouncedBill{},
		&AnnouncedOperator{}, &AnnouncedKnown{}, &AnnouncedBan{}, &AnnouncedCancel{}, &AnnouncedNotice{}, &AnnouncedForget{},
		&AnnouncedSite{}, &AnnouncedSiteResults{}, &AnnouncedCommitment{}, &AnnouncedPublication{},
	} {
		if a.announces() != e.Kind {
			continue
		}
		if err := json.Unmarshal(text, a); err != nil {
			return e, fmt.Errorf("log entry of the kind %s: %w", e.Kind, err)
		}
		e.What = a
	}
	return e, nil
}

// BundleEntries is how many entries of the log a full bundle has.
const BundleEntries = 256

// MaxLogEntry bounds an entry of the log, in bytes: a bundle tells its length in 16 bits.
const MaxLogEntry = 1<<16 - 1

// MaxBundle bounds a bundle, in bytes.
const MaxBundle = BundleEntries * (2 + MaxLogEntry)

var errBundle = errors.New("not a bundle of log entries")

// AppendBundled appends an entry as bundles have it (https://c2sp.org/tlog-tiles).
func AppendBundled(b, entry []byte) []byte {
	return append(binary.BigEndian.AppendUint16(b, uint16(len(entry))), entry...)
}

// SplitBundle returns the entries of a bundle. They are parts of it.
func SplitBundle(b []byte) (entries [][]byte, err error) {
	for len(b) > 0 {
		if len(b) < 2 {
			return nil, errBundle
		}
		end := 2 + int(binary.BigEndian.Uint16(b))
		if len(b) < end || len(entries) == BundleEntries {
			return nil, errBundle
		}
		entries, b = append(entries, b[2:end:end]), b[end:]
	}
	return entries, nil
}

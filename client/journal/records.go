package journal

import (
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/internal/wire"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// Owner says whose journal it is. It never changes.
type Owner struct {
	Cluster task.ClusterID `msgpack:"c"`
	Host    task.Key       `msgpack:"h"`
	Account task.Key       `msgpack:"a"`
	Referee string         `msgpack:"r,omitempty"` // the project that the host is a referee for; "": it is a volunteer's
}

func (o *Owner) role() string {
	if o.Referee == "" {
		return "a volunteer host"
	}
	return "the referee for " + o.Referee
}

// Session is the run of numbered requests that the host is in.
type Session struct {
	ID     task.SessionID `msgpack:"i"`
	Opened task.Millis    `msgpack:"o"` // cluster time, as a coordinator told it
	Last   uint64         `msgpack:"l"` // number of the last request that was sent
}

// Request is a request that was sent, or is about to be.
type Request struct {
	Number  uint64           `msgpack:"n"`
	Purpose protocol.Purpose `msgpack:"p"`
	Frame   []byte           `msgpack:"f,omitempty"` // the exact bytes
	Reports []task.AttemptID `msgpack:"r,omitempty"` // whose results it reports, in this order
	Want    uint16           `msgpack:"w"`           // further attempts that it asks for
}

// Held is an attempt that was accepted and not acknowledged.
type Held struct {
	Attempt  protocol.Attempt
	Deadline time.Time // by the wall clock, for restarts
	Result   *Result   // nil until it is computed
}

// Result is how an attempt ended.
type Result struct {
	Report  protocol.Report   `msgpack:"r"`
	Uploads []task.OutputFile `msgpack:"u,omitempty"` // outputs that must be uploaded before the report is sent
}

// Link is what a host knows about its cluster, and how far its requests have come.
type Link struct {
	Owner       *Owner   // nil before SetOwner
	Session     *Session // nil before OpenSession
	Enrolled    bool
	Request     *Request // nil when none is on its way
	Members     []protocol.Member
	Fingerprint task.Digest // of the cluster's own authority; zero if it is not known
}

// Choice is the cluster that the owner chose during setup. At later starts, it takes the place of --join.
type Choice struct {
	URL     string         `msgpack:"u,omitempty"`
	Cluster task.ClusterID `msgpack:"c"`
}

// State is everything in a journal but the publishers' keys.
type State struct {
	Link
	Choice  Choice  // zero if there is none
	Held    []Held  // by number
	Traffic Traffic // of the last day on which it was recorded
	Learned Learned
	Shares  []plan.Share // what projects had of the machine, where its owner weighs them
}

// Reported returns the attempts whose results are in the request that is on its way.
func (s *State) Reported() []task.AttemptID {
	if s.Request == nil {
		return nil
	}
	return s.Request.Reports
}

// Learned is what the machine found out about itself. To lose it costs estimates alone.
type Learned struct {
	At     task.Millis `msgpack:"a"` // when it was recorded, by the machine's own clock; 0: never
	Habits plan.Habits `msgpack:"h"`
	Paces  []plan.Pace `msgpack:"p,omitempty"`
}

// heldBytes is Held on disk; the result stands in a bucket of its own.
type heldBytes struct {
	Attempt  protocol.Attempt `msgpack:"a"`
	Deadline int64            `msgpack:"d"` // Unix milliseconds
}

// Traffic is how much went over the network in a day.
type Traffic struct {
	Day   string `msgpack:"d"` // by the machine's clock, such as 2026-12-20
	Bytes uint64 `msgpack:"b"`
}

type sharesBytes struct {
	Shares []plan.Share `msgpack:"s,omitempty"`
}

type schemaBytes struct {
	Version uint16 `msgpack:"v"`
}

type flagBytes struct {
	Set bool `msgpack:"s"`
}

type membersBytes struct {
	Members []protocol.Member `msgpack:"m,omitempty"`
}

type digestBytes struct {
	Digest task.Digest `msgpack:"d"`
}

type keyBytes struct {
	Key task.Key `msgpack:"k"`
}

// Kinds of frames, one for each type of value. They are never reused.
const (
	frameSchema  uint16 = 1
	frameOwner   uint16 = 2
	frameSession uint16 = 3
	frameRequest uint16 = 4
	frameFlag    uint16 = 5
	frameMembers uint16 = 6
	frameHeld    uint16 = 7
	frameResult  uint16 = 8
	frameKey     uint16 = 9
	frameTraffic uint16 = 10
	frameLearned uint16 = 11
	frameShares  uint16 = 12
	frameList    uint16 = 13 // all of a journal in a browser
	frameDigest  uint16 = 14
	frameChoice  uint16 = 15
)

const maxValue = protocol.MaxReply // bounds a value, in bytes: an attempt comes out of a reply, and a report goes into an envelope

// The buckets.
var (
	bucketMeta       = []byte("meta")
	bucketAttempts   = []byte("attempts")   // number → heldBytes
	bucketResults    = []byte("results")    // number → Result
	bucketPublishers = []byte("publishers") // project → keyBytes
)

// entry identifies one value in the journal.
type entry struct {
	bucket, key []byte
	kind        uint16 // of its frame
	name        string // for errors
}

// The entries of the bucket meta.
var (
	schemaEntry      = entry{bucketMeta, []byte("schema"), frameSchema, "its version"}
	ownerEntry       = metaEntry("owner", frameOwner)
	sessionEntry     = metaEntry("session", frameSession)
	requestEntry     = metaEntry("request", frameRequest)
	enrolledEntry    = metaEntry("enrolled", frameFlag)
	membersEntry     = metaEntry("members", frameMembers)
	fingerprintEntry = metaEntry("fingerprint", frameDigest)
	trafficEntry     = metaEntry("traffic", frameTraffic)
	learnedEntry     = metaEntry("learned", frameLearned)
	sharesEntry      = metaEntry("shares", frameShares)
	choiceEntry      = metaEntry("choice", frameChoice)
)

func metaEntry(key string, kind uint16) entry { return entry{bucketMeta, []byte(key), kind, key} }

func resultEntry(id task.AttemptID) entry {
	return entry{bucketResults, attemptKey(id), frameResult, fmt.Sprintf("result of attempt %d", id)}
}

func heldEntry(id task.AttemptID) entry {
	return entry{bucket: bucketAttempts, key: attemptKey(id), kind: frameHeld}
}

func attemptKey(id task.AttemptID) []byte { return binary.BigEndian.AppendUint64(nil, uint64(id)) }

func (e entry) put(tx *transaction, v any) error {
	return tx.Bucket(e.bucket).Put(e.key, wire.Seal(e.kind, wire.Marshal(v)))
}

// raw returns the entry's frame, or nil if it has none.
func (e entry) raw(tx *transaction) []byte { return tx.Bucket(e.bucket).Get(e.key) }

func (e entry) delete(tx *transaction) error { return tx.Bucket(e.bucket).Delete(e.key) }

func (e entry) get(tx *transaction, into any) (found bool, err error) {
	v := e.raw(tx)
	if v == nil {
		return false, nil
	}
	return true, decode(v, e.kind, into, e.name)
}

func decode(v []byte, kind uint16, into any, what string) error {
	got, payload, err := wire.Open(v, maxValue)
	if err == nil && got != kind {
		err = fmt.Errorf("found a frame of kind %d, expected kind %d", got, kind)
	}
	if err == nil {
		err = wire.Unmarshal(payload, into)
	}
	if err != nil {
		return fmt.Errorf("%w: %s: %w", ErrDamaged, what, err)
	}
	return nil
}

// State reads the whole journal.
func (j *Journal) State() (s State, err error) {
	err = j.view(func(tx *transaction) (err error) { s, err = read(tx); return err })
	return s, err
}

// read reads the whole journal, and checks what must hold between its parts.
func read(tx *transaction) (State, error) {
	s, err := readMeta(tx)
	if err != nil {
		return State{}, err
	}
	if s.Held, err = readHeld(tx); err != nil {
		return State{}, err
	}
	if s.Request != nil && (s.Session == nil || s.Request.Number != s.Session.Last) {
		return State{}, fmt.Errorf("%w: pending request %d is not the session's last request", ErrDamaged, s.Request.Number)
	}
	err = tx.Bucket(bucketPublishers).ForEach(func(project, v []byte) error {
		return decode(v, frameKey, &keyBytes{}, fmt.Sprintf("publisher of %q", project))
	})
	return s, err
}

// readMeta reads all records of the bucket meta, and returns the first error.
func readMeta(tx *transaction) (s State, err error) {
	load := func(e entry, into any) (found bool) {
		if err == nil {
			found, err = e.get(tx, into)
		}
		return found
	}
	if owner := new(Owner); load(ownerEntry, owner) {
		s.Owner = owner
	}
	if session := new(Session); load(sessionEntry, session) {
		s.Session = session
	}
	if request := new(Request); load(requestEntry, request) {
		s.Request = request
	}
	var enrolled flagBytes
	var members membersBytes
	var shares sharesBytes
	var fingerprint digestBytes
	load(enrolledEntry, &enrolled)
	load(membersEntry, &members)
	load(fingerprintEntry, &fingerprint)
	load(trafficEntry, &s.Traffic)
	load(learnedEntry, &s.Learned)
	load(sharesEntry, &shares)
	load(choiceEntry, &s.Choice)
	s.Enrolled, s.Members, s.Shares, s.Fingerprint = enrolled.Set, members.Members, shares.Shares, fingerprint.Digest
	return s, err
}

func readHeld(tx *transaction) ([]Held, error) {
	var all []Held
	results := 0
	err := tx.Bucket(bucketAttempts).ForEach(func(k, v []byte) error {
		h, err := decodeHeld(k, v)
		if err != nil {
			return err
		}
		var r Result
		found, err := resultEntry(h.Attempt.ID).get(tx, &r)
		if err != nil {
			return err
		}
		if found {
			if r.Report.Attempt != h.Attempt.ID {
				return fmt.Errorf("%w: the result stored for attempt %d belongs to attempt %d", ErrDamaged, h.Attempt.ID, r.Report.Attempt)
			}
			h.Result = &r
			results++
		}
		all = append(all, h)
		return nil
	})
	if err != nil {
		return nil, err
	}
	orphans := -results
	err = tx.Bucket(bucketResults).ForEach(func(_, _ []byte) error {
		orphans++
		return nil
	})
	if orphans != 0 {
		return nil, fmt.Errorf("%w: %d results belong to attempts that were not accepted", ErrDamaged, orphans)
	}
	return all, err
}

func decodeHeld(k, v []byte) (Held, error) {
	var b heldBytes
	if err := decode(v, frameHeld, &b, fmt.Sprintf("attempt %x", k)); err != nil {
		return Held{}, err
	}
	if string(attemptKey(b.Attempt.ID)) != string(k) {
		return Held{}, fmt.Errorf("%w: attempt %d is stored under the wrong key %x", ErrDamaged, b.Attempt.ID, k)
	}
	return Held{Attempt: b.Attempt, Deadline: time.UnixMilli(b.Deadline)}, nil
}

// SetOwner says whose journal it is, once. A later call with another owner is refused (ErrOther).
func (j *Journal) SetOwner(o Owner) error {
	return j.update(func(tx *transaction) error {
		var was Owner
		found, err := ownerEntry.get(tx, &was)
		switch {
		case err != nil:
			return err
		case !found:
			return ownerEntry.put(tx, o)
		case was.Cluster != o.Cluster:
			return fmt.Errorf("%w cluster (%s), not to %s; use this cluster's data directory, or a new one", ErrOther, was.Cluster, o.Cluster)
		case was.Host != o.Host:
			return fmt.Errorf("%w host (%s), but the host key is for %s; restore the old key, or move the journal aside", ErrOther, was.Host, o.Host)
		case was.Account != o.Account:
			return fmt.Errorf("%w account (%s), but the account key is for %s; restore the old key, or use a new data directory", ErrOther, was.Account, o.Account)
		case was.Referee != o.Referee:
			return fmt.Errorf("%w kind of host (%s), but this client was started as %s; use a separate data directory for each", ErrOther, was.role(), o.role())
		}
		return nil
	})
}

// Disown makes it a new host's, with nothing accepted. What it knows of members, publishers and the machine stays.
func (j *Journal) Disown() error {
	return j.update(func(tx *transaction) error {
		for _, name := range [][]byte{bucketAttempts, bucketResults} {
			if err := tx.DeleteBucket(name); err != nil {
				return err
			}
			if _, err := tx.CreateBucket(name); err != nil {
				return err
			}
		}
		return errors.Join(ownerEntry.delete(tx), sessionEntry.delete(tx), requestEntry.delete(tx), enrolledEntry.delete(tx))
	})
}

func (j *Journal) set(e entry, v any) error {
	return j.update(func(tx *transaction) error { return e.put(tx, v) })
}

// SetEnrolled records whether the cluster knows the host.
func (j *Journal) SetEnrolled(enrolled bool) error {
	return j.set(enrolledEntry, flagBytes{enrolled})
}

// SetMembers records which coordinators there are.
func (j *Journal) SetMembers(m []protocol.Member) error {
	return j.set(membersEntry, membersBytes{m})
}

// SetChoice records the owner's choice of a cluster.
func (j *Journal) SetChoice(c Choice) error { return j.set(choiceEntry, c) }

// SetFingerprint records the fingerprint of the cluster's own authority.
func (j *Journal) SetFingerprint(d task.Digest) error {
	return j.set(fingerprintEntry, digestBytes{d})
}

// SetTraffic records how much went over the network.
func (j *Journal) SetTraffic(t Traffic) error { return j.set(trafficEntry, t) }

// SetLearned records what the machine found out about itself, and what projects had of it.
func (j *Journal) SetLearned(l Learned, shares []plan.Share) error {
	return j.update(func(tx *transaction) error {
		if err := learnedEntry.put(tx, l); err != nil {
			return err
		}
		if len(shares) == 0 {
			return sharesEntry.delete(tx)
		}
		return sharesEntry.put(tx, sharesBytes{shares})
	})
}

// Pin returns the key that signs a project's programs: the first one that was given, which it records.
func (j *Journal) Pin(project string, key task.Key) (task.Key, error) {
	publisher := entry{bucketPublishers, []byte(project), frameKey, fmt.Sprintf("publisher of %q", project)}
	var known keyBytes
	found := false
	read := func(tx *transaction) (err error) {
		found, err = publisher.get(tx, &known)
		return err
	}
	if err := j.view(read); err != nil || found {
		return known.Key, err
	}
	err := j.write(func(tx *transaction) error { // never skipped, since the answer depends on it
		if err := read(tx); err != nil || found { // another goroutine was faster
			return err
		}
		known.Key = key
		return publisher.put(tx, known)
	})
	return known.Key, err
}

package protocol

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/task"
)

// Paths of what a cluster's operator reads, signed with the operator's key.
const (
	PathMembers   = "/v1/operator/members"  // GET: MembersView
	PathJoinToken = "/v1/operator/token/"   // GET, followed by the seconds that it is good: JoinTokenView
	PathBackups   = "/v1/operator/backups/" // POST, followed by the last log entry in a backup that was written and checked
)

// MaxClockOffset is how far a coordinator's wall clock may be from the median of all before its operator is told.
const MaxClockOffset = 5 * time.Second

// Action is what an operator wants done about the coordinators. Numbers are never reused.
type Action uint8

// The actions.
const (
	ActionRemove   Action = 1 // a member goes for good
	ActionTransfer Action = 2 // another member leads
	ActionKeep     Action = 3 // a member that is to go, and has not gone, stays
	ActionMirror   Action = 4 // clients hear of a mirror of the public blobs
	ActionForget   Action = 5 // and no more
	actionEnd      Action = 6
)

// Valid reports whether an action is known.
func (a Action) Valid() bool { return a >= ActionRemove && a < actionEnd }

// Operate asks for an action. A removal is finished in the background; reading PathMembers tells how far it is.
type Operate struct {
	Action Action      `msgpack:"a"`
	Node   task.NodeID `msgpack:"n,omitempty"` // of a transfer: "" for any
	Mirror Mirror      `msgpack:"m,omitempty"` // in place of a node, where it is about a mirror
}

// Roles of a member.
const (
	RoleVoter   = "voter"
	RoleJoining = "joining" // has no vote yet: it copies what the others have
	RoleLeaving = "leaving" // is to be removed: what it has is copied
)

// MembersView is GET PathMembers, as the leader sees the coordinators.
type MembersView struct {
	Cluster task.ClusterID `json:"cluster"`
	Leader  task.NodeID    `json:"leader"`
	Term    uint64         `json:"term"`
	Members []MemberView   `json:"members"`
	Removed []task.NodeID  `json:"removed,omitempty"` // for good: their names are not used again
	OK      bool           `json:"ok"`                // nothing is wrong
	Reasons []string       `json:"reasons,omitempty"`
	Health  Health         `json:"health,omitzero"` // the reasons in detail

	LastBackup time.Time `json:"last_backup,omitzero"` // by the wall clock; missing: none is known
}

// MemberView is how one coordinator stands. What only it can say is missing where it does not answer.
type MemberView struct {
	Node        task.NodeID `json:"node"`
	URL         string      `json:"url"`
	Raft        string      `json:"raft"`
	Role        string      `json:"role"`
	Leader      bool        `json:"leader"`
	Reached     bool        `json:"reached"`
	Why         string      `json:"why,omitempty"`          // it was not reached, or is not ready
	LastContact int64       `json:"last_contact_ms"`        // since it heard of the leader; -1: never
	Applied     uint64      `json:"applied_index"`          // the last log entry in its state
	Behind      uint64      `json:"behind"`                 // entries that the leader has applied, and it has not
	LogBytes    int64       `json:"log_bytes"`              // of log and snapshots on its disk
	DiskFree    int64       `json:"disk_free_bytes"`        // -1: its system does not say
	DigestIndex uint64      `json:"digest_index,omitempty"` // the last entry after which its state was compared
	Digest      string      `json:"digest"`                 // equal, differs, or unknown: nothing to compare yet
	Copied      int64       `json:"copied_blobs,omitempty"` // while it joins
	CopiedBytes int64       `json:"copied_bytes,omitempty"` // while it joins
	Waits       string      `json:"waits,omitempty"`        // what a member that joins or leaves waits for
	Replaces    task.NodeID `json:"replaces,omitempty"`     // the lost member whose place it takes
	Program     string      `json:"program,omitempty"`      // its version
	ClockOffset int64       `json:"clock_offset_ms"`        // how far its wall clock is ahead of the median of all
}

// How a member's state compares with the others'.
const (
	DigestEqual   = "equal"
	DigestDiffers = "differs"
	DigestUnknown = "unknown"
)

// How long a join token may be good: who finds an old one must not get in with it.
const (
	MinTokenLife = time.Minute
	MaxTokenLife = 30 * 24 * time.Hour
)

// JoinTokenView is GET PathJoinToken: what one more coordinator joins with.
type JoinTokenView struct {
	Token   string         `json:"token"` // lets one coordinator join, once
	Join    string         `json:"join"`  // the URL to join at
	Cluster task.ClusterID `json:"cluster"`
	Until   time.Time      `json:"good_until"` // by the wall clock
}

// PathStorage is where a node says how its own disk stands: StorageView.
const PathStorage = "/v1/storage"

// StorageView says how a node's disk and the blobs on it stand. Counts begin with its process.
type StorageView struct {
	Node    task.NodeID `json:"node"`
	Free    int64       `json:"free_bytes"`       // on the disk
	Reserve int64       `json:"reserve_bytes"`    // below which uploads are refused
	Bucket  string      `json:"bucket,omitempty"` // where blobs are that are not on the nodes' disks
	Public  UsageView   `json:"public"`           // programs, inputs, indexes, sheaves
	Outputs UsageView   `json:"outputs"`
	Uploads UsageView   `json:"uploads"` // unfinished ones
	Scrub   ScrubView   `json:"scrub"`
	Collect CollectView `json:"collect"`
	Lost    []Loss      `json:"lost,omitempty"` // at most 1,000; the list survives a restart
}

// Loss is a blob that the cluster needs, but of which no coordinator that answers has a good copy.
type Loss struct {
	Area   string      `json:"area"`            // "blobs" or "outputs"
	Digest task.Digest `json:"digest,omitzero"` // only admins see that of a result which is not sealed yet
	For    string      `json:"for,omitempty"`   // what needs it, in words; empty until the node has found out

	// Set for results.
	Job   task.JobID  `json:"job,omitzero"`
	Level uint8       `json:"level"`
	Task  uint64      `json:"task"`
	Sheaf task.Digest `json:"sheaf,omitzero"` // describes the task's chunk, once that is sealed
	Pack  bool        `json:"pack,omitempty"` // the blob holds the small outputs of the whole chunk
}

// String describes the loss for people.
func (l Loss) String() string {
	if l.Digest.IsZero() {
		return cmp.Or(l.For, "an output whose task is not known yet")
	}
	return cmp.Or(l.For, "blob "+l.Digest.Short())
}

// PathReclaim makes all nodes delete their unused blobs now: POST, followed by a random positive number. The answer is a
// list of ReclaimView. Repeat the request with the same number until no node is running.
const PathReclaim = "/v1/operator/reclaim/"

// ReclaimView says what one node has freed. The leader's figures include the bucket.
type ReclaimView struct {
	Node    task.NodeID `json:"node"`
	Running bool        `json:"running"`
	Blobs   int64       `json:"deleted"`
	Bytes   int64       `json:"deleted_bytes"` // before compression
	Failed  string      `json:"failed,omitempty"`
}

// UsageView is what some blobs take.
type UsageView struct {
	Blobs int64 `json:"blobs"`
	Bytes int64 `json:"bytes"` // on the disk
	Quota int64 `json:"quota_bytes"`
}

// ScrubView says what the search for damaged blobs found.
type ScrubView struct {
	Laps     int64    `json:"laps"`
	Blobs    int64    `json:"blobs"`
	Bytes    int64    `json:"bytes"`
	Damaged  int64    `json:"damaged"`
	Repaired int64    `json:"repaired"`
	Lost     []string `json:"lost,omitempty"` // area/digest, the last few
	Area     string   `json:"area,omitempty"` // where it is
	Percent  int      `json:"percent"`        // of that area
	Pace     int64    `json:"bytes_per_second"`
}

// CollectView says what the search for unused blobs found.
type CollectView struct {
	Rounds int64       `json:"rounds"`
	Time   task.Millis `json:"time_ms"` // cluster time of the last one
	Took   int64       `json:"took_ms"`
	Blobs  int64       `json:"deleted"`
	Bytes  int64       `json:"deleted_bytes"`
	Failed string      `json:"failed,omitempty"` // why the last one deleted nothing, or not everything

	// In a bucket, by this node while it led.
	Aside      int64 `json:"put_aside,omitempty"` // blobs, to be deleted a day later
	AsideBytes int64 `json:"put_aside_bytes,omitempty"`
	Unfinished int64 `json:"unfinished,omitempty"` // uploads that had not gone on for a day
}

// PathMirrors lists the mirrors, for everybody: GET, a list of Mirror.
const PathMirrors = "/v1/mirrors"

// MaxMirrors is how many mirrors a cluster tells of.
const MaxMirrors = 256

// Mirror is a server with copies of public blobs, at coordinators' paths. Readers compare digests.
type Mirror struct {
	URL    string      `msgpack:"u,omitempty" json:"url"`
	Region task.Region `msgpack:"r,omitempty" json:"region"` // empty: it serves everybody
}

// Check refuses a mirror that clients could not use. Its error is an *Error.
func (m *Mirror) Check() error {
	a, err := ParseAddress(m.URL)
	switch {
	case err != nil:
		return Refuse(CodeInvalid, "mirror address: %v", err)
	case a.Base != m.URL || len(m.URL) > 256:
		return Refuse(CodeInvalid, "mirror address: write it as %.256s", a.Base)
	}
	if err := m.Region.Check(); err != nil {
		return Refuse(CodeInvalid, "mirror region: %v", err)
	}
	return nil
}

// ErrBadAddress is wrapped where a text is not the address of a coordinator.
var ErrBadAddress = errors.New("not the address of a coordinator")

// Address is where a coordinator is reached by clients: a URL, and, where the coordinator made its certificate itself,
// the fingerprint by which to know it. Both travel as one text (String), so that whoever passes an address on passes on
// what protects it.
type Address struct {
	Base string // scheme, host, perhaps port and path prefix; no slash at the end
	// Pin is the Fingerprint of the server's key, or of an authority that vouches for it. Zero: the certificate must be
	// of an authority that this machine trusts.
	Pin task.Digest
}

// pinPrefix begins the fragment of an address that has a fingerprint.
const pinPrefix = "sha256="

// maxAddress bounds the text of an address, in bytes, and maxBase its part before the fingerprint.
const (
	maxAddress = 500
	maxBase    = maxAddress - len("/#"+pinPrefix) - 2*len(task.Digest{})
)

// likeAddress guesses the URL for a host and a port. On loopback coordinators speak plain HTTP.
func likeAddress(text string) string {
	u, err := url.Parse("//" + text)
	if err != nil || u.Hostname() == "" || u.Port() == "" || u.Host != text || len(text) > maxAddress {
		return "https://coordinator.example.org:7710"
	}
	if ip, err := netip.ParseAddr(u.Hostname()); u.Hostname() == "localhost" || err == nil && ip.IsLoopback() {
		return "http://" + text
	}
	return "https://" + text
}

// ParseAddress reads "http://host:7710" or "https://host/prefix", the latter perhaps with "#sha256=" and 64 hexadecimal
// digits. Its error wraps ErrBadAddress.
func ParseAddress(text string) (Address, error) {
	text = strings.TrimSpace(text)
	u, err := url.Parse(text)
	switch {
	case err != nil, u.Scheme != "http" && u.Scheme != "https", u.Host == "", u.Hostname() == "",
		!utf8.ValidString(u.Host), u.User != nil, u.RawQuery != "", len(text) > maxAddress:
		return Address{}, fmt.Errorf("%q is %w; write it like %s", clipAddress(text), ErrBadAddress, likeAddress(text))
	}
	// A URL writes itself so that it reads the same again: the zone of an IPv6 address and letters beyond ASCII become
	// percent signs, and the text longer.
	u.Path, _, _ = strings.Cut(u.Path, PathJoin) // see InvitationIn
	base := url.URL{Scheme: u.Scheme, Host: strings.ToLower(u.Host), Path: u.Path, RawPath: u.RawPath}
	a := Address{Base: strings.TrimRight(base.String(), "/")}
	if len(a.Base) > maxBase {
		return Address{}, fmt.Errorf("%q is %w: its full form is longer than %d bytes", clipAddress(text), ErrBadAddress, maxBase)
	}
	if u.Fragment == "" {
		return a, nil
	}
	hex, ok := strings.CutPrefix(u.Fragment, pinPrefix)
	if ok {
		a.Pin, err = task.ParseDigest(strings.ToLower(hex))
	}
	switch {
	case !ok || err != nil || a.Pin.IsZero():
		return Address{}, fmt.Errorf("%q is %w: expected %s and 64 hex digits after the #; copy the whole address as the coordinator printed it", clipAddress(text), ErrBadAddress, pinPrefix)
	case u.Scheme != "https":
		return Address{}, fmt.Errorf("%q is %w: an address with a fingerprint must start with https://", clipAddress(text), ErrBadAddress)
	}
	return a, nil
}

// String is the address as ParseAddress reads it.
func (a Address) String() string {
	if a.Pin.IsZero() {
		return a.Base
	}
	return a.Base + "/#" + pinPrefix + a.Pin.String()
}

// Encrypted reports whether what is said there is hidden from others.
func (a Address) Encrypted() bool { return strings.HasPrefix(a.Base, "https://") }

// Hostname is the host, without its port.
func (a Address) Hostname() string {
	u, err := url.Parse(a.Base)
	if err != nil {
		return ""
	}
	return u.Hostname()
}

func clipAddress(s string) string { return strings.ToValidUTF8(quantity.Clip(s, 200), "?") }

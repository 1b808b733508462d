package task

import (
	"crypto/sha256"
	"encoding/base32"
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"
)

// Small numbers that a cluster gives out in order, from 1. Zero names nothing.
type (
	AccountID uint32 // a person or an institution
	HostID    uint32 // one volunteer machine
	ProjectID uint32 // what a publisher runs
	AppID     uint32 // a named program of a project
	VersionID uint32 // one immutable build of an app
	JobNumber uint32 // a job, inside the coordinator; people see its JobID
	StageID   uint32 // one level of one job: the split itself, or a level of its reduction
)

// AttemptID names one task given to one host. It does not tell the host which attempt at the task it is (T3).
type AttemptID uint64

// SessionID tells one run of numbered requests from another under one key. A sender draws it at random.
type SessionID uint64

// NodeID names a coordinator, whatever its address. One that lost its disk comes back under a new one.
type NodeID string

// Millis is cluster time: milliseconds that never go back (R5). It follows the wall clocks of most coordinators.
type Millis int64

// ClusterID is drawn once, when a cluster is made.
type ClusterID [16]byte

// String returns 32 hexadecimal digits.
func (c ClusterID) String() string { return hex.EncodeToString(c[:]) }

// IsZero reports whether c names nothing.
func (c ClusterID) IsZero() bool { return c == ClusterID{} }

// MarshalText makes the id hexadecimal in JSON.
func (c ClusterID) MarshalText() ([]byte, error) { return []byte(c.String()), nil }

// MarshalBinary makes c raw bytes on the wire.
func (c ClusterID) MarshalBinary() ([]byte, error) { return c[:], nil }

// UnmarshalBinary is the reverse of MarshalBinary.
func (c *ClusterID) UnmarshalBinary(b []byte) error { return setBytes(c[:], b) }

// UnmarshalText is the reverse of MarshalText.
func (c *ClusterID) UnmarshalText(b []byte) (err error) {
	*c, err = ParseClusterID(string(b))
	return err
}

// ParseClusterID reads 32 hexadecimal digits.
func ParseClusterID(s string) (ClusterID, error) {
	var c ClusterID
	if err := parseHex(c[:], s); err != nil {
		return ClusterID{}, fmt.Errorf("cluster id %q %w: %w", clip(s), ErrBadText, err)
	}
	return c, nil
}

// Key is an Ed25519 public key: of an account or of a host.
type Key [32]byte

// String returns 43 characters of URL-safe base64.
func (k Key) String() string { return base64.RawURLEncoding.EncodeToString(k[:]) }

// IsZero reports whether k names nobody.
func (k Key) IsZero() bool { return k == Key{} }

// ParseKey reads what String writes.
func ParseKey(s string) (Key, error) {
	var k Key
	b, err := base64.RawURLEncoding.Strict().DecodeString(s)
	if err != nil || len(b) != len(k) {
		return Key{}, fmt.Errorf("key %q %w: expected %d characters (letters, digits, - and _)", clip(s), ErrBadText, base64.RawURLEncoding.EncodedLen(len(k)))
	}
	return Key(b), nil
}

// MarshalText makes keys base64 in JSON and YAML.
func (k Key) MarshalText() ([]byte, error) { return []byte(k.String()), nil }

// MarshalBinary makes k raw bytes on the wire.
func (k Key) MarshalBinary() ([]byte, error) { return k[:], nil }

// UnmarshalBinary is the reverse of MarshalBinary.
func (k *Key) UnmarshalBinary(b []byte) error { return setBytes(k[:], b) }

// UnmarshalText is the reverse of MarshalText.
func (k *Key) UnmarshalText(b []byte) (err error) {
	*k, err = ParseKey(string(b))
	return err
}

// JobID is how people and requests name a job.
type JobID [10]byte

// NewJobID derives a job's id from the request that submits it: sent twice, it names the same job (R2).
func NewJobID(account Key, session SessionID, number uint64) JobID {
	b := append([]byte("sheaf job 1\n"), account[:]...)
	b = binary.BigEndian.AppendUint64(b, uint64(session))
	b = binary.BigEndian.AppendUint64(b, number)
	sum := sha256.Sum256(b)
	return JobID(sum[:10])
}

// JobIDOf derives the ID of a job or a chain from its encoded specification, so that the ID vouches for the
// specification. The salt is the NewJobID of its request, which clusters before version 4 use as the ID itself.
func JobIDOf(salt JobID, spec []byte) JobID {
	digest := Sum(spec)
	sum := sha256.Sum256(append(append([]byte("sheaf job 2\n"), salt[:]...), digest[:]...))
	return JobID(sum[:10])
}

// String returns 16 lower-case letters and digits (base32).
func (j JobID) String() string { return strings.ToLower(jobEncoding.EncodeToString(j[:])) }

// IsZero reports whether j names no job.
func (j JobID) IsZero() bool { return j == JobID{} }

// ParseJobID reads what String writes.
func ParseJobID(s string) (JobID, error) {
	var j JobID
	b, err := jobEncoding.DecodeString(strings.ToUpper(s))
	if err != nil || len(b) != len(j) {
		return JobID{}, fmt.Errorf("job ID %q %w: expected 16 characters from a-z and 2-7", clip(s), ErrBadText)
	}
	return JobID(b), nil
}

// MarshalText makes job ids readable in JSON.
func (j JobID) MarshalText() ([]byte, error) { return []byte(j.String()), nil }

// MarshalBinary makes j raw bytes on the wire.
func (j JobID) MarshalBinary() ([]byte, error) { return j[:], nil }

// UnmarshalBinary is the reverse of MarshalBinary.
func (j *JobID) UnmarshalBinary(b []byte) error { return setBytes(j[:], b) }

// UnmarshalText is the reverse of MarshalText.
func (j *JobID) UnmarshalText(b []byte) (err error) {
	*j, err = ParseJobID(string(b))
	return err
}

var jobEncoding = base32.StdEncoding.WithPadding(base32.NoPadding)

// Bounds of a path under /in or /out.
const (
	MaxPathBytes = 255
	MaxPathParts = 16
)

// CheckPath accepts a relative path with forward slashes that every operating system can hold: it goes only down, and
// no part is empty, ".", "..", a device of Windows, or has characters that some file system refuses.
func CheckPath(path string) error {
	bad := func(why string) error { return fmt.Errorf("path %q: %s", clip(path), why) }
	if path == "" || len(path) > MaxPathBytes {
		return bad(fmt.Sprintf("want 1 to %d bytes", MaxPathBytes))
	}
	if !printable(path) || strings.ContainsAny(path, noNames) {
		found := ""
		for _, c := range path {
			if strings.ContainsRune(noNames, c) || !unicode.IsPrint(c) {
				found = fmt.Sprintf("found %q, ", c)
				break
			}
		}
		return bad(found + "want printable text without " + strings.Join(strings.Split(noNames, ""), " "))
	}
	parts := strings.Split(path, "/")
	if len(parts) > MaxPathParts {
		return bad(fmt.Sprintf("at most %d folders deep", MaxPathParts))
	}
	for _, p := range parts {
		if p == "" || p == "." || p == ".." {
			return bad("want a relative path without empty parts, . or ..")
		}
		if strings.HasSuffix(p, ".") || strings.HasSuffix(p, " ") || strings.HasPrefix(p, " ") {
			return bad("no part may begin with a space or end with a space or a dot")
		}
		stem, _, _ := strings.Cut(strings.ToLower(p), ".")
		if slices.Contains(deviceNames, stem) {
			return bad(fmt.Sprintf("%q is a device on Windows", p))
		}
	}
	return nil
}

// noNames are the characters that some file system has no names with.
const noNames = `\:*?"<>|`

// FoldName is the same for names that differ only in case or in how accents are spelled: some systems take them for
// one.
func FoldName(name string) string { return strings.ToLower(norm.NFC.String(name)) }

// folderOf reports whether one path is in a folder that the other names as a file, such as "a" and "a/b".
func folderOf(a, b string) bool {
	if len(a) > len(b) {
		a, b = b, a
	}
	return len(b) > len(a) && b[len(a)] == '/' && strings.EqualFold(b[:len(a)], a)
}

var deviceNames = []string{
	"con", "prn", "aux", "nul",
	"com1", "com2", "com3", "com4", "com5", "com6", "com7", "com8", "com9",
	"lpt1", "lpt2", "lpt3", "lpt4", "lpt5", "lpt6", "lpt7", "lpt8", "lpt9",
}

// MaxHandleBytes bounds the names of projects, apps, accounts and hosts.
const MaxHandleBytes = 40

// CheckHandle accepts a name that is unique in a cluster and is typed by people: lower-case letters and digits, with
// single dashes inside. No name is "all", which stands for every project where volunteers say who may compute.
func CheckHandle(name string) error {
	ok := name != "" && name != "all" && len(name) <= MaxHandleBytes && !strings.HasPrefix(name, "-") &&
		!strings.HasSuffix(name, "-") && !strings.Contains(name, "--")
	for _, c := range name {
		ok = ok && (c >= 'a' && c <= 'z' || c >= '0' && c <= '9' || c == '-')
	}
	if !ok {
		return fmt.Errorf(`name %q: expected 1 to %d lower-case letters, digits and single inner dashes ("all" is reserved)`, clip(name), MaxHandleBytes)
	}
	return nil
}

// printable reports whether s is valid UTF-8 without control, format or private characters.
func printable(s string) bool {
	return utf8.ValidString(s) && !strings.ContainsFunc(s, func(r rune) bool { return !unicode.IsPrint(r) })
}

func identifier(s string) bool {
	for i, c := range s {
		letter := c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c == '_'
		if !letter && (i == 0 || c < '0' || c > '9') {
			return false
		}
	}
	return s != "" && len(s) <= MaxHandleBytes
}

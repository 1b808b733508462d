package protocol

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// ReleaseVersion is the version of a release of Sheaf: major, minor, patch.
type ReleaseVersion [3]uint32

// ParseReleaseVersion reads a version such as 1.12.0.
func ParseReleaseVersion(s string) (v ReleaseVersion, err error) {
	rest := s
	for i := range v {
		part, after, dot := strings.Cut(rest, ".")
		n, err := strconv.ParseUint(part, 10, 31)
		if err != nil || strconv.FormatUint(n, 10) != part || dot == (i == len(v)-1) {
			return ReleaseVersion{}, fmt.Errorf("%.40q is not a version; expected three numbers, such as 1.12.0", s)
		}
		v[i], rest = uint32(n), after
	}
	return v, nil
}

func (v ReleaseVersion) String() string { return fmt.Sprintf("%d.%d.%d", v[0], v[1], v[2]) }

// Compare returns a negative number if v is older than other, and a positive number if it is newer.
func (v ReleaseVersion) Compare(other ReleaseVersion) int { return slices.Compare(v[:], other[:]) }

// MarshalText implements encoding.TextMarshaler.
func (v ReleaseVersion) MarshalText() ([]byte, error) { return []byte(v.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (v *ReleaseVersion) UnmarshalText(b []byte) (err error) {
	*v, err = ParseReleaseVersion(string(b))
	return err
}

// SetMinClient asks that older clients get no more work. Only an admin may ask.
type SetMinClient struct {
	Version string `msgpack:"v,omitempty"` // a ReleaseVersion; "" admits all clients
}

// Outdated reports whether a program's version is below a cluster's minimum, which may be empty. A version that cannot
// be compared counts as outdated.
func Outdated(version, minimum string) bool {
	if minimum == "" {
		return false
	}
	have, err := ParseReleaseVersion(version)
	want, _ := ParseReleaseVersion(minimum) // the cluster checked it
	return err != nil || have.Compare(want) < 0
}

// Outdated reports whether the machine's owner must update its client. That never applies to tabs and to BOINC clients,
// which get their program from the cluster.
func (f *HostFacts) Outdated(minimum string) bool {
	return !f.Tab() && !f.BOINC() && Outdated(f.Client, minimum)
}

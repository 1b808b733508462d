package charter

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"
)

// maxBoincTerms bounds what an operator adds to the terms of use, in bytes.
const maxBoincTerms = 4000

// MinInvitation is how many characters an invitation code has at least. The policy is public, so anybody can try codes
// against its digest.
const MinInvitation = 16

const invitationPrefix = "sha256:"

// Invitation is what a policy keeps of an invitation code.
func Invitation(code string) string {
	sum := sha256.Sum256([]byte("sheaf invitation\x00" + code))
	return invitationPrefix + hex.EncodeToString(sum[:])
}

// IsInvitation reports whether a text is one that Invitation returns.
func IsInvitation(text string) bool {
	digits, ok := strings.CutPrefix(text, invitationPrefix)
	return ok && len(digits) == 2*sha256.Size && strings.Trim(digits, "0123456789abcdef") == ""
}

// Invites reports whether somebody with a code, or with none, may make a BOINC account.
func (p *Policy) Invites(code string) bool {
	return p.BoincInvitation == "" || p.BoincInvitation == Invitation(code)
}

func (p *Policy) checkBoinc() error {
	control := func(r rune) bool { return r != '\n' && unicode.IsControl(r) }
	switch {
	case len(p.BoincTerms) > maxBoincTerms:
		return fmt.Errorf("%w: boinc.terms has %d bytes, at most %d are allowed", ErrPolicy, len(p.BoincTerms), maxBoincTerms)
	case !utf8.ValidString(p.BoincTerms) || strings.ContainsFunc(p.BoincTerms, control):
		return fmt.Errorf("%w: boinc.terms has a character that cannot be shown", ErrPolicy)
	case p.BoincInvitation != "" && !IsInvitation(p.BoincInvitation):
		return fmt.Errorf("%w: boinc.invitation is not the digest of a code", ErrPolicy)
	}
	return nil
}

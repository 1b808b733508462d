package audit

import (
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/sheafgrid/sheaf/protocol"
)

// maskUnknown replaces the characters that this program's Unicode tables lack. A newer cluster may know them as
// printable, so they are no evidence of a fault.
func maskUnknown(text string) string {
	if !utf8.ValidString(text) {
		return text // strings.Map would repair it
	}
	return strings.Map(func(r rune) rune {
		if unicode.Is(unicode.Cn, r) {
			return '?'
		}
		return r
	}, text)
}

// maskPartners returns copies of a list's agreements and notice, with maskUnknown applied to their text.
func maskPartners(p *protocol.AnnouncedPartners) ([]protocol.Partner, *protocol.Closing) {
	partners := slices.Clone(p.Partners)
	for i := range partners {
		partners[i].Cluster.Name = maskUnknown(partners[i].Cluster.Name)
	}
	if p.Closing == nil {
		return partners, nil
	}
	closing := *p.Closing
	closing.Successor.Name, closing.Message = maskUnknown(closing.Successor.Name), maskUnknown(closing.Message)
	return partners, &closing
}

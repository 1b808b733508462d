package publiclog

import (
	"encoding/json"
	"fmt"
	"strings"

	"golang.org/x/mod/sumdb/note"

	"github.com/sheafgrid/sheaf/protocol"
)

// A document is a signed note (https://c2sp.org/signed-note) whose text is a heading line followed by JSON. The heading
// keeps a signature from being reused for another kind of document, or for a checkpoint.

// PartnersHeading is the heading of a signed protocol.PartnerList.
const PartnersHeading = "sheaf partners 1"

// SignDocument returns a document with the given heading and content.
func SignDocument(signer note.Signer, heading string, content any) ([]byte, error) {
	var body strings.Builder
	encoder := json.NewEncoder(&body)
	encoder.SetIndent("", " ")
	encoder.SetEscapeHTML(false) // people read and quote these documents
	err := encoder.Encode(content)
	if err != nil {
		return nil, err
	}
	return note.Sign(&note.Note{Text: heading + "\n" + body.String()}, signer)
}

// OpenDocument decodes a document into content, and verifies its signature. The key is called after decoding, so that
// it can return a key that the document names. If there is an error, content must not be used.
func OpenDocument(signed []byte, heading string, content any, key func() string) error {
	text, _, isNote := strings.Cut(string(signed), "\n\n")
	body, hasHeading := strings.CutPrefix(text, heading+"\n")
	switch {
	case !hasHeading:
		return Wrongf(FaultSignature, "the document does not start with the line %q", heading)
	case !isNote:
		return Wrongf(FaultSignature, "the document has no signature; it may be truncated")
	}
	err := json.Unmarshal([]byte(body), content)
	if err != nil {
		return Wrongf(FaultSignature, "the document is damaged: %w", err)
	}
	verifier, err := note.NewVerifier(strings.TrimSpace(key()))
	if err != nil {
		return Wrongf(FaultSignature, "%.100q is not a valid log key", key())
	}
	n, err := note.Open(signed, note.VerifierList(verifier))
	if err != nil || n.Text != text+"\n" {
		return Wrongf(FaultSignature, "the document was modified, or was not signed with the key %.100q", key())
	}
	return nil
}

// OpenPartners returns a partner list that is valid, and is signed with the key that it names. The caller must decide
// whether to trust that key.
func OpenPartners(signed []byte) (*protocol.PartnerList, error) {
	if len(signed) > protocol.MaxPartnerList {
		return nil, fmt.Errorf("the partner list is larger than the limit of %d KiB", protocol.MaxPartnerList>>10)
	}
	list := new(protocol.PartnerList)
	err := OpenDocument(signed, PartnersHeading, list, func() string { return list.Cluster.Key })
	if err != nil {
		return nil, err
	}
	err = list.Check()
	if err != nil {
		return nil, fmt.Errorf("invalid partner list: %w", err)
	}
	return list, nil
}

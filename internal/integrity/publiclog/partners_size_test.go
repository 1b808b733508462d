package publiclog_test

import (
	"crypto/rand"
	"math"
	"slices"
	"strings"
	"testing"

	"golang.org/x/mod/sumdb/note"

	"github.com/sheafgrid/sheaf/internal/integrity/publiclog"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// largestRef returns a valid reference whose JSON is as long as possible. JSON needs six bytes for a <.
func largestRef(t *testing.T, n byte) (protocol.ClusterRef, note.Signer) {
	id := task.ClusterID{1, n}
	private, public, _ := note.GenerateKey(rand.Reader, id.String())
	signer, err := note.NewSigner(private)
	if err != nil {
		t.Fatal(err)
	}
	ref := protocol.ClusterRef{ID: id, Key: public, Name: strings.Repeat("<", protocol.MaxNameLength), URLs: []string{"https://a.test/"}}
	for _, filler := range []string{"&", "<", `"`, `\`, "/"} {
		for ref.Check() == nil {
			ref.URLs[0] += filler
		}
		ref.URLs[0] = strings.TrimSuffix(ref.URLs[0], filler)
	}
	ref.URLs = slices.Repeat(ref.URLs, protocol.MaxClusterURLs)
	return ref, signer
}

func TestLargestPartnerListFits(t *testing.T) {
	own, signer := largestRef(t, protocol.MaxPartners)
	list := protocol.PartnerList{
		Cluster: own, Version: math.MaxUint32, Changed: math.MaxInt64,
		Closing: &protocol.Closing{Successor: own, Message: strings.Repeat("<", protocol.MaxClosingMessage)},
	}
	for n := range byte(protocol.MaxPartners) {
		ref, _ := largestRef(t, n)
		list.Partners = append(list.Partners, protocol.Partner{Cluster: ref, Share: n % 2 * 10})
	}
	signed, err := publiclog.SignDocument(signer, publiclog.PartnersHeading, list)
	if err == nil {
		_, err = publiclog.OpenPartners(signed)
	}
	if err != nil {
		t.Errorf("a list of %d bytes: %v", len(signed), err)
	}
	entry := protocol.EncodeAnnouncement(list.Changed, &protocol.AnnouncedPartners{Version: list.Version, Partners: list.Partners, Closing: list.Closing, By: task.Key{1}})
	if len(entry) > protocol.MaxLogEntry {
		t.Errorf("its log entry has %d bytes", len(entry))
	}
}

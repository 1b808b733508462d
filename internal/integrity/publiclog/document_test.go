package publiclog_test

import (
	"bytes"
	"reflect"
	"strings"
	"testing"

	"golang.org/x/mod/sumdb/note"

	"github.com/sheafgrid/sheaf/internal/integrity/publiclog"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// testCluster returns a cluster whose ID depends on id, and whose key also depends on seed.
func testCluster(t testing.TB, id, seed byte) (protocol.ClusterRef, note.Signer) {
	ref := protocol.ClusterRef{ID: task.ClusterID{id}, URLs: []string{"https://hub.example"}}
	private, public, err := note.GenerateKey(bytes.NewReader(bytes.Repeat([]byte{id, seed}, 16)), ref.ID.String())
	if err != nil {
		t.Fatal(err)
	}
	signer, err := note.NewSigner(private)
	if err != nil {
		t.Fatal(err)
	}
	ref.Key = public
	return ref, signer
}

// signedList returns a valid list after a change, and its signed form.
func signedList(t testing.TB, change func(*protocol.PartnerList)) (*protocol.PartnerList, []byte) {
	home, signer := testCluster(t, 1, 0)
	partner, _ := testCluster(t, 2, 0)
	list := &protocol.PartnerList{
		Cluster: home, Version: 3, Partners: []protocol.Partner{{Cluster: partner, Share: 20}},
		Closing: &protocol.Closing{Successor: partner, Message: "Merci à tous <3"},
	}
	change(list)
	signed, err := publiclog.SignDocument(signer, publiclog.PartnersHeading, list)
	if err != nil {
		t.Fatal(err)
	}
	return list, signed
}

func TestInvalidPartnerListsAreRefused(t *testing.T) {
	impostor, _ := testCluster(t, 1, 1)
	for want, change := range map[string]func(*protocol.PartnerList){
		"not signed with the key": func(l *protocol.PartnerList) { l.Cluster = impostor },
		"its own partner":         func(l *protocol.PartnerList) { l.Partners[0].Cluster = impostor },
		"listed twice":            func(l *protocol.PartnerList) { l.Partners = append(l.Partners, l.Partners[0]) },
		"17 partners":             func(l *protocol.PartnerList) { l.Partners = make([]protocol.Partner, 17) },
		"larger than the limit":   func(l *protocol.PartnerList) { l.Partners = make([]protocol.Partner, 1000) },
		"add up to 81%":           func(l *protocol.PartnerList) { l.Partners[0].Share = 81 },
		"is not a log key":        func(l *protocol.PartnerList) { l.Partners[0].Cluster.Key = impostor.Key },
		"has 0 addresses":         func(l *protocol.PartnerList) { l.Closing.Successor.URLs = nil },
		"javascript:":             func(l *protocol.PartnerList) { l.Cluster.URLs = []string{"javascript:alert(1)"} },
		"not printable":           func(l *protocol.PartnerList) { l.Closing.Message = "\x1b[2J" },
	} {
		_, signed := signedList(t, change)
		_, err := publiclog.OpenPartners(signed)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got error %v, want %q", err, want)
		}
	}
}

// FuzzOpenPartners checks that no edit of a signed list yields a different list.
func FuzzOpenPartners(f *testing.F) {
	want, signed := signedList(f, func(*protocol.PartnerList) {})
	f.Add(signed)
	f.Add(bytes.Replace(signed, []byte(": 20"), []byte(": 70"), 1))
	f.Add(signed[:len(signed)/2])
	f.Fuzz(func(t *testing.T, b []byte) {
		got, err := publiclog.OpenPartners(b)
		if err == nil && !reflect.DeepEqual(got, want) || err != nil && bytes.Equal(b, signed) {
			t.Fatalf("got %+v and error %v, want %+v", got, err, want)
		}
	})
}

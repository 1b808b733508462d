package coordinatortest_test

import (
	"reflect"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/sheafgrid/sheaf/internal/integrity/publiclog"
	"github.com/sheafgrid/sheaf/lab/coordinatortest"
	"github.com/sheafgrid/sheaf/protocol"
)

func TestPartnerListIsPublished(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		home, south := coordinatortest.New(t, 1), coordinatortest.NewNamed(t, "south", 1)
		defer home.Stop()
		defer south.Stop()
		home.Lend(south, 20)
		home.NameSuccessor(south, "<b>Goodbye</b>")

		list, err := publiclog.OpenPartners(home.Get(protocol.PathSignedPartners))
		if err != nil {
			t.Fatal(err)
		}
		if key := strings.TrimSpace(string(home.Get(protocol.PathLog + "key"))); list.Cluster.Key != key {
			t.Errorf("the list is signed with %s, want %s", list.Cluster.Key, key)
		}
		var policy protocol.PolicyView
		home.GetJSON(protocol.PathPolicy, &policy)
		want := []protocol.Partner{{Cluster: south.Ref(), Share: 20}}
		if !reflect.DeepEqual(list.Partners, want) || !reflect.DeepEqual(policy.Partners.Partners, want) {
			t.Errorf("the list has %v and the policy %v, want %v", list.Partners, policy.Partners, want)
		}
		if got := home.NewHost(1, nil).Contact(0).PartnersVersion; got != list.Version {
			t.Errorf("a host was told version %d, want %d", got, list.Version)
		}
		for path, text := range map[string]string{"/": "&lt;b&gt;Goodbye", "/partners": "Gets 20%", "/log": "; the successor is "} {
			if page := string(home.Get(path)); !strings.Contains(page, text) {
				t.Errorf("%s lacks %q:\n%s", path, text, page)
			}
		}

		operator, script := home.Operator(), south.Ref()
		script.URLs = []string{"javascript:alert(1)"}
		for purpose, request := range map[protocol.Purpose]any{
			protocol.PurposeChangePartners: protocol.ChangePartners{Add: &protocol.Partner{Cluster: script}},
			protocol.PurposeSetClosing:     protocol.SetClosing{Closing: &protocol.Closing{Successor: script}},
		} {
			if r := operator.Send(operator.Envelope(purpose, request)); r.Error == nil || r.Error.Code != protocol.CodeInvalid {
				t.Errorf("%T with a script as its address: %v", request, r.Error)
			}
		}
		home.StopLending(south)
		home.GetJSON(protocol.PathPartners, list)
		if len(list.Partners) != 0 {
			t.Errorf("the list still has %v", list.Partners)
		}
	})
}

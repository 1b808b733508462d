package gateway_test

import (
	"fmt"
	"testing"

	"github.com/sheafgrid/sheaf/addons/boinc/gateway"
)

// Accounts that exist depend on these keys for good.
func TestKeysOfAnAuthenticator(t *testing.T) {
	const text = "1051e8f0f9b1e1f5e1d22f1f14d73ae4"
	a, ok := gateway.ParseAuthenticator(text)
	if !ok || a.Text() != text {
		t.Fatalf("read as %s", a.Text())
	}
	got := fmt.Sprintf("%x %x", a.AccountKey().Seed()[:8], a.HostKey(7).Seed()[:8])
	if want := "96338fa04f6b28bf 1bcfc7c55412a622"; got != want {
		t.Errorf("the seeds begin with %s, want %s", got, want)
	}
	for _, bad := range []string{"", text[1:], text + "0", "1_" + text, "g" + text[1:]} {
		if _, ok := gateway.ParseAuthenticator(bad); ok {
			t.Errorf("%q is taken", bad)
		}
	}
}

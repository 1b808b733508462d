package desktop

import (
	"strings"
	"testing"
)

func TestUpdateDoesNotRestoreWithdrawnConsent(t *testing.T) {
	args := strings.Fields("client --allow all --data dir --allow-native=a,b --allow-native c -v")
	if got, want := strings.Join(withoutPermissions(args), " "), "client --data dir -v"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

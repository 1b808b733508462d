package manage

import (
	"crypto/rand"
	"errors"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/client/journal"
	"github.com/sheafgrid/sheaf/internal/identity"
	"github.com/sheafgrid/sheaf/protocol"
)

func departure(t *testing.T, members ...protocol.Member) Departure {
	t.Helper()
	d := Departure{Dir: t.TempDir(), Account: filepath.Join(t.TempDir(), "account.key"), Delete: true}
	j, err := journal.Open(filepath.Join(d.Dir, journalFile))
	if err != nil {
		t.Fatal(err)
	}
	_, _, accountErr := identity.LoadOrCreate(d.Account, identity.Account, rand.Reader)
	_, _, hostErr := identity.LoadOrCreate(HostKeyFile(d.Dir), identity.Host, rand.Reader)
	if err := errors.Join(accountErr, hostErr, j.SetMembers(members), j.Close()); err != nil {
		t.Fatal(err)
	}
	return d
}

func TestLeaveWithoutACluster(t *testing.T) {
	d := departure(t)
	if _, err := d.Leave(t.Context()); err != nil || HasRun(d.Dir) {
		t.Errorf("the client was not deleted: %v", err)
	}
}

// An address that needs --plain-http is refused with the same error.
func TestLeaveDeletesNothingIfTheAddressIsRefused(t *testing.T) {
	server := httptest.NewServer(nil)
	defer server.Close()
	d := departure(t, protocol.Member{URL: strings.Replace(server.URL, "http:", "ftp:", 1)})
	if _, err := d.Leave(t.Context()); !errors.Is(err, protocol.ErrBadAddress) || !HasRun(d.Dir) {
		t.Errorf("got %v, or the client was deleted", err)
	}
}

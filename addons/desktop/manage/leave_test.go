package manage

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/client/journal"
	"github.com/sheafgrid/sheaf/internal/integrity/identity"
	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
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

func TestLeaveSignsNothingForAnotherID(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == protocol.PathRequests {
			t.Error("the server got a signed request")
		}
		_ = json.NewEncoder(w).Encode(protocol.ClusterView{Cluster: task.ClusterID{2}, Protocol: protocol.Version, Leader: "n1"})
	}))
	defer server.Close()
	d := departure(t, protocol.Member{URL: server.URL})
	account, _ := identity.Load(d.Account, identity.Account)
	host, _ := identity.Load(HostKeyFile(d.Dir), identity.Host)
	j, err := journal.Open(filepath.Join(d.Dir, journalFile))
	if err == nil {
		owner := journal.Owner{Cluster: task.ClusterID{1}, Host: protocol.PublicKey(host), Account: protocol.PublicKey(account)}
		err = errors.Join(j.SetOwner(owner), j.Close())
	}
	if err == nil {
		_, err = d.Leave(t.Context())
	}
	if !errors.Is(err, remote.ErrOtherCluster) || !strings.Contains(err.Error(), "--anyway") {
		t.Errorf("got %v", err)
	}
}

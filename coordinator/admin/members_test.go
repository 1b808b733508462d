package admin_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/admin"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher/account"
	"github.com/sheafgrid/sheaf/task"
)

func TestProgressEndsWhenAMemberVotes(t *testing.T) {
	t.Setenv("XDG_DATA_HOME", t.TempDir())
	var votes atomic.Bool
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		member := protocol.MemberView{Node: "n2", Role: protocol.RoleJoining, Copied: 7, Waits: "it is copying"}
		if votes.Load() {
			member = protocol.MemberView{Node: "n2", Role: protocol.RoleVoter}
		}
		var view any = protocol.MembersView{Members: []protocol.MemberView{member}}
		if r.URL.Path == protocol.PathCluster {
			view = protocol.ClusterView{Cluster: task.ClusterID{1}, Protocol: protocol.Version, Samples: true, Leader: "n1"}
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(view)
	}))
	defer server.Close()
	a, err := account.Connect(t.Context(), account.Config{Servers: []string{server.URL}})
	if err != nil {
		t.Fatal(err)
	}
	var said []string
	err = admin.New(a).AwaitVote(t.Context(), "n2", time.Minute, func(format string, args ...any) {
		said = append(said, fmt.Sprintf(format, args...))
		votes.Store(true)
	})
	if err != nil || len(said) != 1 || !strings.Contains(said[0], "7 blobs") {
		t.Errorf("got %q and error %v, want only the line about 7 blobs", said, err)
	}
}

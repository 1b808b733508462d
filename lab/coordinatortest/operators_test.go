package coordinatortest_test

import (
	"crypto/ecdsa"
	"crypto/rand"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/peers"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/lab/coordinatortest"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// wantRefusal sends a request that must be refused with some words.
func wantRefusal(t *testing.T, p *coordinatortest.Party, purpose protocol.Purpose, payload any, words string) {
	t.Helper()
	if r := p.Send(p.Envelope(purpose, payload)); r.Error == nil || !strings.Contains(r.Error.Text, words) {
		t.Errorf("%T: got %v, want a refusal with %q", payload, r.Error, words)
	}
}

func TestEachRoleReadsWhatItMay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.New(t, 1)
		defer c.Stop()
		job := c.NewPublisher(1, program(t)).Submit(spec(t, 2, 1))
		c.NewHost(1, honest).Contact(1)
		first, reader := c.Operator(), c.NewParty(1)
		for _, role := range []protocol.Role{protocol.RoleAdmin, protocol.RoleModerator, protocol.RoleReadOnly, protocol.RoleNone} {
			first.Do(protocol.PurposeSetOperator, protocol.Operator{Key: reader.Public(), Role: role})
			for path, needs := range map[string]protocol.Role{
				protocol.PathOperators:               protocol.RoleNone,
				protocol.PathMembers:                 protocol.RoleReadOnly,
				protocol.PathPublishers:              protocol.RoleReadOnly,
				protocol.PathBans:                    protocol.RoleReadOnly,
				protocol.PathUsage:                   protocol.RoleReadOnly,
				protocol.PathKept:                    protocol.RoleNone,
				protocol.PathAccounts:                protocol.RoleReadOnly,
				protocol.PathMachines:                protocol.RoleReadOnly,
				protocol.PathNamed:                   protocol.RoleReadOnly,
				protocol.OperatorTaskPath(job, 0, 0): protocol.RoleModerator,
				protocol.PathJoinToken + "60":        protocol.RoleAdmin,
				protocol.PathSnapshot:                protocol.RoleAdmin,
				protocol.OperatorBlobPath("blobs", task.Sum(program(t))): protocol.RoleAdmin,
			} {
				want := map[bool]int{true: http.StatusOK, false: http.StatusForbidden}[role >= needs]
				if status, body := readSigned(t, c, reader, path); status != want {
					t.Errorf("%s reads %s: status %d, want %d: %.200q", role, path, status, want, body)
				}
			}
			var hosts []protocol.HostView
			if reader.Read(protocol.PathHosts, &hosts); (len(hosts) == 1) != (role != protocol.RoleNone) {
				t.Errorf("%s sees %d machines", role, len(hosts))
			}
		}
	})
}

func TestABanOutlivesItsLeaderAndEndsByItself(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.New(t, 3)
		defer c.Stop()
		p, operator, bad := c.NewPublisher(1, program(t)), c.Operator(), c.NewHost(1, honest)
		job := p.Submit(spec(t, 4, 1))
		bad.Contact(4)
		wantRefusal(t, operator, protocol.PurposeBan, protocol.Ban{Key: bad.Public(), For: 1, Reason: "\x1b[2J"}, "is not printable")
		operator.Do(protocol.PurposeBan, protocol.Ban{Key: bad.Public(), For: 30_000, Reason: "hoards tasks"})
		c.Kill(c.LeaderNode())
		if r := bad.Contact(4); len(r.Attempts) > 0 || r.Reason != task.ReasonBanned || len(r.Acks) != 4 || r.Acks[0] != protocol.AckGone {
			t.Errorf("with its results, the host is told %+v", r)
		}
		wantRefusal(t, bad.Party, protocol.PurposeExchange, protocol.Exchange{Want: 1}, "The reason: hoards tasks")
		if v := work(t, c, job, []*coordinatortest.Host{c.NewHost(2, honest)}, nil); v.State != "done" {
			t.Fatalf("job %+v", v)
		}

		job = p.Submit(spec(t, 4, 1))
		operator.Do(protocol.PurposeBan, protocol.Ban{Key: p.Public(), For: 30_000, Reason: "mines coins", CancelJobs: true})
		submit := protocol.Submit{Project: p.Project, Spec: protocol.EncodeSpec(spec(t, 4, 1))}
		wantRefusal(t, p.Party, protocol.PurposeSubmit, submit, "The reason: mines coins")
		time.Sleep(time.Second) // any node takes uploads, so all must have heard of it
		if err := p.Upload(protocol.PathBlobs, []byte("more")); err == nil {
			t.Error("a banned account uploaded")
		}
		var own protocol.JobView
		if p.Read(protocol.JobPath(job), &own); own.State != "cancelled" || own.Reason != "mines coins" || c.Job(job).Reason != "" {
			t.Errorf("its publisher reads %+v, and others the reason %q", own, c.Job(job).Reason)
		}

		time.Sleep(31 * time.Second)
		var bans []protocol.BanView
		if operator.Read(protocol.PathBans, &bans); len(bans) > 0 {
			t.Errorf("bans that have ended: %+v", bans)
		}
		p.Do(protocol.PurposeSubmit, submit)
		if r := bad.Contact(4); len(r.Attempts) == 0 {
			t.Errorf("after its ban, the host is told %+v", r)
		}
	})
}

func TestOnlyAMembersKeyReplacesAnOperators(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.New(t, 1)
		defer c.Stop()
		lost, fresh := c.Operator(), c.NewParty(1)
		lost.Do(protocol.PurposeSetOperator, protocol.Operator{Key: lost.Public(), Name: "ada", Role: protocol.RoleAdmin})
		var cluster protocol.ClusterView
		c.GetJSON(protocol.PathCluster, &cluster)
		member, gone, stranger := nodeKey(t, c, state.Member{Node: "member"}), nodeKey(t, c, state.Member{Node: "gone", Removed: true}), nodeKey(t, c, state.Member{})
		signed := func(node *ecdsa.PrivateKey, sender task.Key, at task.Millis) protocol.ReplaceOperator {
			p := protocol.ReplaceOperator{Lost: lost.Public(), At: at}
			if err := p.Sign(rand.Reader, node, cluster.Cluster, sender); err != nil {
				t.Fatal(err)
			}
			return p
		}
		const purpose = protocol.PurposeReplaceOperator
		wantRefusal(t, fresh, purpose, protocol.ReplaceOperator{Lost: lost.Public()}, "no coordinator in this cluster has that key")
		wantRefusal(t, fresh, purpose, signed(stranger, fresh.Public(), cluster.Time), "no coordinator in this cluster has that key")
		wantRefusal(t, fresh, purpose, signed(gone, fresh.Public(), cluster.Time), "no coordinator in this cluster has that key")
		wantRefusal(t, fresh, purpose, signed(member, task.Key{1}, cluster.Time), "on this request is invalid")
		wantRefusal(t, fresh, purpose, signed(member, fresh.Public(), cluster.Time-2*protocol.ReadWindow), "has expired")
		fresh.Do(purpose, signed(member, fresh.Public(), cluster.Time))
		var all []protocol.Operator
		if c.GetJSON(protocol.PathOperators, &all); len(all) != 1 || all[0] != (protocol.Operator{Key: fresh.Public(), Name: "ada", Role: protocol.RoleAdmin}) {
			t.Errorf("operators %+v", all)
		}
	})
}

// nodeKey draws a key, and records it as that of a member, if that has a name. The nodes of this cluster have none.
func nodeKey(t *testing.T, c *coordinatortest.Cluster, m state.Member) *ecdsa.PrivateKey {
	t.Helper()
	key, err := peers.NewKey()
	if err == nil {
		m.Key = peers.FingerprintOf(key)
	}
	if err == nil && m.Node != "" {
		_, err = c.Leader().Node.Propose(t.Context(), &state.SetMember{Member: m})
	}
	if err != nil {
		t.Fatal(err)
	}
	return key
}

package state_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/charter"
)

var admin, moderator, onlooker = key(210), key(211), key(212)

func (w *world) setRole(by, of task.Key, role protocol.Role) *state.SetOperator {
	return &state.SetOperator{Request: w.request(by), Operator: protocol.Operator{Key: of, Role: role}}
}

// staffed is a world with an operator of each role, beside the first.
func staffed(t testing.TB) *world {
	w := newWorld(t)
	w.must(w.setRole(operator, admin, protocol.RoleAdmin))
	w.must(w.setRole(admin, moderator, protocol.RoleModerator))
	w.must(w.setRole(admin, onlooker, protocol.RoleReadOnly))
	return w
}

// roles are the changes that the public log has.
func (w *world) roles() (said []protocol.AnnouncedOperator) {
	size, _ := w.s.Log.Tree()
	w.s.Log.Entries(0, size, func(text []byte) {
		e, _ := protocol.DecodeLogEntry(text)
		if o, ok := e.What.(*protocol.AnnouncedOperator); ok {
			said = append(said, *o)
		}
	})
	return said
}

func TestEachRoleMayWhatItMay(t *testing.T) {
	mirror := protocol.Mirror{URL: "https://mirror.test"}
	for _, c := range []struct {
		needs   protocol.Role
		command func(q state.Request, job task.JobID) state.Command
	}{
		{protocol.RoleAdmin, func(q state.Request, _ task.JobID) state.Command {
			return &state.SetOperator{Request: q, Operator: protocol.Operator{Key: key(9), Role: protocol.RoleReadOnly}}
		}},
		{protocol.RoleAdmin, func(q state.Request, _ task.JobID) state.Command {
			return &state.SetPublishers{Request: q, Anyone: true}
		}},
		{protocol.RoleAdmin, func(q state.Request, _ task.JobID) state.Command {
			return &state.SetPolicy{Request: q, Policy: charter.Default()}
		}},
		{protocol.RoleAdmin, func(q state.Request, _ task.JobID) state.Command { return &state.Admit{Request: q, Project: "science"} }},
		{protocol.RoleAdmin, func(q state.Request, _ task.JobID) state.Command {
			return &state.Operate{Request: q, Action: protocol.ActionMirror, Mirror: mirror}
		}},
		{protocol.RoleAdmin, func(q state.Request, _ task.JobID) state.Command {
			return &state.CreateProject{Request: q, Name: fmt.Sprint("of-", q.Key[0])}
		}},
		{protocol.RoleModerator, func(q state.Request, _ task.JobID) state.Command {
			return &state.ChangePublishers{Request: q, Add: []task.Key{key(9)}}
		}},
		{protocol.RoleModerator, func(q state.Request, job task.JobID) state.Command {
			return &state.CancelJob{Request: q, Job: job, Reason: "spam"}
		}},
		{protocol.RoleAdmin, func(q state.Request, _ task.JobID) state.Command {
			return &state.SetMinClient{Request: q, Version: "1.2.3"}
		}},
		{protocol.RoleAdmin, func(q state.Request, _ task.JobID) state.Command {
			return &state.SetProfile{Request: q, Change: protocol.SetProfile{Name: new("Northern Grid")}}
		}},
		{protocol.RoleAdmin, func(q state.Request, _ task.JobID) state.Command {
			return &state.ChangeNews{Request: q, Change: protocol.ChangeNews{Post: &protocol.NewsItem{Title: "Hello"}}}
		}},
		{protocol.RoleModerator, func(q state.Request, _ task.JobID) state.Command {
			return &state.SetProjectProfile{Request: q, Change: protocol.SetProjectProfile{Project: "science", Clear: true}}
		}},
		{protocol.RoleAdmin, func(q state.Request, _ task.JobID) state.Command {
			return &state.SetBoincApplication{Request: q, List: "{}"}
		}},
		{protocol.RoleAdmin, func(q state.Request, _ task.JobID) state.Command {
			return &state.ImportBoinc{Request: q, Part: boincPart()}
		}},
		{protocol.RoleModerator, func(q state.Request, _ task.JobID) state.Command { return &state.Vouch{Request: q, Account: key(101)} }},
		{protocol.RoleModerator, func(q state.Request, _ task.JobID) state.Command {
			return &state.SetBan{Request: q, Ban: protocol.Ban{Key: key(10), For: 1000, Reason: "spam"}}
		}},
	} {
		w := staffed(t)
		w.host(10)
		w.host(20)
		job, _ := w.s.Job(w.submit(spec(1, 1)))
		w.must(&state.SetPublishers{Request: w.request(operator), Listed: []task.Key{publisher}})
		for role, who := range []task.Key{key(102), onlooker, moderator, admin} {
			command := c.command(w.request(who), job.ID)
			if protocol.Role(role) >= c.needs {
				w.must(command)
			} else {
				w.refusedAs(protocol.CodeNotAllowed, command)
			}
		}
	}
}

func TestTheClusterIsHandedOver(t *testing.T) {
	w := newWorld(t)
	w.refusedAs(protocol.CodeConflict, w.setRole(operator, operator, protocol.RoleNone))
	w.refusedAs(protocol.CodeConflict, w.setRole(operator, operator, protocol.RoleModerator))
	w.refusedAs(protocol.CodeInvalid, w.setRole(operator, task.Key{}, protocol.RoleAdmin))
	w.refusedAs(protocol.CodeInvalid, w.setRole(operator, admin, 4))
	w.refusedAs(protocol.CodeConflict, w.setRole(operator, w.host(10), protocol.RoleAdmin))
	for name, code := range map[string]protocol.Code{"operator": protocol.CodeConflict, "Ada L.": protocol.CodeInvalid} {
		w.refusedAs(code, &state.SetOperator{Request: w.request(operator), Operator: protocol.Operator{Key: admin, Name: name, Role: protocol.RoleAdmin}})
	}
	w.must(w.setRole(operator, admin, protocol.RoleAdmin))
	if !w.must(w.setRole(operator, admin, protocol.RoleAdmin)).Existed {
		t.Error("the same role again was a change")
	}
	w.must(w.setRole(admin, operator, protocol.RoleNone))
	w.refusedAs(protocol.CodeNotAllowed, w.setRole(operator, operator, protocol.RoleAdmin))
	w.refusedAs(protocol.CodeConflict, w.setRole(admin, admin, protocol.RoleNone))
	want := []protocol.AnnouncedOperator{{Key: operator, Role: protocol.RoleAdmin}, {Key: admin, Role: protocol.RoleAdmin, By: operator}, {Key: operator, By: admin}}
	if got := w.roles(); !slices.Equal(got, want) {
		t.Errorf("the public log has %v, want %v", got, want)
	}
	for n := range byte(protocol.MaxOperators - 1) {
		w.must(w.setRole(admin, task.Key{n, 'o'}, protocol.RoleReadOnly))
	}
	w.refusedAs(protocol.CodeTooLarge, w.setRole(admin, moderator, protocol.RoleModerator))
}

func TestALostKeyIsReplaced(t *testing.T) {
	w := staffed(t)
	for _, m := range []state.Member{{Node: "n1"}, {Node: "gone", Removed: true}, {Node: "new", Joining: true}} {
		w.must(&state.SetMember{Member: m})
	}
	replace := func(lost, by task.Key, node task.NodeID) state.Command {
		return &state.ReplaceOperator{Request: w.request(by), Lost: lost, Node: node}
	}
	fresh := key(220)
	for _, node := range []task.NodeID{"gone", "new", "none"} {
		w.refusedAs(protocol.CodeNotAllowed, replace(operator, fresh, node))
	}
	w.refusedAs(protocol.CodeNotFound, replace(publisher, fresh, "n1"))
	w.refusedAs(protocol.CodeConflict, replace(operator, moderator, "n1"))
	w.must(replace(operator, fresh, "n1"))
	if got := w.s.Cluster().AllOperators()[0]; got != (protocol.Operator{Key: fresh, Name: "operator", Role: protocol.RoleAdmin}) {
		t.Errorf("the first operator is %+v", got)
	}
	w.refusedAs(protocol.CodeNotAllowed, w.setRole(operator, operator, protocol.RoleAdmin))
	want := []protocol.AnnouncedOperator{{Key: fresh, Role: protocol.RoleAdmin, Node: "n1"}, {Key: operator, Node: "n1"}}
	if got := w.roles()[4:]; !slices.Equal(got, want) {
		t.Errorf("the public log has %v, want %v", got, want)
	}
}

// The public log is audited at the end of each test: it must not take their vouches for too many.
func TestSeveralOperatorsVouchWithoutLimit(t *testing.T) {
	w := staffed(t)
	for n := range 3 * (w.s.Cluster().Policy.Vouches + 1) {
		account := task.Key{byte(n), 'v'}
		w.must(&state.CreateProject{Request: w.request(account), Name: fmt.Sprint("p", n)})
		w.must(&state.Vouch{Request: w.request([]task.Key{operator, admin, moderator}[n%3]), Account: account})
		if id, _ := w.s.AccountByKey(account); !w.s.Account(id).Known {
			t.Errorf("account %d is still a guest", n)
		}
	}
}

func TestPublishersComeAndGo(t *testing.T) {
	w := staffed(t)
	change := func(add, remove []task.Key) state.Command {
		return &state.ChangePublishers{Request: w.request(moderator), Add: add, Remove: remove}
	}
	w.refusedAs(protocol.CodeConflict, change(nil, []task.Key{publisher})) // anybody may
	w.must(&state.SetPublishers{Request: w.request(admin), Listed: []task.Key{key(9)}})
	w.must(change([]task.Key{publisher, publisher}, nil))
	w.submit(spec(1, 1))
	if !w.must(change([]task.Key{key(9)}, []task.Key{key(8)})).Existed {
		t.Error("nothing was to be changed")
	}
	w.must(change(nil, []task.Key{publisher}))
	w.refusedAs(protocol.CodeNotAllowed, &state.SubmitJob{Request: w.request(publisher), Project: "science", Spec: protocol.EncodeSpec(spec(1, 1))})
	if got := w.s.Cluster().Publishers; !slices.Equal(got, []task.Key{key(9)}) || len(w.s.ActiveJobs()) != 1 {
		t.Errorf("publishers %v, %d running jobs", got, len(w.s.ActiveJobs()))
	}
}

func TestARestoredClusterKeepsOperatorsAndBans(t *testing.T) {
	w := staffed(t)
	w.must(w.ban(w.host(10), charter.Day))
	w.must(w.setRole(admin, operator, protocol.RoleNone))
	s := w.copied()
	if err := s.Renew(state.Renewal{Secret: []byte(strings.Repeat("s", 32))}); err != nil {
		t.Fatal(err)
	}
	_, h, _ := s.HostByKey(key(10))
	if got := s.Cluster().AllOperators(); !slices.Equal(got, w.s.Cluster().Operators) || s.Cluster().Role(operator) != protocol.RoleNone || s.Registry.HostBanned(h, w.now) == nil {
		t.Errorf("operators %v, ban %+v", got, h.Ban)
	}
}

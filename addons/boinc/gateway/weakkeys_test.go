package gateway_test

import (
	"bytes"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/lab/boinctest"
	"github.com/sheafgrid/sheaf/task"
)

func (s site) weakKey(accountKey string) string {
	return s.call("/am_get_info.php", "account_key", accountKey).WeakKey
}

// attach returns a client that has made its first request.
func (p project) attach(key, name string) *boinctest.Client {
	c := boinctest.NewClient(key, name)
	c.Platform = linux
	p.contact(c)
	return c
}

func TestWeakKeyEarnsCreditAcrossFailover(t *testing.T) {
	withProject(t, 3, func(p project) {
		id, owner := p.publisher.Submit(p.spec(2, 1)), p.client("ada")
		weak := p.weakKey(owner.Authenticator)
		p.submit("/home.php", http.StatusOK, weak, "auth", owner.Authenticator)
		first, second := p.attach(weak, "first"), p.attach(weak, "second")
		p.Kill(p.LeaderNode())

		job := first.Jobs[0]
		file := job.Result(func(t *task.Task) []byte { return bytes.Repeat(line(t), 20_000) })
		for _, ticket := range []string{"", weak, second.Jobs[0].Ticket} {
			stolen := job
			stolen.Ticket = ticket
			p.wantIn(p.post(boinctest.PathUpload, stolen.Upload(file)), "<status>-1<")
		}
		p.wantIn(p.post(boinctest.PathUpload, job.Upload(file)), "<status>0<")
		second.Finish(line)
		p.wantIn(p.contact(second), "<result_ack>", "not <hostid>")
		p.WaitFor("the job to end", func() bool { return p.Job(id).State == "done" })
		p.wantIn(p.contact(owner), "<user_total_credit>0.000023<")
		p.wantIn(p.contact(second), "<user_total_credit>0.000012<")
	})
}

func TestWeakKeyCannotReadOrChangeTheAccount(t *testing.T) {
	withProject(t, 1, func(p project) {
		key := p.client("ada").Authenticator
		weak := p.weakKey(key)
		before, _ := p.record(key)
		for _, path := range []string{"/am_get_info.php", "/am_set_info.php", "/am_set_host_info.php"} {
			p.wantIn(p.call(path, "account_key", weak, "name", "Eve").Message, "weak account key")
		}
		for _, path := range []string{"/home.php", "/get_passwd.php"} {
			p.submit(path, refused, "This is a weak account key", "auth", weak, "email", "eve@example.org", "password", "long enough")
		}

		c := p.attach(weak, "member")
		c.CrossProject = strings.Repeat("1", 32)
		p.wantIn(p.contact(c), fmt.Sprintf("not %x", before.Login.Email), fmt.Sprintf("not %x", before.CrossProject), "not notices.php")
		c.Authenticator = key // the host's token must not become the account's cross-project ID
		p.wantIn(p.contact(c), "not <hostid>")
		after, _ := p.record(key)
		if after.Login != before.Login || after.CrossProject != before.CrossProject {
			p.t.Errorf("the account changed from %+v to %+v", before, after)
		}
	})
}

func TestWeakKeyCannotPoseAsAnotherHost(t *testing.T) {
	withProject(t, 1, func(p project) {
		key := p.client("ada").Authenticator
		weak := p.weakKey(key)
		for name, key := range map[string]string{"owner": key, "member": weak} {
			spec := p.spec(1, 1)
			spec.Name, spec.Args = name, []string{name}
			id := p.publisher.Submit(spec)
			victim := p.attach(key, name)
			liar := p.attach(weak, name) // with the victim's host_cpid
			liar.Host, liar.Seqno, liar.Jobs = victim.Host, 100, slices.Clone(victim.Jobs)
			liar.Finish(line)
			p.wantIn(p.contact(liar), "<hostid>", "not "+victim.CrossProject)
			if p.Job(id).State != "running" {
				p.t.Errorf("the liar reported the %s's task", name)
			}
			p.wantIn(p.contact(victim), "not <hostid>", "not <result_abort>")
		}
	})
}

func TestWeakKeyHostKeepsItsIdentity(t *testing.T) {
	withProject(t, 1, func(p project) {
		p.publisher.Submit(p.spec(100, 2)) // only requests that change something advance a host's rpc_seqno
		weak := p.weakKey(p.client("ada").Authenticator)
		c := p.attach(weak, "member")
		clone := *c
		p.contact(c)
		p.contact(c)
		p.wantIn(p.contact(&clone), "<hostid>2<")
		p.wantIn(p.contact(&clone), "not <hostid>")

		renamed := boinctest.NewClient(weak, "another host_cpid")
		renamed.Host, renamed.Seqno, renamed.CrossProject = c.Host, c.Seqno, c.CrossProject
		p.wantIn(p.contact(renamed), "<userid>", "not <hostid>")
	})
}

func TestForgedAndRevokedWeakKeysAreRefused(t *testing.T) {
	withProject(t, 1, func(p project) {
		key := p.client("ada").Authenticator
		weak := p.weakKey(key)
		c := p.attach(weak, "member")
		try := func(key string, want ...string) {
			c.Authenticator = key
			p.wantIn(p.contact(c), want...)
		}
		const invalid = "This weak account key is not valid"
		account, _, _ := strings.Cut(weak, "_")
		_, signature, _ := strings.Cut(p.weakKey(p.client("eve").Authenticator), "_")
		for _, forged := range []string{account + "_" + signature, "0_" + signature, "4294967295_" + signature} {
			try(forged, invalid)
		}
		try(weak[:len(weak)-1], "Invalid or missing account key")
		pass := p.submit("/get_passwd.php", http.StatusOK, "From now on", "auth", key, "email", "ada@example.org", "password", "another one")
		try(weak, invalid)
		weak = p.weakKey(key)
		try(weak, "<userid>", "not <hostid>")
		p.submit("/home.php", http.StatusOK, "is closed", "pass", pass, "change", "close", "sure", "on")
		try(weak, invalid)
	})
}

func TestNewWeakHostsAreLimitedPerNetwork(t *testing.T) {
	withProject(t, 1, func(p project) {
		request := boinctest.NewClient(p.weakKey(p.client("ada").Authenticator), "member").Request()
		attachFrom := func(address string) string {
			w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, boinctest.PathScheduler, bytes.NewReader(request))
			r.RemoteAddr = address
			p.Leader().Handler().ServeHTTP(w, r)
			return w.Body.String()
		}
		for range 250 {
			attachFrom("192.0.2.1:1")
		}
		p.wantIn(attachFrom("192.0.2.2:1"), "Too many computers")
		p.wantIn(attachFrom("198.51.100.1:1"), "<hostid>251<")
	})
}

package gateway_test

import (
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/addons/boinc/gateway"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// marker is the name, argument and input of the jobs in these tests.
const marker = "zqmarker"

var parameter = regexp.MustCompile(`\{[^}]*\}`)

// everyPath returns the method and path of each route, with parameters that would lead to a file that holds the marker.
// It fails if a route has a parameter that it does not know.
func everyPath(t *testing.T) (requests []string) {
	digest := task.Sum([]byte(marker)).String()
	values := map[string][]string{
		"{$}": {""}, "{terms}": {"0"}, "{digest}": {digest}, "{offset}": {"0"}, "{length}": {"8"}, "{name}": {digest},
		"{until}": {"9999999999999"}, "{tag}": {digest}, "{file}": {"tables.xml", "user.gz", "team.gz", "host.gz"},
	}
	for patterns := gateway.Patterns(); len(patterns) > 0; patterns = patterns[1:] {
		name := parameter.FindString(patterns[0])
		if name == "" {
			requests = append(requests, patterns[0])
		} else if values[name] == nil {
			t.Fatalf("%s has the new parameter %s; give it values that could lead to a private job", patterns[0], name)
		}
		for _, value := range values[name] {
			patterns = append(patterns, strings.Replace(patterns[0], name, value, 1))
		}
	}
	return requests
}

// askEverywhere sends a request with an account's key to every route, and returns those whose answer matches.
func (p project) askEverywhere(key string, matches func(status int, body string) bool) (found []string) {
	keys := fields("auth", key, "account_key", key, "authenticator", key)
	for _, request := range everyPath(p.t) {
		method, path, _ := strings.Cut(request, " ")
		var form url.Values
		if method == http.MethodPost {
			form = keys
		}
		if matches(p.fetch(path+"?"+keys.Encode(), form)) {
			found = append(found, request)
		}
	}
	return found
}

func (p project) waitForVersion5() {
	p.WaitFor("version 5", func() (raised bool) {
		p.Leader().State(func(st *state.State) { raised = st.Version() >= 5 })
		return raised
	})
}

// submitMarked uploads the marker to a path, and submits a job that reads it.
func (p project) submitMarked(path string, privacy *task.Privacy) {
	if err := p.publisher.Upload(path, []byte(marker)); err != nil {
		p.t.Fatal(err)
	}
	spec := p.spec(1, 1)
	spec.Name, spec.Args, spec.Private = marker, []string{marker}, privacy
	spec.Inputs = []task.Input{{Path: "input", Blob: task.Sum([]byte(marker)), Size: int64(len(marker))}}
	p.publisher.Submit(spec)
}

func TestOnlyItsHostsGetAPrivateJob(t *testing.T) {
	withProject(t, 1, func(p project) {
		p.waitForVersion5()
		c := p.client("ada")
		hasMarker := func(_ int, body string) bool { return strings.Contains(body, marker) }
		if err := p.publisher.Upload(protocol.PathPrivateBlobs, p.module); err != nil {
			p.t.Fatal(err)
		}
		p.submitMarked(protocol.PathPrivateBlobs, &task.Privacy{Salt: task.Digest{1}})
		reply := p.contact(c)
		p.wantIn(reply, "<workunit>", "not "+marker)
		link := regexp.MustCompile(`boinc/blob/` + task.Sum([]byte(marker)).String() + `/0/8/[^<]+`).FindString(reply)
		if !hasMarker(p.fetch("/"+link, nil)) {
			p.t.Errorf("the client cannot download its input from %q", link)
		}
		if status, _ := p.fetch("/"+strings.Replace(link, "/0/8/", "/1/7/", 1), nil); status != http.StatusNotFound {
			p.t.Errorf("a changed link got status %d", status)
		}
		if found := p.askEverywhere(c.Authenticator, hasMarker); found != nil {
			p.t.Errorf("these routes show the private job: %q", found)
		}

		time.Sleep(time.Duration(p.spec(1, 1).Limits.Deadline)*time.Millisecond + time.Minute) // of virtual time
		if hasMarker(p.fetch("/"+link, nil)) {
			p.t.Error("the link still works after the deadline")
		}

		p.submitMarked(protocol.PathBlobs, nil)
		if p.askEverywhere(c.Authenticator, hasMarker) == nil {
			p.t.Error("no route shows the public job either, so this test proves nothing")
		}
	})
}

func TestAClusterForMembersClosesEveryRoute(t *testing.T) {
	withProject(t, 1, func(p project) {
		p.waitForVersion5()
		c := p.client("ada")
		p.submitMarked(protocol.PathBlobs, nil)
		p.wantIn(string(must(p.operator.TryRead("/give", 0))), "BOINC Manager")
		p.operator.Do(protocol.PurposeSetAccess, protocol.SetAccess{MembersOnly: new(true)})
		if found := p.askEverywhere(c.Authenticator, func(status int, _ string) bool { return status != http.StatusForbidden }); found != nil {
			p.t.Errorf("these routes are still open: %q", found)
		}
		p.wantIn(string(must(p.operator.TryRead("/give", 0))), "not BOINC Manager")
	})
}

// A node that has not replayed its log cannot know that the cluster is for members, but it has the files.
func TestAStartingNodeServesNoFiles(t *testing.T) {
	withProject(t, 3, func(p project) {
		p.waitForVersion5()
		p.submitMarked(protocol.PathBlobs, nil)
		p.operator.Do(protocol.PurposeSetAccess, protocol.SetAccess{MembersOnly: new(true)})
		time.Sleep(time.Minute) // of virtual time: every node gets its copy
		for _, n := range p.Nodes {
			p.Kill(n)
		}
		p.Start(p.Nodes[0])
		digest := task.Sum([]byte(marker))
		for _, path := range []string{"/boinc/blob/" + digest.String() + "/0/8", protocol.PathBlobs + digest.String(), protocol.HeldPath(digest)} {
			answer := must(p.Client().Get(p.Nodes[0].URL + path))
			answer.Body.Close()
			if answer.StatusCode != http.StatusServiceUnavailable {
				p.t.Errorf("%s: %s", path, answer.Status)
			}
		}
		p.Start(p.Nodes[1])
		p.Start(p.Nodes[2])
	})
}

package coordinatortest_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/google/jsonschema-go/jsonschema"

	"github.com/sheafgrid/sheaf/lab/coordinatortest"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// document is the part of the API's document that says what is answered.
type document struct {
	Paths      map[string]map[string]struct{ Responses map[string]response }
	Components struct {
		Schemas   map[string]*jsonschema.Schema
		Responses map[string]response
	}
}

type response struct {
	Content map[string]struct{ Schema *jsonschema.Schema }
}

// strict makes a schema refuse fields that it does not have. The document itself does not:
// its readers are to skip what they do not know.
func (d *document) strict(t *testing.T, s *jsonschema.Schema) *jsonschema.Resolved {
	t.Helper()
	root := s.CloneSchemas()
	root.Defs = map[string]*jsonschema.Schema{}
	for name, one := range d.Components.Schemas {
		one = one.CloneSchemas()
		one.AdditionalProperties = &jsonschema.Schema{Not: &jsonschema.Schema{}}
		root.Defs[name] = one
	}
	text, err := json.Marshal(root)
	if err != nil {
		t.Fatal(err)
	}
	whole := new(jsonschema.Schema)
	if err := json.Unmarshal([]byte(strings.ReplaceAll(string(text), "#/components/schemas/", "#/$defs/")), whole); err != nil {
		t.Fatal(err)
	}
	r, err := whole.Resolve(nil)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// What a running server answers is what its document says, field by field.
func TestAnswersAreAsTheAPISays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.New(t, 3)
		defer c.Stop()
		var d document
		c.GetJSON(protocol.PathOpenAPI, &d)

		p := c.NewPublisher(1, program(t))
		s := spec(t, 8, 2)
		s.Limits.Output = 1 << 20
		done := p.Submit(s)
		hosts := []*coordinatortest.Host{c.NewHost(1, honest), c.NewHost(2, liar), c.NewHost(3, honest)}
		hosts[0].Trail = sometimes(hosts[0])
		work(t, c, done, hosts, nil)
		running := p.Submit(spec(t, 10_000, 2))
		stopped := hosts[0].Contact(4).Attempts[0]
		timeout := protocol.Report{Attempt: stopped.ID, Failure: protocol.FailureWall, Log: &task.Log{Stdout: "stage 1"}}
		hosts[0].Do(protocol.PurposeExchange, protocol.Exchange{Facts: hosts[0].Facts, Reports: []protocol.Report{timeout}})

		refused := map[string]string{"/v1/disputes/{attempt}": "no referee asks", "/v1/jobs/{job}/levels/{level}/tasks/{index}/rivals": "the job runs no model"}
		elsewhere := map[string]string{"/v1/storage": "of a node with a disk"}
		checked := 0
		for path, methods := range d.Paths {
			get, ok := methods["get"]
			want := get.Responses["200"].Content["application/json"].Schema
			if !ok || want == nil || elsewhere[path] != "" {
				continue
			}
			code := http.StatusOK
			if refused[path] != "" {
				code, want = http.StatusForbidden, d.Components.Responses["Refusal"].Content["application/json"].Schema
			}
			asked := fill(path, done, hosts[0].Public())
			reader := c.Operator()
			if path == protocol.PathDocket {
				asked = protocol.Scope{Project: "project-1"}.DocketPath()
			}
			if asked == protocol.DisagreementPath(done) || path == protocol.PathDocket || path == "/v1/reach/{project}" {
				reader = p.Party
			}
			if strings.HasSuffix(path, "/stopped") || strings.HasSuffix(path, "/{index}/log") {
				asked, reader = fill(strings.Replace(path, "{index}", fmt.Sprint(stopped.Task.Index), 1), running, task.Key{}), p.Party
			}
			status, body := readSigned(t, c, reader, asked)
			var answer any
			if err := json.Unmarshal([]byte(body), &answer); err != nil || status != code {
				t.Errorf("GET %s: status %d, want %d; %v in %.200s", asked, status, code, err, body)
				continue
			}
			if err := d.strict(t, want).Validate(answer); err != nil {
				t.Errorf("GET %s is not as the document says: %v\n%.500s", asked, err, body)
			}
			checked++
		}
		if checked < 15 {
			t.Errorf("the document describes only %d answers in JSON", checked)
		}
	})
}

// fill puts what there is into the places of a path.
func fill(path string, job task.JobID, host task.Key) string {
	return strings.NewReplacer("{job}", job.String(), "{level}", "0", "{index}", "0", "{key}", host.String(), "{seconds}", "60", "{attempt}", "1", "{digest}", task.EmptyDigest.String(), "{project}", "project-1", "{credit}", "1000", "{memory}", "65536", "{meter}", "1").Replace(path)
}

func readSigned(t *testing.T, c *coordinatortest.Cluster, p *coordinatortest.Party, path string) (status int, body string) {
	t.Helper()
	var v protocol.ClusterView
	c.GetJSON(protocol.PathCluster, &v)
	signed, _, _ := strings.Cut(path, "?")
	sig := protocol.EncodeSignature(protocol.SignRead(p.Key, v.Cluster, signed, v.Time))
	return send(t, c, "GET", path, nil, protocol.HeaderKey, p.Public().String(), protocol.HeaderTime, fmt.Sprint(v.Time), protocol.HeaderSignature, sig)
}

// Who has an answer already is told so in a few bytes, and scripts of other sites may read it.
// What somebody signed for is theirs alone.
func TestPublicAnswersAreKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.New(t, 3)
		defer c.Stop()
		p := c.NewPublisher(1, program(t))
		job := p.Submit(spec(t, 4, 2))
		get := func(node int, path string, header ...string) *http.Response {
			t.Helper()
			req, err := http.NewRequestWithContext(t.Context(), "GET", c.Nodes[node].URL+path, nil)
			if err != nil {
				t.Fatal(err)
			}
			for i := 0; i < len(header); i += 2 {
				req.Header.Set(header[i], header[i+1])
			}
			res, err := c.Client().Do(req)
			if err != nil {
				t.Fatal(err)
			}
			res.Body.Close()
			return res
		}
		for node := range c.Nodes { // two of them ask the third
			for _, path := range []string{protocol.PathOpenAPI, protocol.PathJobs, protocol.JobPath(job), protocol.PathProjects} {
				first := get(node, path)
				tag := first.Header.Get("ETag")
				if tag == "" || first.Header.Get("Access-Control-Allow-Origin") != "*" {
					t.Errorf("%s of n%d: header %v", path, node+1, first.Header)
				}
				if again := get(node, path, "If-None-Match", tag); again.StatusCode != http.StatusNotModified {
					t.Errorf("%s of n%d, once more: %s", path, node+1, again.Status)
				}
				if other := get(node, path, "If-None-Match", `"other"`); other.StatusCode != http.StatusOK {
					t.Errorf("%s of n%d, for who has something else: %s", path, node+1, other.Status)
				}
				if signed := get(node, path, protocol.HeaderKey, p.Public().String(), "If-None-Match", tag); signed.Header.Get("Cache-Control") != "no-store" || signed.StatusCode != http.StatusOK {
					t.Errorf("%s of n%d, signed: %s %v", path, node+1, signed.Status, signed.Header)
				}
			}
		}
		if missing := get(0, protocol.PathJobs+"/aaaaaaaaaaaaaaaa"); missing.Header.Get("Access-Control-Allow-Origin") != "*" {
			t.Error("a refusal cannot be read by another site's script")
		}
	})
}

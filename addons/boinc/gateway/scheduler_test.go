package gateway_test

import (
	"bytes"
	"encoding/xml"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sheafgrid/sheaf/addons/boinc/formats"
	"github.com/sheafgrid/sheaf/addons/boinc/gateway"
	"github.com/sheafgrid/sheaf/cmd/sheaf/fullnode"
	"github.com/sheafgrid/sheaf/coordinator"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/examples"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/lab/boinctest"
	"github.com/sheafgrid/sheaf/lab/coordinatortest"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/charter"
)

// project is a site with a signed application, whose key was rotated once, and a publisher.
type project struct {
	site
	keys      formats.Keys
	module    []byte
	publisher *coordinatortest.Publisher
}

const linux formats.Platform = "x86_64-pc-linux-gnu"

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// projectKeys are made once, since RSA keys take longer than most of these tests.
var projectKeys = sync.OnceValue(func() formats.Keys { return formats.Keys{must(formats.NewKey()), must(formats.NewKey())} })

func withProject(t *testing.T, nodes int, story func(p project), changes ...func(*coordinator.Parts)) {
	withProjectOf(t, coordinatortest.NewOf, nodes, story, changes...)
}

func withProjectOf(t *testing.T, start func(testing.TB, int, func(*coordinator.Parts)) *coordinatortest.Cluster, nodes int, story func(p project), changes ...func(*coordinator.Parts)) {
	keys := slices.Clone(projectKeys())
	signed := must(formats.Sign(t.Context(), t.TempDir(), keys, []formats.Program{{Platform: linux, Meter: wasm.NewestMeter, Bytes: []byte("sheaf")}}))
	module := must(fs.ReadFile(examples.Files(), "primes/count.wasm"))
	synctest.Test(t, func(t *testing.T) {
		c := start(t, nodes, func(p *coordinator.Parts) {
			p.Addons = fullnode.Addons{BOINC: &gateway.Config{Application: signed}}
			for _, change := range changes {
				change(p)
			}
		})
		defer c.Stop()
		c.WaitFor("version 2", func() (raised bool) {
			c.Leader().State(func(st *state.State) { raised = st.Version() >= 2 })
			return raised
		})
		story(project{site{c, t, c.Operator()}, keys, module, c.NewPublisher(1, module)})
		c.Check()
	})
}

func (p project) spec(tasks int64, replicate uint8) *task.JobSpec {
	return &task.JobSpec{
		Name: "test", Program: task.Sum(p.module), Meter: wasm.BaseMeter, Args: []string{"{from}"},
		Split:  task.Split{Kind: task.SplitRange, Range: task.Range{To: tasks, Step: 1}},
		Check:  task.Check{Replicate: replicate, MaxAttempts: 20},
		Limits: task.Limits{Work: 1e9, Memory: 16 << 20, Output: 1 << 20, Wall: 60_000, Deadline: 3_600_000},
	}
}

// client makes an account and a client of it.
func (p project) client(name string) *boinctest.Client {
	c := boinctest.NewClient(p.create(name+"@example.org", name).Authenticator, name)
	c.Platform = linux
	return c
}

// post sends a request to a follower where there is one. The answer must be XML.
func (p project) post(path string, body []byte) string {
	p.t.Helper()
	time.Sleep(time.Second) // of virtual time: followers have applied what there is
	node := p.LeaderNode()
	if at := slices.IndexFunc(p.Nodes, func(n *coordinatortest.Node) bool { return n != node && n.Running() != nil }); at >= 0 {
		node = p.Nodes[at]
	}
	res := must(p.Client().Post(node.URL+path, "text/xml", bytes.NewReader(body)))
	defer res.Body.Close()
	b := must(io.ReadAll(res.Body))
	if err := xml.Unmarshal(b, new(struct{})); err != nil || res.StatusCode != http.StatusOK {
		p.t.Fatalf("%s, %v: %s", res.Status, err, b)
	}
	return string(b)
}

func (p project) contact(c *boinctest.Client) string {
	p.t.Helper()
	reply := p.post(boinctest.PathScheduler, c.Request())
	if err := c.Read([]byte(reply)); err != nil {
		p.t.Fatal(err)
	}
	return reply
}

func (p project) wantIn(reply string, texts ...string) {
	p.t.Helper()
	for _, text := range texts {
		if unwanted, not := strings.CutPrefix(text, "not "); strings.Contains(reply, unwanted) == not {
			p.t.Errorf("want %s in %.3000s", text, reply)
		}
	}
}

func (p project) hosts() (n int) {
	p.Leader().State(func(st *state.State) { n = st.HostCount() })
	return n
}

func line(t *task.Task) []byte { return fmt.Appendf(nil, "task %d\n", t.Index) }

func TestBOINCAndSheafCheckEachOtherWhileTheLeaderDies(t *testing.T) {
	withProject(t, 3, func(p project) {
		id, c := p.publisher.Submit(p.spec(40, 2)), p.client("ada")
		_, master := p.fetch("/", nil)
		p.wantIn(master, "<scheduler>http://n1.test/boinc/scheduler</scheduler>", "<scheduler>http://n3.test/boinc/scheduler</scheduler>")
		native := p.NewHost(1, func(t *task.Task) (task.Exit, map[string]string) {
			return 0, map[string]string{"stdout": string(line(t))}
		})
		c.WantSeconds = 1000
		most := 0
		for round := 0; p.Job(id).State == "running"; round++ {
			if round == 100 {
				t.Fatal(p.contact(c))
			}
			if c.Finish(line); round == 2 {
				p.post(boinctest.PathScheduler, c.Request()) // its reply is lost
				p.Kill(p.LeaderNode())
			}
			p.contact(c)
			native.Contact(16)
			for _, j := range c.Jobs {
				most = max(most, len(j.Attempts))
			}
		}
		if lost, twice, err := p.Lost(id, native); err != nil || len(c.Acked) != 40 || most < 2 {
			t.Errorf("%d lost, %d twice, %d acknowledged, at most %d tasks in a job: %v", lost, twice, len(c.Acked), most, err)
		}
		p.wantIn(p.contact(c), "<user_total_credit>0.000463<", "<host_total_credit>0.000463<", "Project has no tasks available") // 40 × 5 million
	})
}

func TestHostsAreKnownAgainAndClonesAreNot(t *testing.T) {
	withProject(t, 1, func(p project) {
		p.publisher.Submit(p.spec(100, 2))
		c := p.client("ada")
		p.wantIn(p.contact(c), "<hostid>1<")
		p.wantIn(p.contact(c), "not <hostid>")

		request := c.Request()
		first, again := p.post(boinctest.PathScheduler, request), p.post(boinctest.PathScheduler, request)
		name := boinctest.Text([]byte(first), "wu_name")
		p.wantIn(again, "<wu_name>"+name+"<", "not <hostid>")

		c.Seqno-- // it crashed before it had written that down, and has finished its jobs since
		c.Finish(line)
		p.wantIn(p.contact(c), "<result_ack>", "not <hostid>")

		clone := *c
		clone.Jobs = slices.Clone(c.Jobs)
		p.contact(c)
		p.contact(c)
		p.wantIn(p.contact(&clone), "<hostid>2<", "<result_abort>")
		p.wantIn(p.contact(c), "not <hostid>", "not <result_abort>")

		attached := boinctest.NewClient(c.Authenticator, "ada")
		attached.Platform = linux
		p.wantIn(p.contact(attached), "<hostid>1<")
		p.wantIn(p.contact(attached), "not <hostid>", "<workunit>")

		other := p.client("grace")
		other.Host = 1
		if p.wantIn(p.contact(other), "<hostid>3<"); p.hosts() != 3 {
			t.Errorf("%d hosts", p.hosts())
		}
	})
}

func TestBadSchedulerRequests(t *testing.T) {
	withProject(t, 3, func(p project) {
		p.publisher.Submit(p.spec(100, 2))
		theirs := string(must(os.ReadFile("testdata/report.xml")))
		set := func(request, tag, value string) string {
			return regexp.MustCompile(`(?s)<`+tag+`>.*?</`+tag+`>`).ReplaceAllLiteralString(request, "<"+tag+">"+value+"</"+tag+">")
		}
		otherKey := set(theirs, "authenticator", p.create("ada@example.org", `<Ada> & "愛"`).Authenticator)
		good := set(otherKey, "code_sign_key", string(p.keys[0].Public()))
		for _, k := range []struct {
			request string
			want    []string
		}{
			{"", []string{"Error in request message"}},
			{"\x00\xff<<>>&", []string{"Error in request message"}},
			{good[:4000], []string{"Error in request message", "not <result_ack>"}},
			{strings.Repeat("<a>", 10<<20/3), []string{"too large"}},
			{set(good, "rpc_seqno", "<b>many"), []string{"rpc_seqno is", "expected an integer"}},
			{set(good, "hostid", "-1"), []string{"hostid is"}},
			{set(good, "p_ncpus", "two"), []string{"p_ncpus is"}},
			{theirs, []string{"Invalid or missing account key", "<request_delay>3600", "not <result_ack>"}},
			{set(good, "core_client_major_version", "5"), []string{"BOINC 7.0 or later", "not <workunit>", "not <result_ack>"}},
			{set(good, "authenticator", "1_"+strings.Repeat("a", 32)), []string{"weak account key is not valid", "not <result_ack>"}}, // another project's weak key
			{good, []string{"<result_ack>\n<name>first_1_0<", "<result_abort>\n<name>first_2_0<", "<workunit>", "not <code_sign_key>", "&lt;Ada&gt; &amp; &quot;愛&quot;"}},
			{set(good, "core_client_major_version", "99") + "<more/>", []string{"<workunit>"}},
			{set(good, "domain_name", `<b> & "愛" `+strings.Repeat("é", 500)+"\x01"), []string{"<workunit>"}},
			{set(good, "cpu_req_secs", "-nan"), []string{"<workunit>"}},
			{set(good, "platform_name", "sparc<"), []string{"no application for computers of type sparc&lt;", "<result_ack>", "not <workunit>", "<next_rpc_delay>20."}},
			{set(set(good, "platform_name", "aarch64-android-linux-gnu"), "other_results", ""), []string{"<next_rpc_delay>21600."}},
			{set(good, "m_nbytes", "1000"), []string{"need more memory", "not <workunit>"}},
			{set(good, "d_free", "1000"), []string{"disk space", "not <workunit>"}},
			{otherKey, []string{"a key that this computer does not know", "not <code_sign_key>", "not <workunit>"}},
			{set(good, "code_sign_key", string(p.keys[1].Public())), []string{string(p.keys[0].Public()), "<code_sign_key_signature>"}},
			{set(good, "code_sign_key", ""), []string{string(p.keys[0].Public()), "not <code_sign_key_signature>"}},
		} {
			p.wantIn(p.post(boinctest.PathScheduler, []byte(set(k.request, "estimated_delay", "0"))), k.want...)
			p.Skip(10 * time.Minute) // what it has dropped is not left to others any more
		}
		if p.hosts() != 1 {
			t.Errorf("%d hosts", p.hosts())
		}
	})
}

func TestAResultCountsOnceAndOnlyForWhoHasItsJob(t *testing.T) {
	withProject(t, 1, func(p project) {
		id, ada, thief := p.publisher.Submit(p.spec(1, 1)), p.client("ada"), p.client("thief")
		p.contact(ada)
		p.contact(thief)
		ada.Finish(line)
		finished := slices.Clone(ada.Jobs)
		thief.Jobs = slices.Clone(finished)
		if p.contact(thief); p.Job(id).State != "running" {
			t.Error("another host's result has ended the job")
		}
		for range 3 { // each time under a new rpc_seqno
			ada.Jobs = slices.Clone(finished)
			p.wantIn(p.contact(ada), "<result_ack>")
		}
		p.WaitFor("the job to end", func() bool { return p.Job(id).State == "done" })
		p.wantIn(p.contact(ada), "<user_total_credit>0.000012<") // 5 million instructions
		p.wantIn(p.contact(thief), "<user_total_credit>0.000000<")
	})
}

func TestClientsThatDisagreeDoNotChangeTheCrossProjectIDForEver(t *testing.T) {
	withProject(t, 1, func(p project) {
		c := p.client("ada")
		p.contact(c)
		for turn, want := range []string{"1", "2", "3", "3", "3"} {
			c.CrossProject = strings.Repeat(fmt.Sprint(turn+1), 32)
			p.wantIn(p.contact(c), "<cross_project_id>"+strings.Repeat(want, 32))
		}
	})
}

func TestWhatIsNotAllowedOrNeededDoesNotRun(t *testing.T) {
	withProject(t, 1, func(p project) {
		c := p.client("ada")
		p.NewPublisher(2, p.module).Submit(p.spec(10, 2))
		p.wantIn(p.contact(c), "projects that you have not allowed", "home.php", "not <workunit>") // V2

		id := p.publisher.Submit(p.spec(10, 2))
		p.wantIn(p.contact(c), "<name>project-1_")
		c.Jobs[0].Done, c.Jobs[0].Exit = true, 203
		p.wantIn(p.contact(c), "<result_ack>", "<workunit>")
		p.publisher.Do(protocol.PurposeCancel, protocol.Cancel{Job: id})
		p.wantIn(p.contact(c), "<result_abort>\n<name>"+c.Jobs[0].Name+"<", "not <workunit>")

		p.publisher.Submit(p.spec(10, 2))
		p.operator.Do(protocol.PurposeSetMinClient, protocol.SetMinClient{Version: "9.0.0"})
		p.wantIn(p.contact(c), "withdrawn the current version", "not <workunit>")

		p.setPolicy(func(p *charter.Policy) { p.BoincOff = true })
		p.wantIn(p.contact(c), "does not use BOINC at present")
	})
}

func TestAnInputOfAllTasksIsKeptForTheNextJobs(t *testing.T) {
	withProject(t, 1, func(p project) {
		spec, weights := p.spec(10, 1), []byte("weights")
		if err := p.publisher.Upload(protocol.PathBlobs, weights); err != nil {
			t.Fatal(err)
		}
		spec.Inputs = []task.Input{{Path: "weights", Blob: task.Sum(weights), Size: int64(len(weights))}}
		p.publisher.Submit(spec)
		p.wantIn(p.contact(p.client("ada")), task.Sum(weights).String()+"</name>\n<sticky/>\n<sticky_lifetime>3600<")
	})
}

func TestUploads(t *testing.T) {
	withProject(t, 3, func(p project) {
		id, c := p.publisher.Submit(p.spec(2, 1)), p.client("ada")
		p.contact(c)
		p.contact(c)
		large := func(t *task.Task) []byte { return bytes.Repeat(line(t), 20_000) }
		j, other := c.Jobs[0], c.Jobs[1]
		file := j.Result(large)
		good := string(j.Upload(file))
		stolen, unknown, damaged := j, j, slices.Clone(file)
		sibling := boinctest.NewClient(c.Authenticator, "sibling")
		sibling.Platform = linux
		p.publisher.Submit(p.spec(1, 1))
		p.contact(sibling)
		stolen.Ticket, unknown.Name = sibling.Jobs[0].Ticket, "../../etc/passwd"
		damaged[len(damaged)-1]++
		for _, k := range []struct{ request, status, says string }{
			{"no XML", "-1", "cannot be read"},
			{string(must(os.ReadFile("testdata/upload.txt"))), "-1", "was not given"},
			{string(stolen.Upload(file)), "-1", "was not given"},
			{string(unknown.Upload(file)), "-1", "was not given"},
			{string(j.Upload(other.Result(large))), "-1", "does not belong to this job"},
			{string(j.Upload(damaged)), "-1", ""},
			{string(j.Upload(make([]byte, 2<<20))), "-1", "output limit"},
			{strings.Replace(good, "<offset>0<", "<offset>7<", 1), "1", "from the beginning"},
			{strings.Replace(good, "<md5_cksum>", "<md5_cksum>0", 1), "1", "checksum"},
			{good[:len(good)-1], "1", "were sent"},
			{"<data_server_request>\n<get_file_size>" + j.Name + "</get_file_size>\n</data_server_request>", "0", "<file_size>0<"},
			{good, "0", ""},
			{good, "0", ""}, // its answer was lost
		} {
			p.wantIn(p.post(boinctest.PathUpload, []byte(k.request)), "<status>"+k.status+"<", k.says)
		}
		p.Kill(p.LeaderNode())
		c.Jobs[0].Done = true
		c.Finish(line)
		p.contact(c)
		p.WaitFor("the job to end", func() bool { return p.Job(id).State == "done" })
		var page protocol.AttemptPage
		p.GetJSON(protocol.AttemptsPath(id, 0, 0, 10), &page)
		if a := page.Attempts; len(a) != 2 || a[0].State != "valid" || a[1].State != "valid" {
			t.Errorf("the attempts are %+v", a)
		}
	})
}

func TestDownloads(t *testing.T) {
	withProject(t, 3, func(p project) {
		spec := p.spec(1, 2)
		spec.Args = slices.Repeat([]string{strings.Repeat("x", 1000)}, 30) // too much for a command line
		p.publisher.Submit(spec)
		var paths []string
		for _, file := range boinctest.All([]byte(p.contact(p.client("ada"))), "file_info") {
			if _, path, ok := strings.Cut(boinctest.Text(file, "download_url"), ".test"); ok {
				paths = append(paths, path)
			}
		}
		if len(paths) != 3 {
			t.Fatalf("want the application, a module and a job file; got %q", paths)
		}
		if _, body := p.fetch(paths[2], nil); len(must(formats.DecodeJob([]byte(body))).Attempts[0].Task.Args) != 30 {
			t.Error("the job file has other arguments")
		}
		blob := "/boinc/blob/" + task.Sum(p.module).String()
		for _, k := range []struct {
			path, bytes string
			status      int
			body        string
		}{
			{paths[0], "", 200, "sheaf"},
			{paths[0], "bytes=2-", 206, "eaf"},
			{paths[0], "bytes=5-", 200, "sheaf"},
			{paths[1], "", 200, string(p.module)},
			{blob + "/1/3", "", 200, "asm"},
			{blob + "/1/99999999", "", 404, ""},
			{blob + "/-1/3", "", 404, ""},
			{"/boinc/blob/" + task.Sum(nil).String() + "/0/1", "", 503, ""}, // a follower cannot be sure
			{"/boinc/application/application.json", "", 503, ""},
		} {
			if status, body := p.fetch(k.path, nil, "Range", k.bytes); status != k.status || status < 300 && body != k.body {
				t.Errorf("%s %s: %d %.40q", k.path, k.bytes, status, body)
			}
		}
	})
}

// A client downloads from the first address of a file, and all clients call the same scheduler.
func TestDownloadsAreSpreadOverCoordinators(t *testing.T) {
	withProject(t, 3, func(p project) {
		p.publisher.Submit(p.spec(1, 3))
		first := map[string]bool{} // addresses of the application and of the module
		for _, name := range []string{"ada", "bo", "cy"} {
			for _, file := range boinctest.All([]byte(p.contact(p.client(name))), "file_info") {
				if url := boinctest.Text(file, "download_url"); url != "" {
					first[url] = true
				}
			}
		}
		if len(first) != 2*3 {
			t.Errorf("three clients begin their two downloads at %v", first)
		}
	})
}

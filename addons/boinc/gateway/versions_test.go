package gateway_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/addons/boinc/formats"
	"github.com/sheafgrid/sheaf/addons/boinc/gateway"
	"github.com/sheafgrid/sheaf/addons/containers/greeter"
	"github.com/sheafgrid/sheaf/coordinator/inventory"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/lab/boinctest"
	"github.com/sheafgrid/sheaf/lab/coordinatortest"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

const windows formats.Platform = "windows_x86_64"

// Parts of a request.
const (
	twoCores = "<host_info><p_ncpus>2</p_ncpus></host_info><working_global_preferences><global_preferences><max_ncpus_pct>100</max_ncpus_pct></global_preferences></working_global_preferences>"
	oneCore  = "<host_info><p_ncpus>1</p_ncpus><p_features>sse2</p_features></host_info>"
	withAVX  = "<host_info><p_ncpus>1</p_ncpus><p_features>sse2 avx</p_features></host_info>"
	idleGPU  = "<coprocs><coproc_ati><count>1</count><have_opencl>1</have_opencl><req_secs>100</req_secs><req_instances>1</req_instances></coproc_ati></coprocs>"
)

// orbits is a project with the application orbit.
type orbits struct {
	project
	owner *coordinatortest.Publisher
	list  *formats.Application
}

func withOrbits(t *testing.T, nodes int, story func(o orbits)) {
	withProjectOf(t, coordinatortest.NewBehindProxy, nodes, func(p project) {
		p.WaitFor("version 4", func() (raised bool) {
			p.Leader().State(func(st *state.State) { raised = st.Version() >= 4 })
			return raised
		})
		o := orbits{project: p, owner: p.NewPublisher(2, greeter.Hello(task.MeterLinuxAMD64), p.module)}
		app := formats.App{Project: o.owner.Project, Name: "orbit", Versions: []formats.AppVersion{
			{Platform: linux},
			{Platform: linux, Class: "avx", Needs: formats.Needs{Features: []string{"avx"}}},
			{Platform: linux, Class: "mt", Needs: formats.Needs{Cores: 2, Threads: true}},
			{Platform: linux, Class: "opencl_ati", Needs: formats.Needs{GPU: "ATI", Inexact: true}},
			{Platform: windows},
		}}
		for i := range app.Versions {
			path := filepath.Join(t.TempDir(), fmt.Sprint("orbit_", i))
			must(0, os.WriteFile(path, []byte(filepath.Base(path)), 0o600))
			app.Versions[i].Number, app.Versions[i].Files = 100, []formats.AppFile{{Signed: must(formats.Measure(path)), OpenName: "orbit", Main: true}}
		}
		o.list = must(formats.Sign(t.Context(), t.TempDir(), p.keys, []formats.Program{{Platform: linux, Meter: wasm.NewestMeter, Bytes: []byte("sheaf")}}, app))
		must(0, p.operator.Upload(protocol.PathBlobs, []byte("sheaf")))
		for i := range app.Versions {
			must(0, p.operator.Upload(protocol.PathBlobs, fmt.Append(nil, "orbit_", i)))
		}
		p.operator.Do(protocol.PurposeServeBOINC, protocol.BOINCApplication{List: string(o.list.List())})
		story(o)
	})
}

func (o orbits) spec(tasks int64, replicate uint8) *task.JobSpec {
	spec := o.project.spec(tasks, replicate)
	spec.Program, spec.Meter, spec.Args = task.Sum(greeter.Hello(task.MeterLinuxAMD64)), task.MeterLinuxAMD64, []string{"/project/orbit_0", "{from}", "a b>"}
	spec.Setup = &task.Setup{Workspace: &task.Workspace{Results: []string{"out", "log"}}}
	spec.BOINC, spec.Limits.Output = &task.BOINCApp{Name: "orbit", Work: 10 * formats.Cobblestone, Skip: 1}, 4<<20
	return spec
}

// volunteer signs up as BOINC Manager does, after showing the terms.
func (o orbits) volunteer(name string, platform formats.Platform, extra string) *boinctest.Client {
	_, base, _ := strings.Cut(o.call("/get_project_config.php").Base, ".test")
	email := name + "@example.org"
	a := o.call(base+"create_account.php", "email_addr", email, "passwd_hash", passwordHash("long enough", email), "user_name", name, "consent_flag", "1")
	c := boinctest.NewClient(a.Authenticator, name)
	c.Platform, c.Extra = platform, extra
	return c
}

// take has a client take a job, and returns it.
func (o orbits) take(c *boinctest.Client) *boinctest.Job {
	o.t.Helper()
	if reply := o.contact(c); len(c.Jobs) == 0 {
		o.t.Fatalf("no job in %s", reply)
	}
	return &c.Jobs[0]
}

func (o orbits) upload(j *boinctest.Job, name, content string) {
	o.t.Helper()
	o.wantIn(o.post(boinctest.PathUpload, j.UploadAs(j.Outputs[name], []byte(content))), "<status>0<")
	j.Uploaded++
}

// compute has a client take a job, and return it with its own name in the log.
func (o orbits) compute(c *boinctest.Client, out string) {
	o.t.Helper()
	j := o.take(c)
	o.upload(j, "out", out)
	o.upload(j, "log", c.Authenticator)
	j.Done, c.WantSeconds, c.Extra = true, 0, ""
	o.wantIn(o.contact(c), "<result_ack>")
}

func (o orbits) states(id task.JobID) (states []string) {
	o.WaitFor("the job's end", func() bool { return o.Job(id).State == "done" })
	var page protocol.AttemptPage
	o.GetJSON(protocol.AttemptsPath(id, 0, 0, protocol.MaxPage), &page)
	for _, a := range page.Attempts {
		states = append(states, a.State)
	}
	slices.Sort(states)
	return states
}

func TestEachMachineGetsItsBestVersion(t *testing.T) {
	withOrbits(t, 1, func(o orbits) {
		o.owner.Submit(o.spec(100, 1))
		for i, k := range []struct {
			platform formats.Platform
			extra    string
			want     string
		}{
			{linux, oneCore, string(linux)},
			{linux, withAVX, string(linux) + " avx"},
			{linux, twoCores, string(linux) + " mt"},
			{linux, oneCore + idleGPU, string(linux) + " opencl_ati," + string(linux)},
			{linux, oneCore + idleGPU + "<cpu_req_secs>0</cpu_req_secs><cpu_req_instances>0</cpu_req_instances>", string(linux) + " opencl_ati"},
			{linux, oneCore + strings.Replace(idleGPU, "opencl>1", "opencl>0", 1), string(linux)},
			{linux, oneCore + strings.ReplaceAll(idleGPU, "_ati", "_cuda"), string(linux)},
			{windows, twoCores + idleGPU, string(windows)},
			{"arm64-apple-darwin", "", ""},
			{formats.Anonymous, "<alt_platform><name>" + string(linux) + "</name></alt_platform>", ""},
		} {
			c := o.volunteer(fmt.Sprint("user", i), k.platform, k.extra)
			reply := o.contact(c)
			var got []string
			for _, j := range c.Jobs {
				got = append(got, j.Version)
				o.wantIn(j.CommandLine, " &quot;a b&gt;&quot;", "not orbit_0")
			}
			if strings.Join(got, ",") != k.want || strings.Contains(reply, "--nthreads 2") != strings.HasSuffix(k.want, " mt") {
				t.Errorf("machine %d got %q, want %q: %s", i, got, k.want, reply)
			}
			if k.platform == formats.Anonymous {
				o.wantIn(reply, "anonymous platforms")
			}
			o.Skip(time.Hour) // sign-ups are limited
		}
		o.wantIn(o.contact(o.volunteer("late", linux, "<msg_from_host><variety>x</variety></msg_from_host>")), "trickle messages", "<message_ack/>")
	})
}

func TestVersionsCheckEachOtherAndEarnTheSame(t *testing.T) {
	withOrbits(t, 3, func(o orbits) {
		spec := o.spec(1, 2)
		spec.Inputs = []task.Input{{Path: "in", Blob: task.Sum(o.module), Size: int64(len(o.module))}}
		id := o.owner.Submit(spec)
		gpu, pc := o.volunteer("gpu", linux, idleGPU), o.volunteer("pc", windows, "")
		large := strings.Repeat("x", 2<<20)
		for _, c := range []*boinctest.Client{gpu, pc} {
			o.wantIn(o.contact(c), "<md5_cksum>"+string(must(formats.SumMD5(bytes.NewReader(o.module)))))
			j := &c.Jobs[0]
			o.upload(j, "out", large)
			backedUp := false
			must(0, inventory.WalkLive(t.Context(), o.Leader().Node, inventory.Visitor(func(_ context.Context, n inventory.Needed, _ func(io.Reader) error) error {
				backedUp = backedUp || n.Digest == task.Sum([]byte(large))
				return nil
			})))
			if !backedUp {
				t.Error("a backup would lack the uploaded file")
			}
			if c == pc { // what was acknowledged outlives the leader, and the collection of blobs
				o.Kill(o.LeaderNode())
				o.CollectBlobs()
			}
			o.upload(j, "log", "")
			o.wantIn(o.post(boinctest.PathUpload, j.UploadAs(j.Outputs["log"], nil)), "<status>0<")
			o.wantIn(o.post(boinctest.PathUpload, j.UploadAs(j.Name+".2", nil)), "<status>-1<")
			o.wantIn(o.post(boinctest.PathUpload, j.UploadAs(j.Outputs["log"], []byte(large+large))), "<status>-1<", "output limit")
			j.Done = true
			o.wantIn(o.contact(c), "<result_ack>")
		}
		if got := o.states(id); !slices.Equal(got, []string{"valid", "valid"}) {
			t.Errorf("the attempts are %v", got)
		}
		o.wantIn(o.contact(gpu), "<user_total_credit>10.000000<")
		o.wantIn(o.contact(pc), "<user_total_credit>10.000000<")
		if _, copies := o.Copies(task.Sum([]byte(large))); copies < 2 {
			t.Errorf("the result has %d copies", copies)
		}
	})
}

func TestUploadsAreNoResultUnlessTheJobEndedWell(t *testing.T) {
	withOrbits(t, 1, func(o orbits) {
		id := o.owner.Submit(o.spec(1, 1))
		for name, spoil := range map[string]func(*boinctest.Job){"crashed": func(j *boinctest.Job) { j.Exit, j.Stderr = 193, []byte("SIGSEGV") }, "incomplete": func(j *boinctest.Job) { j.Uploaded++ }} {
			c := o.volunteer(name, linux, oneCore)
			j := o.take(c)
			o.upload(j, "out", "1")
			spoil(j)
			j.Done, c.WantSeconds = true, 0
			o.wantIn(o.contact(c), "<result_ack>")
			o.Skip(10 * time.Minute)
		}
		var log protocol.TaskLog
		o.owner.Read(protocol.TaskLogPath(id, 0, 0), &log)
		o.wantIn(log.Stderr, "SIGSEGV", "status 193")
		o.compute(o.volunteer("ada", linux, oneCore), "1")
		if got := o.states(id); !slices.Equal(got, []string{"returned", "returned", "valid"}) {
			t.Errorf("the attempts are %v", got)
		}
	})
}

func TestOnlyInexactOrDifferentVersionsGetATolerance(t *testing.T) {
	gpuOnly := idleGPU + "<cpu_req_secs>0</cpu_req_secs><cpu_req_instances>0</cpu_req_instances>"
	for name, k := range map[string]struct {
		first, second, out string
		want               []string
	}{
		"one version, other logs": {oneCore, oneCore, "1.0", []string{"valid", "valid"}},
		"one version":             {oneCore, oneCore, "1.00001", []string{"valid", "valid", "wrong"}},
		"two versions":            {oneCore, withAVX, "1.00001", []string{"valid", "valid"}},
		"an inexact version":      {gpuOnly, gpuOnly, "1.00001", []string{"valid", "valid"}},
	} {
		t.Run(name, func(t *testing.T) {
			withOrbits(t, 1, func(o orbits) {
				spec := o.spec(1, 2)
				spec.Compare = &task.Compare{Program: task.Sum(o.module), Meter: wasm.BaseMeter, Limits: spec.Limits, Ignore: []string{"log"}}
				id, comparisons := o.owner.Submit(spec), 0
				tolerate := func(t *task.Task) (task.Exit, map[string]string) {
					if comparisons++; len(t.Inputs) != 2 {
						o.t.Errorf("a comparison reads %v", t.Inputs)
					}
					return 0, nil
				}
				examiners := []*coordinatortest.Host{o.NewHost(1, tolerate), o.NewHost(2, tolerate)}
				o.compute(o.volunteer("first", linux, k.first), "1.0")
				o.compute(o.volunteer("second", linux, k.second), k.out)
				for range 20 {
					time.Sleep(time.Second)
					examiners[0].Contact(1)
					examiners[1].Contact(1)
				}
				if len(k.want) == 3 {
					o.compute(o.volunteer("third", linux, oneCore), "1.0")
				}
				if got := o.states(id); !slices.Equal(got, k.want) || (comparisons == 0) != (k.out == "1.0") {
					t.Errorf("the attempts are %v after %d comparisons", got, comparisons)
				}
			})
		})
	}
}

// A liar uploads the right files, and then reports another result in the form that Sheaf's own program uses.
func TestUploadsVouchOnlyForThemselves(t *testing.T) {
	withOrbits(t, 1, func(o orbits) {
		spec := o.spec(1, 2)
		spec.Compare = &task.Compare{Program: task.Sum(o.module), Meter: wasm.BaseMeter, Limits: spec.Limits, Ignore: []string{"log"}}
		id := o.owner.Submit(spec)
		o.compute(o.volunteer("honest", linux, oneCore), "1.0")
		liar := o.volunteer("liar", linux, oneCore)
		j := o.take(liar)
		o.upload(j, "out", "1.0")
		j.Name = j.Name[:strings.LastIndex(j.Name, ".")]
		made := must(spec.Task(id, 0, 0, nil))
		j.Attempts = []protocol.Attempt{{ID: gateway.AttemptsOf(j.Name)[0], Task: made, Sum: made.Sum()}}
		liar.Finish(func(*task.Task) []byte { return []byte("forged") })
		o.wantIn(o.contact(liar), "<result_ack>")
		time.Sleep(time.Minute)
		if o.Job(id).State == "done" {
			t.Error("the second result was accepted without a comparison")
		}
	})
}

func TestOwnProgramsNeedConsent(t *testing.T) {
	withOrbits(t, 1, func(o orbits) {
		o.owner.Submit(o.spec(100, 1))
		o.wantIn(o.call("/get_project_config.php").Terms, "without a sandbox: project-2.", "not All tasks run in a sandbox")
		for _, page := range []string{"/give", "/projects", "/projects/project-2", "/signup.php"} {
			_, text := o.fetch(page, nil)
			o.wantIn(text, "without a sandbox")
		}
		_, text := o.fetch("/projects/project-1", nil)
		o.wantIn(text, "not without a sandbox")

		// Neither boinccmd, nor terms from before the programs were signed, nor terms that were not accepted.
		for i, k := range [][2]string{{"/", "1"}, {"/boinc/terms/2/", "1"}, {"/boinc/terms/2-2/", ""}} {
			email := fmt.Sprint(i, "@example.org")
			a := o.call(k[0]+"create_account.php", "email_addr", email, "passwd_hash", passwordHash("long enough", email), "user_name", "U", "consent_flag", k[1])
			c := boinctest.NewClient(a.Authenticator, email)
			c.Platform = linux
			o.wantIn(o.contact(c), "must agree at", "not <app_version>")
		}
		c := o.client("ada")
		pass := o.submit("/home.php", 200, `name="trust-2">`, "auth", c.Authenticator)
		choose := func(more ...string) {
			o.submit("/home.php", 200, "saved", append(more, "pass", pass, "change", "projects", "shown", "2")...)
		}
		choose("allow", "1", "trust-1", "on", "trust-2", "on")
		o.wantIn(o.contact(c), "not <app_version>")
		choose("allow", "2", "trust-2", "on")
		o.wantIn(o.contact(c), "<app_name>orbit<", "<file_signature>")
		choose("allow", "2")
		o.wantIn(o.contact(c), "not <app_version>")

		if r := o.NewHost(1, nil).Contact(1); len(r.Attempts) > 0 {
			t.Error("a client that allows no native programs got a task")
		}
	})
}

func TestImportedAccountsTrustOnlyTheirOwnProject(t *testing.T) {
	for project, want := range map[string]string{"project-1": "not <app_version>", "project-2": "<app_name>orbit<"} {
		withOrbits(t, 1, func(o orbits) {
			o.publisher.Project = project
			o.move(o.oldProject())
			o.owner.Submit(o.spec(1, 1))
			o.wantIn(o.contactOld(o.attached(zoe.Authenticator(), 1)), want)
		})
	}
}

func TestOwnProgramsNeedASignature(t *testing.T) {
	withOrbits(t, 1, func(o orbits) {
		refuses := func(by *coordinatortest.Party, purpose protocol.Purpose, payload any, text string) {
			t.Helper()
			if r := by.Send(by.Envelope(purpose, payload)); r.Error == nil || !strings.Contains(r.Error.Text, text) {
				t.Errorf("got %v, want %q", r.Error, text)
			}
		}
		files := o.list.Files()
		for _, k := range [][3]string{
			{string(files[1].MD5), string(files[2].MD5), "signature"},
			{files[1].SHA256.String(), task.Sum([]byte("sheaf")).String(), "two different files"},
			{"project-2", "project-3", "no project named"},
			{`"open_name": "orbit"`, `"open_name": "../orbit"`, "characters"},
			{`"apps"`, `"others"`, "are missing"},
		} {
			refuses(o.operator, protocol.PurposeServeBOINC, protocol.BOINCApplication{List: string(bytes.ReplaceAll(o.list.List(), []byte(k[0]), []byte(k[1])))}, k[2])
		}
		swapped := strings.ReplaceAll(string(o.list.List()), files[1].SHA256.String(), files[2].SHA256.String())
		refuses(o.operator, protocol.PurposeServeBOINC, protocol.BOINCApplication{List: swapped, StartOver: true}, "not the program that was signed")
		refuses(o.owner.Party, protocol.PurposeServeBOINC, protocol.BOINCApplication{List: string(o.list.List())}, "only an admin")

		submit := func(by *coordinatortest.Publisher, change func(*task.JobSpec), text string) {
			t.Helper()
			spec := o.spec(1, 1)
			change(spec)
			refuses(by.Party, protocol.PurposeSubmit, protocol.Submit{Project: by.Project, Spec: protocol.EncodeSpec(spec)}, text)
		}
		submit(o.publisher, func(*task.JobSpec) {}, "has not signed")
		submit(o.owner, func(s *task.JobSpec) { s.BOINC.Name = "other" }, "has not signed")
		submit(o.owner, func(s *task.JobSpec) { s.Args[0] = "/project/orbit_9" }, "not one of the signed versions")
		submit(o.owner, func(s *task.JobSpec) { s.Inputs = []task.Input{{Path: "Orbit", Blob: task.EmptyDigest}} }, "is a signed file")
		submit(o.owner, func(s *task.JobSpec) { s.Setup.Workspace.Results[0] = "*.csv" }, "without wildcards")
		for _, name := range []string{"Init_Data.xml", "init_data.xml.", "INIT_D~1.XML", "boinc_lockfile", "50%", "a..b"} {
			submit(o.owner, func(s *task.JobSpec) { s.Setup.Workspace.Results[0] = name }, "results[0]")
			submit(o.owner, func(s *task.JobSpec) { s.Inputs = []task.Input{{Path: name, Blob: task.EmptyDigest}} }, "inputs")
		}
		submit(o.owner, func(s *task.JobSpec) { s.Args = append(s.Args, slices.Repeat([]string{"x"}, 100)...) }, "at most 90 arguments")
		for _, arg := range []string{"</command_line>", "&lt;", `"`, ""} {
			page := task.AppendRow(nil, []string{arg})
			index := task.EncodeIndex([]task.Digest{task.Sum(page)})
			must(0, o.owner.Upload(protocol.PathBlobs, page))
			must(0, o.owner.Upload(protocol.PathBlobs, index))
			for _, split := range []task.Split{
				{Kind: task.SplitGrid, Grid: []task.Axis{{Name: "x", Values: []string{"fine", arg}}}},
				{Kind: task.SplitTable, Table: &task.Table{Rows: 1, Columns: []task.Column{{Name: "x", Width: 20}}, Index: task.Sum(index)}},
			} {
				submit(o.owner, func(s *task.JobSpec) { s.Split, s.Args[1] = split, "{x}" }, "cannot take the argument")
			}
			submit(o.owner, func(s *task.JobSpec) { s.Args[1] = arg }, "cannot take the argument")
		}

		o.owner.Submit(o.spec(1, 1))
		o.list.Apps[0].Versions = o.list.Apps[0].Versions[1:]
		refuses(o.operator, protocol.PurposeServeBOINC, protocol.BOINCApplication{List: string(o.list.List())}, "still uses a version")
	})
}

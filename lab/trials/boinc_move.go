package trials

import (
	"embed"
	"fmt"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync/atomic"
	"time"

	"github.com/sheafgrid/sheaf/addons/boinc/formats"
	"github.com/sheafgrid/sheaf/lab/boinchost"
	"github.com/sheafgrid/sheaf/lab/boinctest"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// oldServer stands in for a BOINC server that has no work left. It tells clients who they are, and what credit they have.
type oldServer struct {
	*boinctest.Project
	key []byte
}

func (o oldServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path != boinctest.SchedulerPath {
		fmt.Fprint(w, o.Schedulers())
		return
	}
	request, _ := httputil.DumpRequest(r, true) // the client repeats a request that broke off
	for i, u := range o.Users {
		if key := boinctest.Text(request, "authenticator"); key != u.Authenticator() && key != u.WeakKey() {
			continue
		}
		const reply = "<scheduler_reply>\n<project_name>Orbits@home</project_name>\n<userid>%d</userid>\n<user_name>%s</user_name>\n" +
			"<user_total_credit>%f</user_total_credit>\n<host_total_credit>%f</host_total_credit>\n" +
			"<cross_project_id>%s</cross_project_id>\n<next_rpc_delay>15</next_rpc_delay>\n"
		fmt.Fprintf(w, reply, u.ID, u.Name, u.Credit, o.Hosts[i].Credit, u.CrossProject())
		if boinctest.Text(request, "hostid") == "0" {
			fmt.Fprintf(w, "<hostid>%d</hostid>\n<code_sign_key>\n%s</code_sign_key>\n", o.Hosts[i].ID, o.key)
		}
		fmt.Fprintln(w, "</scheduler_reply>")
	}
}

// move attaches two clients to an old server, and then gives that server's address to the cluster. Nothing is done to the
// clients after that.
func (s *boincStory) move() {
	var server atomic.Pointer[http.Handler]
	address := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { (*server.Load()).ServeHTTP(w, r) }))
	defer address.Close()
	old := oldServer{Project: &boinctest.Project{
		Server: address.URL, Time: time.Now().Unix(), Teams: []boinctest.Team{{ID: 9, Name: "Équipe Képler", Credit: 9000}},
		Users: []boinctest.User{{ID: 41, Name: "Zoë", Team: 9, Credit: 1234.5}, {ID: 42, Name: "Pool", Credit: 678}},
		Hosts: []boinctest.Host{{ID: 2, User: 41, Credit: 1000}, {ID: 1, User: 42, Credit: 600}},
	}}
	dir, master := s.path("orbits"), address.URL+"/orbits/"
	s.writeOrbits(old.Project, dir)
	old.key = get(os.ReadFile(filepath.Join(dir, "keys", "code_sign_public")))
	server.Store(new(http.Handler(old)))
	s.attach("boinc-1", master, old.Users[0].Authenticator(), impatient...)
	s.attach("boinc-2", master, old.Users[1].WeakKey(), impatient...)
	s.shown = 0
	credit := func(b *boinchost.Host, of string) float64 {
		return s.number(b, "--get_project_status", of+"_total_credit")
	}
	full, weak := s.clients[0], s.clients[1]
	s.until("the old server's credit", func() bool { return credit(full, "user") > 0 && credit(weak, "user") > 0 })

	s.Say("Moving the project")
	id := s.submitPrimes(2, 2_000_000, 2, "1G")
	s.asOperator("operator", "boinc", "move", dir, filepath.Join(dir, "dump.sql"), "--project", "examples")
	s.asOperator("operator", "boinc", "enable", "--key", filepath.Join(dir, "keys", "code_sign_private"))
	server.Store(new(http.Handler(httputil.NewSingleHostReverseProxy(get(url.Parse(s.Coordinators[1].URL))))))
	s.finish(id)
	s.until("new credit on top of the old", func() bool {
		return credit(full, "user") > 1234.5 && credit(full, "host") > 1000 && credit(weak, "user") > 678
	})
	for field, want := range map[string]string{"name": "Orbits@home", "user_name": "Zoë", "team_name": "Équipe Képler", "master URL": master} {
		if got := full.Field(s.Context, "--get_project_status", field); got != want {
			s.problem("the client shows %q as its %s, instead of %q", got, field, want)
		}
	}
	if strings.Contains(strings.Join(full.Lines(), "\n"), "Generated new computer") {
		s.problem("the client was given another host ID")
	}
	s.ownProgram(dir)
	s.audit()
}

// ownProgram has the clients compute a job with the project's own program, and then samples it in the sandbox.
func (s *boincStory) ownProgram(dir string) {
	s.Say("Running the project's own program")
	s.sheaf("import", "boinc", dir, "--jobs", filepath.Join(dir, "jobs.txt"), "--for-clients", "--out", "orbit-job")
	const file = "orbit-job/job.yaml"
	s.write(file, append(get(os.ReadFile(s.path(file))), "project: examples\n"...))
	id := s.submitFile(file)
	s.finish(id)
	s.asPublisher("job", "fetch", id.String(), "--out", "orbit-results", "--sample", "2")
	if got, _ := os.ReadFile(s.path("orbit-results/tasks/0000000001/out/out")); string(got) != "two words: Mars\n" {
		s.problem("the second task's result is %q", got)
	}
	var job protocol.JobView
	if !s.hasEnded(id, &job) || job.Sample == nil || job.Sample.State != protocol.SampleCertified {
		s.problem("the job of the project's own program is not certified: %+v", job.Sample)
	}
}

//go:embed orbit
var orbitFiles embed.FS

// writeOrbits writes a project with one application, which it compiles for this machine.
func (s *boincStory) writeOrbits(p *boinctest.Project, dir string) {
	must(os.CopyFS(dir, get(fs.Sub(orbitFiles, "orbit"))))
	path := filepath.Join(dir, "orbit")
	if out, err := exec.CommandContext(s.Context, "cc", "-static", "-o", path, path+".c").CombinedOutput(); err != nil {
		failf("compiling the project's program: %w: %s", err, out)
	}
	platform := formats.PlatformOf(task.Platform{OS: runtime.GOOS, Arch: runtime.GOARCH})
	p.Programs = map[string][]byte{"1.00/" + string(platform) + "/orbit_1.00": get(os.ReadFile(path))}
	must(p.Write(dir))
}

package trials

import (
	"context"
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
	"slices"
	"strconv"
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
func (s *boincStory) move(ctx context.Context) error {
	var server atomic.Pointer[http.Handler]
	address := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { (*server.Load()).ServeHTTP(w, r) }))
	defer address.Close()
	old := oldServer{Project: &boinctest.Project{
		Server: address.URL, Time: time.Now().Unix(), Teams: []boinctest.Team{{ID: 9, Name: "Équipe Képler", Credit: 9000}},
		Users: []boinctest.User{{ID: 41, Name: "Zoë", Team: 9, Credit: 1234.5}, {ID: 42, Name: "Pool", Credit: 678}},
		Hosts: []boinctest.Host{{ID: 2, User: 41, Credit: 1000}, {ID: 1, User: 42, Credit: 600}},
	}}
	dir := filepath.Join(s.Dir, "orbits")
	err := writeOrbits(ctx, old.Project, dir)
	if err == nil {
		old.key, err = os.ReadFile(filepath.Join(dir, "keys", "code_sign_public"))
	}
	if err != nil {
		return err
	}
	server.Store(new(http.Handler(old)))

	for i, key := range []string{old.Users[0].Authenticator(), old.Users[1].WeakKey()} {
		b, err := boinchost.Add(ctx, s.Cluster, fmt.Sprint("boinc-", i+1), impatient...)
		if err != nil {
			return err
		}
		s.clients = append(s.clients, b)
		if _, err := b.Command(ctx, "--project_attach", address.URL+"/orbits/", key); err != nil {
			return err
		}
	}
	s.shown = 0
	shown := func(b *boinchost.Host, field string) float64 {
		n, _ := strconv.ParseFloat(b.Field(ctx, "--get_project_status", field), 64) // else 0
		return n
	}
	full, weak := s.clients[0], s.clients[1]
	err = s.until(ctx, "the old server's credit", func() bool { return shown(full, "user_total_credit") > 0 && shown(weak, "user_total_credit") > 0 })
	if err != nil {
		return err
	}

	s.Say("Moving the project")
	id, err := s.submit(ctx, 2, 2_000_000, 2, "1G")
	if err != nil {
		return err
	}
	for _, args := range [][]string{
		{"move", dir, filepath.Join(dir, "dump.sql"), "--project", "examples"},
		{"enable", "--key", filepath.Join(dir, "keys", "code_sign_private")},
	} {
		operator := []string{"--account", filepath.Join(s.Coordinators[0].Name, "operator.key"), "--server", s.servers()}
		if _, err := s.Command(ctx, slices.Concat([]string{"operator", "boinc"}, args, operator)...); err != nil {
			return err
		}
	}
	cluster, err := url.Parse(s.Coordinators[1].URL)
	if err != nil {
		return err
	}
	server.Store(new(http.Handler(httputil.NewSingleHostReverseProxy(cluster))))

	job, err := s.ended(ctx, id)
	if err != nil {
		return err
	}
	err = s.until(ctx, "new credit on top of the old", func() bool {
		return shown(full, "user_total_credit") > 1234.5 && shown(full, "host_total_credit") > 1000 && shown(weak, "user_total_credit") > 678
	})
	if err != nil {
		return err
	}
	for field, want := range map[string]string{"name": "Orbits@home", "user_name": "Zoë", "team_name": "Équipe Képler", "master URL": address.URL + "/orbits/"} {
		if got := full.Field(ctx, "--get_project_status", field); got != want {
			s.problem("the client shows %q as its %s, instead of %q", got, field, want)
		}
	}
	if strings.Contains(strings.Join(full.Lines(), "\n"), "Generated new computer") {
		s.problem("the client was given another host ID")
	}
	own, err := s.ownProgram(ctx, dir)
	if err != nil {
		return err
	}
	return s.audit(ctx, nil, job, own)
}

// ownProgram has the clients compute a job with the project's own program, and then samples it in the sandbox.
func (s *boincStory) ownProgram(ctx context.Context, dir string) (job protocol.JobView, err error) {
	s.Say("Running the project's own program")
	if _, err := s.Command(ctx, "import", "boinc", dir, "--jobs", filepath.Join(dir, "jobs.txt"), "--for-clients", "--out", "orbit-job"); err != nil {
		return job, err
	}
	file := filepath.Join(s.Dir, "orbit-job", "job.yaml")
	text, err := os.ReadFile(file)
	if err == nil {
		err = os.WriteFile(file, append(text, "project: examples\n"...), 0o600)
	}
	if err != nil {
		return job, err
	}
	id, err := s.SubmitJob(ctx, file, "publisher.key")
	if err != nil {
		return job, err
	}
	if job, err = s.ended(ctx, id); err != nil {
		return job, err
	}
	if _, err := s.Command(ctx, "job", "fetch", id.String(), "--out", "orbit-results", "--sample", "2", "--account", "publisher.key", "--server", s.servers()); err != nil {
		return job, err
	}
	if got, _ := os.ReadFile(filepath.Join(s.Dir, "orbit-results", "tasks", "0000000001", "out", "out")); string(got) != "two words: Mars\n" {
		s.problem("the second task's result is %q", got)
	}
	if !s.hasEnded(id, &job) || job.Sample == nil || job.Sample.State != protocol.SampleCertified {
		s.problem("the job of the project's own program is not certified: %+v", job.Sample)
	}
	return job, nil
}

//go:embed orbit
var orbitFiles embed.FS

// writeOrbits writes a project with one application, which it compiles for this machine.
func writeOrbits(ctx context.Context, p *boinctest.Project, dir string) error {
	files, _ := fs.Sub(orbitFiles, "orbit") // the name is valid
	if err := os.CopyFS(dir, files); err != nil {
		return err
	}
	path := filepath.Join(dir, "orbit")
	if out, err := exec.CommandContext(ctx, "cc", "-static", "-o", path, path+".c").CombinedOutput(); err != nil {
		return fmt.Errorf("compiling the project's program: %w: %s", err, out)
	}
	program, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	platform := formats.PlatformOf(task.Platform{OS: runtime.GOOS, Arch: runtime.GOARCH})
	p.Programs = map[string][]byte{"1.00/" + string(platform) + "/orbit_1.00": program}
	return p.Write(dir)
}

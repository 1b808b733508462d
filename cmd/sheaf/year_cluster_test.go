package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/addons/commons/verify"
	"github.com/sheafgrid/sheaf/examples"
	"github.com/sheafgrid/sheaf/internal/integrity/identity"
	"github.com/sheafgrid/sheaf/lab/freeport"
	"github.com/sheafgrid/sheaf/lab/processes"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// Who takes part in the year. Keys are files in the cluster's folder.
var honestVolunteers = []string{"ash", "birch", "elm"}

const (
	lyingVolunteer = "cedar"
	stolenMachine  = "fir" // is honest, so that nothing but its ban keeps work from it
	scientistKey   = "scientist.key"
	adminKey       = "admin.key"
	moderatorKey   = "moderator.key"
)

// A job's replicate: more than half of so many accounts must agree.
const (
	needsTwo       = 2
	needsAllHonest = 5
)

// year is the cluster of TestAYearOfOperation, and what its promises are checked against. Its methods end the test
// where something fails.
type year struct {
	*processes.Cluster // its Binary is the program that people use now

	t       *testing.T
	current string      // the program that is tested
	pin     task.Digest // the cluster's fingerprint in January
	month   time.Month

	jobs        []*yearJob
	beforeBan   int // how many of them were submitted before
	firstLog    verify.Report
	times       []task.Millis // the cluster's, at the end of each month
	lost, twice []string      // reports that were accepted and are gone; tasks that were credited twice
}

type yearJob struct {
	id        task.JobID
	file      string
	restored  bool // it ran when the backup was made: what came afterwards is computed again
	forgotten bool
}

func newYear(t *testing.T, released string) *year {
	f, end, err := processes.Temporary(&app{Context: t.Context(), Stdout: io.Discard, Stderr: io.Discard}, t.TempDir(), "sheaf-year-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(end)
	t.Setenv("XDG_CACHE_HOME", filepath.Join(f.Dir, "cache")) // of local runs
	y := &year{Cluster: f, t: t, current: filepath.Join(f.Dir, "sheaf")}
	y.must(errors.Join(os.Rename(f.Binary, y.current), os.CopyFS(filepath.Join(f.Dir, "examples"), examples.Files())))
	y.Binary = released
	return y
}

func (y *year) must(err error) {
	y.t.Helper()
	if err != nil {
		y.t.Fatalf("in %s: %v", y.month, err)
	}
}

func (y *year) say(format string, args ...any) {
	fmt.Fprintf(y.t.Output(), "%-10s %s\n", y.month, fmt.Sprintf(format, args...))
}

func (y *year) until(what string, holds func() bool) {
	y.t.Helper()
	y.must(y.WaitFor(y.t.Context(), 3*time.Minute, what, holds))
}

// sheaf types a command, and returns the last line that it prints.
func (y *year) sheaf(args ...string) []byte {
	y.t.Helper()
	last, err := y.Command(y.t.Context(), args...)
	y.must(err)
	return last
}

func (y *year) ask(answer any, args ...string) {
	y.t.Helper()
	y.must(json.Unmarshal(y.sheaf(append(args, "--json")...), answer))
}

// keep copies a file out of a coordinator's folder.
func (y *year) keep(file string) {
	b, err := os.ReadFile(filepath.Join(y.Dir, file))
	y.must(err)
	y.must(os.WriteFile(filepath.Join(y.Dir, filepath.Base(file)), b, 0o600))
}

func (y *year) freeAddress() string {
	ports, err := freeport.Loopback(1)
	y.must(err)
	return fmt.Sprint("127.0.0.1:", ports[0])
}

func listensAt(p *processes.Process) string { return strings.TrimPrefix(p.URL, "https://") }

// addressOf is a coordinator's address as people pass it on.
func (y *year) addressOf(p *processes.Process) string {
	return protocol.Address{Base: p.URL, Pin: y.pin}.String()
}

// coordinator adds one that has not started yet.
func (y *year) coordinator(name, address string, flags ...string) *processes.Process {
	p := &processes.Process{Name: name, URL: "https://" + address}
	p.Args = append([]string{"coordinator", "--data", name, "--name", name, "--listen", address, "--raft", y.freeAddress(), "--tls", "own"}, flags...)
	y.Coordinators = append(y.Coordinators, p)
	return p
}

// start starts coordinators, waits until they have caught up, and points commands at the cluster.
func (y *year) start(nodes ...*processes.Process) {
	y.t.Helper()
	for _, p := range nodes {
		y.must(y.Start(p))
	}
	for _, p := range nodes {
		if err := y.UntilCaughtUp(y.t.Context(), p, 3*time.Minute); err != nil || !p.Running() {
			y.must(y.Explain(p, errors.Join(fmt.Errorf("%s does not serve", p.Name), err)))
		}
	}
	y.pointCommands()
}

func (y *year) pointCommands() {
	var all []string
	for _, p := range y.Coordinators {
		all = append(all, y.addressOf(p))
	}
	y.t.Setenv("SHEAF_SERVER", strings.Join(all, ","))
}

// found starts the first coordinator. From then on the test, too, trusts only that fingerprint.
func (y *year) found(name string) {
	y.must(y.Start(y.coordinator(name, y.freeAddress(), "--bootstrap")))
	var invited protocol.JoinTokenView
	y.until("the cluster's address", func() bool {
		last, err := y.Command(y.t.Context(), "operator", "token", "--data", name, "--json")
		return err == nil && json.Unmarshal(last, &invited) == nil && strings.Contains(invited.Join, "#") // a new node adds the fingerprint a moment later
	})
	address, err := protocol.ParseAddress(invited.Join)
	y.must(err)
	y.pin, y.HTTP.Transport = address.Pin, &http.Transport{TLSClientConfig: address.TLS(time.Now)}
	y.until(name+" to lead", func() bool { return y.Leader() != nil })
}

// join adds a coordinator, and waits until it has its vote, and whom it replaces has none.
func (y *year) join(name, address string, flags ...string) {
	member := y.Coordinators[0]
	var invited protocol.JoinTokenView
	y.ask(&invited, "operator", "token", "--data", member.Name)
	y.start(y.coordinator(name, address, append(flags, "--join", y.addressOf(member), "--token", invited.Token)...))
	y.untilCluster("the member "+name, func(v protocol.ClusterView) bool {
		return len(v.Members) == len(y.Coordinators) && slices.ContainsFunc(v.Members, func(m protocol.Member) bool { return string(m.Node) == name })
	})
}

// lose kills a coordinator and deletes its folder.
func (y *year) lose(p *processes.Process) {
	p.Kill()
	y.must(os.RemoveAll(filepath.Join(y.Dir, p.Name)))
	y.Coordinators = slices.DeleteFunc(y.Coordinators, func(other *processes.Process) bool { return other == p })
}

func (y *year) untilCluster(has string, holds func(protocol.ClusterView) bool) {
	y.until("the cluster to have "+has, func() bool {
		var v protocol.ClusterView
		return y.Any(protocol.PathCluster, &v) == nil && holds(v)
	})
}

// volunteer starts a client that is given the address of the first coordinator alone.
func (y *year) volunteer(name string, flags ...string) {
	p := &processes.Process{Name: name, Trail: filepath.Join(y.Dir, name+".trail")}
	p.Args = append([]string{
		"client", "--join", y.addressOf(y.Coordinators[0]), "--data", name, "--account", name + ".key", "--name", name,
		"--allow", "all", "--cores", "1", "--page", "off", "--trail", p.Trail,
	}, flags...)
	y.Clients = append(y.Clients, p)
	y.must(y.Start(p))
}

// hosts are the volunteers' machines, as an operator sees them.
func (y *year) hosts(keyFile string) (all []protocol.HostView) {
	key, err := identity.Load(filepath.Join(y.Dir, keyFile), identity.Account)
	y.must(err)
	y.must(y.AnyAs(key, protocol.PathHosts, &all))
	return all
}

func (y *year) host(name, keyFile string) protocol.HostView {
	all := y.hosts(keyFile)
	i := slices.IndexFunc(all, func(h protocol.HostView) bool { return h.Name == name })
	if i < 0 {
		y.t.Fatalf("in %s the cluster does not know %s: %+v", y.month, name, all)
	}
	return all[i]
}

// submit submits the month's job, which counts primes in a range of its own, and does not wait for it
// unless a flag says so.
func (y *year) submit(replicate int, flags ...string) *yearJob {
	const text = `{project: primes, program: examples/primes/count.wasm, args: ["{from}", "{to}"], split: {range: {from: %d, to: %d, step: 500000}},
  check: {replicate: %d}, limits: {work: 10G, memory: 64MiB, output: 1KiB, wall: 30s, deadline: 30s}}`
	const numbers = 10_000_000
	j, from := &yearJob{file: y.month.String() + ".yaml"}, numbers*int(y.month)
	y.must(os.WriteFile(filepath.Join(y.Dir, j.file), fmt.Appendf(nil, text, from, from+numbers, replicate), 0o600))
	var submitted struct{ Job task.JobID }
	args := append([]string{"job", "submit", j.file, "--account", scientistKey}, flags...)
	if y.Binary == y.current { // the test reads jobs without a key
		args = append(args, "--public")
	}
	y.ask(&submitted, args...)
	j.id = submitted.Job
	y.jobs = append(y.jobs, j)
	return j
}

func (y *year) view(j *yearJob) (v protocol.JobView) {
	y.must(y.Any(protocol.JobPath(j.id), &v))
	return v
}

func (y *year) untilAllAreDone() {
	for _, j := range y.jobs {
		done(y.t, y.Cluster, j.id)
	}
}

func (y *year) readTime() {
	y.until("the leader to tell the time", func() bool {
		leader := y.Leader()
		if leader == nil {
			return false
		}
		v, err := y.View(leader.URL)
		if err == nil {
			y.times = append(y.times, v.Time)
		}
		return err == nil
	})
}

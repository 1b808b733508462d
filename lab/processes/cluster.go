// Package processes runs whole clusters on this machine: coordinators and volunteers' clients as
// processes of their own, which are started, asked, killed and started again.
package processes

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/integrity/identity"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/lab/freeport"
	"github.com/sheafgrid/sheaf/lab/system"
)

// Cluster is a cluster of real processes on this machine: coordinators and
// volunteers, started through the commands that a person would type, killed
// with SIGKILL, started again.
type Cluster struct {
	Polite bool   // volunteers' tasks wait for everything else on this machine, as they do elsewhere; here somebody waits for them
	Dir    string // everything is below it
	Binary string
	HTTP   *http.Client

	Descriptors int  // limit on open files for each coordinator that is added; 0: this program's limit
	Profiled    bool // AddCoordinators gives each coordinator an address for Go's profiler
	Tethered    bool // the processes end if this program is killed

	// HeapSampling is the mean number of bytes between two samples in the heap profile of a process that is started
	// with an address for the profiler; 0: Go's default.
	HeapSampling int

	disks        []*Disk
	operator     ed25519.PrivateKey // of the cluster, once it is there
	mu           sync.Mutex
	Coordinators []*Process
	Clients      []*Process
}

// Process is one command that runs, or did.
type Process struct {
	Name    string
	Program string // "": sheaf
	Args    []string
	URL     string // of a coordinator
	Raft    string // of a coordinator: HOST:PORT for the others
	Debug   string // of a coordinator in a Profiled cluster: HOST:PORT of its profiler
	Log     string // file that its output goes to
	Trail   string // file of a client's acknowledged reports

	Descriptors int // soft and hard limit on open files, on Unix; 0: this program's limit

	Cmd     *exec.Cmd
	Started time.Time
	Done    chan struct{} // closed when it has ended

	untether func() // nil until it is started
}

// New prepares a directory with a copy of this program, because the processes may outlive a binary that go run removes.
func New(dir string) (*Cluster, error) { return newCluster(context.Background(), dir) }

func newCluster(ctx context.Context, dir string) (*Cluster, error) {
	program, err := Program(ctx)
	if err != nil {
		return nil, err
	}
	f := &Cluster{Dir: dir, Binary: filepath.Join(dir, filepath.Base(program)), HTTP: &http.Client{Timeout: 5 * time.Second}}
	if !strings.Contains(filepath.Base(program), "sheaf") {
		f.Binary = filepath.Join(dir, "sheaf"+filepath.Ext(program))
	}
	return f, CopyProgram(f.Binary, program)
}

// Temporary is a fleet in a new folder below parent ("": the system's for temporary
// files). Its second result ends its processes and removes the folder.
func Temporary(a *terminal.Terminal, parent, prefix string) (*Cluster, func(), error) {
	terminal.OutliveReaders() // the processes would go on without this one
	dir, err := os.MkdirTemp(parent, prefix)
	if err != nil {
		return nil, nil, fmt.Errorf("creating a directory for the cluster: %w; the parent directory must exist and be writable", err)
	}
	system.Spread(dir) // away from what earlier fleets deleted
	inner, err := os.MkdirTemp(dir, "")
	if err != nil {
		return nil, nil, errors.Join(err, fsutil.RemoveAll(dir))
	}
	f, err := newCluster(a.Context, inner)
	if err != nil {
		return nil, nil, errors.Join(err, fsutil.RemoveAll(dir))
	}
	return f, func() {
		f.Stop()
		if err := fsutil.RemoveAll(dir); err != nil {
			fmt.Fprintf(a.Stderr, "sheaf: %v\n", err)
		}
	}, nil
}

func CopyProgram(to, from string) error {
	b, err := os.ReadFile(from)
	if err != nil {
		return err
	}
	return system.WriteProgram(to, b)
}

// AddCoordinators starts n coordinators that form one cluster, with further
// flags for each.
func (f *Cluster) AddCoordinators(ctx context.Context, n int, flags ...string) error {
	ports, err := freeport.Loopback(3 * n)
	if err != nil {
		return err
	}
	for i := range n {
		name := fmt.Sprintf("n%d", i+1)
		p := &Process{Name: name, URL: fmt.Sprintf("http://127.0.0.1:%d", ports[2*i]), Raft: fmt.Sprintf("127.0.0.1:%d", ports[2*i+1]), Descriptors: f.Descriptors}
		p.Args = []string{
			"coordinator", "--data", filepath.Join(f.Dir, name), "--name", name,
			"--listen", fmt.Sprintf("127.0.0.1:%d", ports[2*i]), "--raft", p.Raft,
		}
		if i == 0 {
			p.Args = append(p.Args, "--bootstrap")
		} else {
			p.Args = append(p.Args, "--join", f.Coordinators[0].URL)
		}
		if f.Profiled {
			p.Debug = fmt.Sprintf("127.0.0.1:%d", ports[2*n+i])
			p.Args = append(p.Args, "--debug-addr", p.Debug)
		}
		p.Args = append(p.Args, flags...)
		f.Coordinators = append(f.Coordinators, p)
		if err := f.Start(p); err != nil {
			return err
		}
		if err := f.WaitFor(ctx, 20*time.Second, name+" to be a member", func() bool {
			v, err := f.View(p.URL)
			return err == nil && v.Leader != "" && len(v.Members) == i+1
		}); err != nil {
			return f.Explain(p, err)
		}
		if i == 0 {
			var err error
			if f.operator, err = identity.Load(filepath.Join(f.Dir, name, "operator.key"), identity.Account); err != nil {
				return err
			}
		}
	}
	return nil
}

// ReplaceCoordinator starts a coordinator in the place of one that is gone for
// good, and waits until it has its vote.
func (f *Cluster) ReplaceCoordinator(ctx context.Context, i int, name string) error {
	ports, err := freeport.Loopback(2)
	if err != nil {
		return err
	}
	lost, other := f.Coordinators[i], f.Coordinators[(i+1)%len(f.Coordinators)]
	p := &Process{Name: name, URL: fmt.Sprintf("http://127.0.0.1:%d", ports[0]), Descriptors: f.Descriptors}
	p.Args = []string{
		"coordinator", "--data", filepath.Join(f.Dir, name), "--name", name, "--join", other.URL, "--replace", lost.Name,
		"--listen", fmt.Sprintf("127.0.0.1:%d", ports[0]), "--raft", fmt.Sprintf("127.0.0.1:%d", ports[1]),
	}
	if err := f.Start(p); err != nil {
		return err
	}
	f.mu.Lock()
	f.Coordinators[i] = p
	f.mu.Unlock()
	err = f.WaitFor(ctx, 2*time.Minute, name+" to become a voting member", func() bool {
		v, err := f.View(other.URL)
		if err != nil || v.Leader == "" {
			return !p.Running()
		}
		in, out := false, true
		for _, m := range v.Members {
			in, out = in || string(m.Node) == name, out && string(m.Node) != lost.Name
		}
		return in && out || !p.Running()
	})
	if err == nil && !p.Running() {
		err = fmt.Errorf("%s has exited", name)
	}
	if err != nil {
		return f.Explain(p, err)
	}
	return nil
}

// AddClient starts a volunteer with an account of its own, who allows all projects.
func (f *Cluster) AddClient(name string, flags ...string) (*Process, error) {
	p := f.NewClient(name, "all", flags...)
	f.Clients = append(f.Clients, p)
	return p, f.Start(p)
}

// NewClient describes a volunteer who allows the given projects, separated by commas. It neither starts the process nor
// adds it to Clients.
func (f *Cluster) NewClient(name, projects string, flags ...string) *Process {
	dir := filepath.Join(f.Dir, name)
	p := &Process{Name: name, Trail: filepath.Join(f.Dir, name+".trail")}
	p.Args = append([]string{
		"client", "--join", f.Coordinators[len(f.Clients)%len(f.Coordinators)].URL, "--data", dir,
		"--account", filepath.Join(dir, "account.key"), "--name", name, "--allow", projects, "--trail", p.Trail,
	}, flags...)
	return p
}

// Start runs a process; its output goes to a file beside its folder.
func (f *Cluster) Start(p *Process) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	p.Log = filepath.Join(f.Dir, p.Name+".log")
	log, err := os.OpenFile(p.Log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	defer log.Close() // the process has its own copy
	p.Cmd = exec.Command(cmp.Or(p.Program, f.Binary), p.Args...)
	if p.Descriptors > 0 {
		// The hard limit matters: Go programs raise their soft limit to it.
		limited := fmt.Sprintf(`ulimit -n %d && exec "$0" "$@"`, p.Descriptors)
		p.Cmd = exec.Command("sh", append([]string{"-c", limited}, p.Cmd.Args...)...)
	}
	p.Cmd.Stdout, p.Cmd.Stderr, p.Cmd.Dir = log, log, f.Dir
	if !f.Polite {
		p.Cmd.Env = append(os.Environ(), sandbox.Urgent+"=1")
	}
	if p.Debug != "" && f.HeapSampling > 0 {
		p.Cmd.Env = append(p.Cmd.Environ(), fmt.Sprintf("GODEBUG=%s,memprofilerate=%d", os.Getenv("GODEBUG"), f.HeapSampling))
	}
	Detach(p.Cmd)
	if err := p.Cmd.Start(); err != nil {
		return fmt.Errorf("starting %s: %w", p.Name, err)
	}
	p.Started = time.Now()
	untether := func() {}
	if f.Tethered {
		// Without a tether the process still works, and Stop still ends it.
		release, err := tether(p.Cmd.Process)
		if err == nil {
			untether = sync.OnceFunc(release)
		}
	}
	p.Done, p.untether = make(chan struct{}), untether
	cmd, done := p.Cmd, p.Done
	go func() {
		_ = cmd.Wait() // that it ended is all that matters; why is in its log
		untether()
		close(done)
	}()
	return nil
}

// Untether lets the running processes outlive this program.
func (f *Cluster) Untether() {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, p := range slices.Concat(f.Clients, f.Coordinators) {
		if p.untether != nil {
			p.untether()
		}
	}
}

// DataOf returns the data directory of a process.
func (f *Cluster) DataOf(p *Process) string { return filepath.Join(f.Dir, p.Name) }

// Pid returns the ID of a process. It may be called while another goroutine restarts that process.
func (f *Cluster) Pid(p *Process) int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return p.Cmd.Process.Pid
}

// Running reports whether a process has not ended.
func (p *Process) Running() bool {
	select {
	case <-p.Done:
		return false
	default:
		return true
	}
}

// Kill ends a process with SIGKILL and waits until it is gone.
func (p *Process) Kill() {
	if p.Done == nil || !p.Running() {
		return
	}
	_ = p.Cmd.Process.Kill() // it may have ended meanwhile
	<-p.Done
}

// Stop ends all processes, with SIGTERM and after 5 s with SIGKILL, and unmounts their disks.
func (f *Cluster) Stop() {
	f.mu.Lock()
	all := append(append([]*Process(nil), f.Clients...), f.Coordinators...)
	disks := f.disks
	f.disks = nil
	f.mu.Unlock()
	for _, d := range disks {
		_ = d.Thaw()                       // fails unless it is frozen
		defer func() { _ = d.unmount() }() // it prints its errors
	}
	for _, group := range [][]*Process{all[:len(f.Clients)], all[len(f.Clients):]} {
		for _, p := range group {
			if p.Done != nil && p.Running() {
				Interrupt(p.Cmd.Process)
			}
		}
		deadline := time.Now().Add(5 * time.Second)
		for _, p := range group {
			if p.Done == nil {
				continue
			}
			select {
			case <-p.Done:
			case <-time.After(time.Until(deadline)):
				p.Kill()
			}
		}
	}
}

// KillCommand returns the shell command that stops all running processes.
func (f *Cluster) KillCommand() string {
	command, before := "kill", " "
	if runtime.GOOS == "windows" {
		command, before = "taskkill /f", " /pid "
	}
	for _, p := range slices.Concat(f.Clients, f.Coordinators) {
		if p.Running() {
			command += before + strconv.Itoa(p.Cmd.Process.Pid)
		}
	}
	return command
}

// WaitFor waits until something holds, looking often.
func (f *Cluster) WaitFor(ctx context.Context, limit time.Duration, what string, holds func() bool) error {
	limited, cancel := context.WithTimeoutCause(ctx, limit, fmt.Errorf("waited %s for %s", quantity.DurationText(limit), what))
	defer cancel()
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for !holds() {
		select {
		case <-limited.Done():
			return context.Cause(limited)
		case <-tick.C:
		}
	}
	return context.Cause(ctx) // who was told to end goes no further, although it holds
}

// Explain adds the end of a process's log to an error about it.
func (f *Cluster) Explain(p *Process, err error) error {
	b, readErr := os.ReadFile(p.Log)
	if readErr != nil {
		return err
	}
	lines := strings.Split(strings.TrimSpace(string(b)), "\n")
	return fmt.Errorf("%w; the last lines of %s:\n%s", err, p.Log, strings.Join(lines[max(0, len(lines)-8):], "\n"))
}

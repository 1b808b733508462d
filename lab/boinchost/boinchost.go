// Package boinchost runs BOINC's own client as a volunteer of a cluster of processes.
package boinchost

import (
	"cmp"
	"context"
	"crypto/md5"
	"crypto/rand"
	_ "embed"
	"errors"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/lab/boinctest"
	"github.com/sheafgrid/sheaf/lab/freeport"
	"github.com/sheafgrid/sheaf/lab/processes"
)

// Host is an unmodified BOINC client in a folder of its own, which calls nobody but the cluster.
type Host struct {
	*processes.Process
	Dir string

	cluster *processes.Cluster
	control []string // how boinccmd reaches it
}

//go:embed boinc/cc_config.xml
var boincConfig string

// boincPreferences let it compute while the machine is busy, and have tasks saved every second.
//
//go:embed boinc/global_prefs_override.xml
var boincPreferences string

// Add starts BOINC's client, with further flags. It is attached to nothing.
func Add(ctx context.Context, f *processes.Cluster, name string, flags ...string) (*Host, error) {
	program, err := exec.LookPath("boinc")
	if err != nil {
		return nil, fmt.Errorf("%w; install BOINC's client (on Debian: apt install boinc-client)", err)
	}
	ports, err := freeport.Loopback(1)
	if err != nil {
		return nil, err
	}
	dir, port, password := filepath.Join(f.Dir, name), strconv.Itoa(ports[0]), rand.Text()
	if err := os.Mkdir(dir, 0o700); err != nil {
		return nil, err
	}
	for file, text := range map[string]string{"cc_config.xml": boincConfig, "global_prefs_override.xml": boincPreferences, "gui_rpc_auth.cfg": password} {
		if err := os.WriteFile(filepath.Join(dir, file), []byte(text), 0o600); err != nil {
			return nil, err
		}
	}
	b := &Host{
		Process: &processes.Process{Name: name, Program: program, Args: append([]string{"--dir", dir, "--gui_rpc_port", port}, flags...)},
		Dir:     dir, cluster: f, control: []string{"--host", "127.0.0.1:" + port, "--passwd", password},
	}
	f.Clients = append(f.Clients, b.Process)
	return b, b.Start(ctx)
}

// EnableFeeds lets a stopped client fetch notices. The same option makes it ask BOINC's website for updates, so that
// check is first marked as done. dont_contact_ref_site prevents its other calls.
func (b *Host) EnableFeeds() error {
	const neverChecked = "<new_version_check_time>0.000000<"
	path := filepath.Join(b.Dir, "client_state.xml")
	state, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	before, after, found := strings.Cut(string(state), neverChecked)
	if !found {
		return fmt.Errorf("cannot postpone the client's check for updates: %s does not contain %s", path, neverChecked)
	}
	err = os.WriteFile(path, fmt.Appendf(nil, "%s<new_version_check_time>%d<%s", before, time.Now().Unix(), after), 0o600)
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(b.Dir, "cc_config.xml"), []byte(strings.Replace(boincConfig, "<no_info_fetch>1", "<no_info_fetch>0", 1)), 0o600)
}

// Start starts a client, or starts it again, and waits until boinccmd reaches it.
func (b *Host) Start(ctx context.Context) error {
	f := b.cluster
	if err := f.Start(b.Process); err != nil {
		return err
	}
	err := f.WaitFor(ctx, time.Minute, b.Name+" to answer boinccmd", func() bool {
		_, err := b.Command(ctx, "--get_cc_status")
		return err == nil
	})
	if err != nil {
		return f.Explain(b.Process, err)
	}
	return nil
}

// Account creates an account as BOINC Manager does, and returns its key. The account allows the projects that exist
// at that time. The request is idempotent, so it is retried through an election.
func Account(ctx context.Context, f *processes.Cluster, name string) (key string, err error) {
	const password = "a bench's password"
	email := name + "@example.org"
	query := url.Values{
		"email_addr": {email}, "user_name": {name}, "consent_flag": {"1"}, "passwd_hash": {fmt.Sprintf("%x", md5.Sum([]byte(password+email)))},
	}
	var reply []byte
	late := f.WaitFor(ctx, time.Minute, "the BOINC account "+name, func() bool {
		reply, err = f.Get(f.Coordinators[0].URL + "/create_account.php?" + query.Encode())
		key = boinctest.Text(reply, "authenticator")
		if key == "" {
			time.Sleep(time.Second)
		}
		return key != ""
	})
	if late != nil {
		return "", errors.Join(fmt.Errorf("%w; the last reply was %q", late, reply), err)
	}
	return key, nil
}

// Command runs boinccmd, and returns what it printed.
func (b *Host) Command(ctx context.Context, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, "boinccmd", append(b.control[:len(b.control):len(b.control)], args...)...)
	cmd.Dir = b.Dir
	out, err := cmd.CombinedOutput()
	if err != nil {
		err = fmt.Errorf("boinccmd %s: %w: %s", args[0], err, strings.TrimSpace(string(out)))
	}
	return string(out), err
}

// Fields are the values of a name in what boinccmd prints for a question.
func (b *Host) Fields(ctx context.Context, question, name string) (values []string) {
	out, _ := b.Command(ctx, question) // a client that is down has none
	for _, m := range regexp.MustCompile(`(?m)^\s*`+regexp.QuoteMeta(name)+`: (.*)$`).FindAllStringSubmatch(out, -1) {
		values = append(values, m[1])
	}
	return values
}

// Field is the first of them, or "".
func (b *Host) Field(ctx context.Context, question, name string) string {
	return cmp.Or(b.Fields(ctx, question, name)...)
}

// Lines are the whole lines of its event log so far.
func (b *Host) Lines() []string {
	text, _ := os.ReadFile(b.Log) // it has written none yet
	lines := strings.Split(string(text), "\n")
	return lines[:len(lines)-1]
}

// Delivered are the names of the jobs that it finished without an error, and that a scheduler acknowledged.
func (b *Host) Delivered() (names []string) {
	finished := map[string]bool{}
	logs, _ := filepath.Glob(filepath.Join(b.Dir, "job_log_*.txt")) // the pattern is well formed
	for _, path := range logs {
		text, _ := os.ReadFile(path)
		for _, m := range regexp.MustCompile(` nm (\S+) .* es 0\b`).FindAllSubmatch(text, -1) {
			finished[string(m[1])] = true
		}
	}
	for _, line := range b.Lines() {
		if _, name, ok := strings.Cut(line, "got ack for task "); ok && finished[name] {
			names = append(names, name)
			delete(finished, name)
		}
	}
	return names
}

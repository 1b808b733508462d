package boincjob

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"text/template"
	"time"

	"github.com/sheafgrid/sheaf/addons/boinc/formats"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/lab/processes"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// ErrNoClient says that BOINC's client is not installed.
var ErrNoClient = errors.New("BOINC's client is not installed; on Debian, run: sudo apt install boinc-client")

// Client is a folder of BOINC's client, attached to a project whose application is this very program.
type Client struct {
	program      string
	dir, project string
	signed       *formats.Application
	address      net.Listener // keeps the project's port, which nobody calls, from being another program's
}

// New signs this program, and sets up an empty folder. The caller closes the client.
func New(ctx context.Context, dir string) (c *Client, err error) {
	c = &Client{dir: dir}
	if c.program, err = exec.LookPath("boinc"); err != nil {
		return nil, ErrNoClient
	}
	if c.address, err = net.Listen("tcp", "127.0.0.1:0"); err != nil {
		return nil, err
	}
	if err := c.attach(ctx); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

// Close gives the project's port back.
func (c *Client) Close() error { return c.address.Close() }

func (c *Client) url() string { return "http://" + c.address.Addr().String() + "/" }

func (c *Client) attach(ctx context.Context) error {
	name := strings.ReplaceAll(c.address.Addr().String(), ":", "_")
	c.project = filepath.Join(c.dir, "projects", name)
	self, err := processes.Program(ctx)
	if err != nil {
		return err
	}
	p := formats.Program{Platform: formats.PlatformOf(task.Platform{OS: runtime.GOOS, Arch: runtime.GOARCH})}
	if p.Bytes, err = os.ReadFile(self); err != nil {
		return err
	}
	key, err := formats.NewKey()
	if err != nil {
		return err
	}
	if c.signed, err = formats.Sign(ctx, c.project, formats.Keys{key}, []formats.Program{p}); err != nil {
		return err
	}
	return errors.Join(
		os.Chmod(filepath.Join(c.project, c.signed.Versions[0].File), 0o755),
		c.write("account_"+name+".xml", "<account>\n<master_url>"+c.url()+"</master_url>\n<authenticator>none</authenticator>\n</account>\n"),
		c.write("cc_config.xml", configuration),
	)
}

func (c *Client) write(name, text string) error {
	return os.WriteFile(filepath.Join(c.dir, name), []byte(text), 0o644)
}

// Result is what the client would report.
type Result struct {
	CPU     time.Duration // of the application and its children
	Reports []protocol.Report
}

// ended finds a result that has ended in the state file.
var ended = regexp.MustCompile(`(?s)<final_cpu_time>([0-9.]+)<.*<exit_status>(-?\d+)<.*<stderr_out>(.*)</stderr_out>`)

// Run starts the client, and ends it once it has run the job. The client checks the application's signature first.
func (c *Client) Run(ctx context.Context, j *Job) (r Result, err error) {
	if err := c.plant(j); err != nil {
		return r, err
	}
	ctx, stop := context.WithCancel(ctx)
	var log bytes.Buffer
	cmd := exec.CommandContext(ctx, c.program, "--dir", c.dir, "--no_gui_rpc", "--no_gpus", "--no_info_fetch", "--skip_cpu_benchmarks", "--allow_multiple_clients")
	cmd.Env = append(os.Environ(), sandbox.Urgent+"=1")
	cmd.Stdout, cmd.Stderr, cmd.WaitDelay = &log, &log, time.Second
	if err := cmd.Start(); err != nil {
		stop()
		return r, err
	}
	gone := make(chan error, 1)
	go func() { gone <- cmd.Wait(); close(gone) }()
	defer func() { stop(); <-gone }()
	for {
		select {
		case err := <-gone:
			return r, errors.Join(fmt.Errorf("BOINC's client has exited (%v):\n%s", err, &log), ctx.Err())
		case <-time.After(100 * time.Millisecond):
		}
		state, _ := os.ReadFile(filepath.Join(c.dir, "client_state.xml")) // it is missing while it is replaced
		if found := ended.FindSubmatch(state); found != nil {
			return c.result(string(found[1]), string(found[2]), found[3])
		}
	}
}

// Computes reports whether the application has begun a job that has not ended.
func (c *Client) Computes() bool {
	_, err := os.Stat(filepath.Join(c.dir, "slots", "0", "boinc_lockfile"))
	return err == nil
}

func (c *Client) result(cpu, exit string, stderr []byte) (r Result, err error) {
	if exit != "0" {
		return r, fmt.Errorf("the job ended with %s:\n%s", exit, stderr)
	}
	seconds, err := strconv.ParseFloat(cpu, 64)
	if err != nil {
		return r, err
	}
	r.CPU = time.Duration(seconds * float64(time.Second))
	result, small := formats.FromStderr(stderr)
	if !small {
		if result, err = os.ReadFile(filepath.Join(c.project, formats.ResultName)); err != nil {
			return r, fmt.Errorf("%w:\n%s", err, stderr)
		}
	}
	r.Reports, err = formats.ReadResult(bytes.NewReader(result), nil)
	return r, err
}

// plant replaces whatever job the client had.
func (c *Client) plant(j *Job) error {
	err := errors.Join(os.RemoveAll(filepath.Join(c.dir, "slots")), os.RemoveAll(filepath.Join(c.project, formats.ResultName)))
	for d, content := range j.Contents {
		err = errors.Join(err, os.WriteFile(filepath.Join(c.project, formats.OpenName(d)), content, 0o644))
	}
	argument, fits := j.Argument()
	if !fits {
		return errors.New("the job does not fit on a command line")
	}
	var text strings.Builder
	return errors.Join(err, template.Must(template.New("").Parse(state)).Execute(&text, map[string]any{
		"URL": c.url(), "Key": c.signed.Key, "Version": c.signed.Versions[0], "API": formats.APIVersion, "Job": j,
		"Command": formats.Command + " " + argument, "Result": formats.ResultName, "Deadline": time.Now().Add(24 * time.Hour).Unix(),
	}), c.write("client_state.xml", text.String()))
}

const configuration = `<cc_config><options>
<dont_contact_ref_site>1</dont_contact_ref_site>
<no_info_fetch>1</no_info_fetch>
<no_priority_change>1</no_priority_change>
</options></cc_config>
`

// state has the client compute always (1), and use the network never (3).
const state = `<client_state>
<host_info><p_fpops>1e9</p_fpops><p_iops>1e9</p_iops></host_info>
<project>
<master_url>{{.URL}}</master_url>
<project_name>lab</project_name>
<verify_files_on_app_start/>
<code_sign_key>
{{.Key}}</code_sign_key>
</project>
<app><name>sheaf</name></app>
<file>
<name>{{.Version.File}}</name><nbytes>{{.Version.Size}}</nbytes><status>1</status><executable/><signature_required/>
<file_signature>
{{.Version.Signature}}
</file_signature>
</file>
{{range $digest, $content := .Job.Contents}}<file><name>{{$digest}}</name><nbytes>{{len $content}}</nbytes><status>1</status></file>
{{end}}<file><name>{{.Result}}</name><max_nbytes>{{.Job.ResultBound}}</max_nbytes><status>0</status><upload_url>{{.URL}}</upload_url></file>
<app_version>
<app_name>sheaf</app_name><version_num>{{.Version.Number}}</version_num><platform>{{.Version.Platform}}</platform>
<avg_ncpus>1</avg_ncpus><flops>1e9</flops><api_version>{{.API}}</api_version>
<file_ref><file_name>{{.Version.File}}</file_name><main_program/></file_ref>
</app_version>
<workunit>
<name>job</name><app_name>sheaf</app_name><version_num>{{.Version.Number}}</version_num>
<rsc_fpops_est>1e10</rsc_fpops_est><rsc_fpops_bound>1e15</rsc_fpops_bound>
<rsc_memory_bound>{{.Job.MemoryBound}}</rsc_memory_bound><rsc_disk_bound>{{.Job.DiskBound}}</rsc_disk_bound>
<command_line>{{.Command}}</command_line>
{{range .Job.Files}}<file_ref><file_name>{{.Digest}}</file_name><open_name>{{.Digest}}</open_name></file_ref>
{{end}}</workunit>
<result>
<name>job_0</name><wu_name>job</wu_name><state>2</state><platform>{{.Version.Platform}}</platform>
<version_num>{{.Version.Number}}</version_num><report_deadline>{{.Deadline}}</report_deadline>
<file_ref><file_name>{{.Result}}</file_name><open_name>{{.Result}}</open_name><optional/></file_ref>
</result>
<user_run_request>1</user_run_request>
<user_network_request>3</user_network_request>
</client_state>
`

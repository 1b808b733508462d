// Package boinctest simulates BOINC's client at a scheduler, for tests and benches. Its requests are as long as the real
// one's: machine.xml is what Debian's client 7.20.5 said of its machine.
//
// It uses no network and has no goroutine: its user carries requests and replies.
package boinctest

import (
	"bytes"
	"crypto/md5"
	_ "embed"
	"fmt"
	"runtime"
	"slices"
	"strconv"
	"strings"

	"github.com/sheafgrid/sheaf/addons/boinc/formats"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// Paths at a coordinator.
const (
	PathScheduler = "/boinc/scheduler"
	PathUpload    = "/boinc/file_upload_handler"
)

//go:embed machine.xml
var machine string

// Client is what BOINC's client keeps of a project. A copy of it is a clone of its folder.
type Client struct {
	Authenticator string
	Host, Seqno   int
	Platform      formats.Platform
	CodeSignKey   string
	CrossProject  string
	WantSeconds   int    // 0: it asks for no work
	Extra         string // further elements of each request, which override earlier ones
	Jobs          []Job
	Acked         []task.AttemptID // of the jobs that were acknowledged

	machine string
}

// Job is one that a client holds.
type Job struct {
	formats.Job
	Name, Ticket string
	Done         bool
	Exit         int    // if it is done
	Stderr       []byte // likewise

	// For a project's own program:
	Version, CommandLine string            // the platform and the plan class; the arguments
	Outputs              map[string]string // the files' names, by their open names
	Uploaded             int               // how many of them the report lists
}

// NewClient makes a client of an account that asks for one task at a time. Its name makes its host_cpid.
func NewClient(authenticator, name string) *Client {
	return &Client{
		Authenticator: authenticator, Platform: formats.PlatformOf(task.Platform{OS: runtime.GOOS, Arch: runtime.GOARCH}), WantSeconds: 1,
		machine: strings.NewReplacer("{name}", name, "{cpid}", fmt.Sprintf("%x", md5.Sum([]byte(name)))).Replace(machine),
	}
}

// Result is the result file of a job whose tasks print what stdout says.
func (j *Job) Result(stdout func(*task.Task) []byte) (file []byte) {
	for i := range j.Attempts {
		a := &j.Attempts[i]
		out := stdout(&a.Task)
		list := task.OutputList{{Name: "stdout", Size: int64(len(out)), Digest: task.Sum(out)}}
		r := protocol.Report{Attempt: a.ID, Task: a.Sum, Work: 5_000_000, Outputs: list.Encode(), Nonce: uint64(a.ID)}
		if len(out) <= protocol.MaxInline {
			r.Inline, out = [][]byte{out}, nil
		}
		file = append(append(file, formats.EncodeReport(&r)...), out...)
	}
	return file
}

// Finish ends all jobs well, with their results in standard error.
func (c *Client) Finish(stdout func(*task.Task) []byte) {
	for i := range c.Jobs {
		if j := &c.Jobs[i]; !j.Done {
			j.Done, j.Stderr = true, formats.ForStderr(j.Result(stdout))
		}
	}
}

// Request is the next scheduler request.
func (c *Client) Request() []byte {
	b := fmt.Appendf(make([]byte, 0, 9<<10), `<scheduler_request>
    <authenticator>%s</authenticator>
    <hostid>%d</hostid>
    <rpc_seqno>%d</rpc_seqno>
    <core_client_major_version>7</core_client_major_version>
    <core_client_minor_version>20</core_client_minor_version>
    <core_client_release>5</core_client_release>
    <resource_share_fraction>1.000000</resource_share_fraction>
    <rrs_fraction>1.000000</rrs_fraction>
    <prrs_fraction>1.000000</prrs_fraction>
    <duration_correction_factor>1.000000</duration_correction_factor>
    <allow_multiple_clients>0</allow_multiple_clients>
    <sandbox>0</sandbox>
    <dont_send_work>0</dont_send_work>
    <work_req_seconds>%[4]d.000000</work_req_seconds>
    <cpu_req_secs>%[4]d.000000</cpu_req_secs>
    <cpu_req_instances>%d.000000</cpu_req_instances>
    <estimated_delay>0.000000</estimated_delay>
    <client_cap_plan_class>1</client_cap_plan_class>
    <platform_name>%s</platform_name>
    <code_sign_key>
%s
</code_sign_key>
<cross_project_id>%s</cross_project_id>
`, c.Authenticator, c.Host, c.Seqno, c.WantSeconds, min(c.WantSeconds, 1), c.Platform, c.CodeSignKey, c.CrossProject)
	c.Seqno++
	b = append(append(b, c.machine...), c.Extra...)
	var held []byte
	for _, j := range c.Jobs {
		if !j.Done {
			held = fmt.Appendf(held, "<other_result>\n<name>%s</name>\n<app_version>0</app_version>\n</other_result>\n", j.Name)
			continue
		}
		b = fmt.Appendf(b, `<result>
    <name>%s</name>
    <final_cpu_time>1.000000</final_cpu_time>
    <final_elapsed_time>%d.000000</final_elapsed_time>
    <exit_status>%d</exit_status>
    <state>5</state>
<stderr_out>
<core_client_version>7.20.5</core_client_version>
<![CDATA[
<stderr_txt>
%s
</stderr_txt>
]]>
</stderr_out>
%s</result>
`, j.Name, max(1, len(j.Attempts)), j.Exit, j.Stderr, strings.Repeat("<file_info>\n</file_info>\n", j.Uploaded))
	}
	return fmt.Appendf(b, "<other_results>\n%s</other_results>\n</scheduler_request>\n", held)
}

// Read takes in a scheduler reply.
func (c *Client) Read(reply []byte) error {
	if !bytes.HasSuffix(reply, []byte("</scheduler_reply>\n")) {
		return fmt.Errorf("no scheduler reply: %.200q", reply)
	}
	if id, err := strconv.Atoi(Text(reply, "hostid")); err == nil {
		c.Host, c.Seqno = id, 0
	}
	if key := Text(reply, "code_sign_key"); key != "" {
		c.CodeSignKey = key
	}
	if id := Text(reply, "cross_project_id"); id != "" {
		c.CrossProject = id
	}
	for _, ack := range All(reply, "result_ack") {
		if at := c.find(Text(ack, "name")); at >= 0 {
			for _, a := range c.Jobs[at].Attempts {
				c.Acked = append(c.Acked, a.ID)
			}
			c.Jobs = slices.Delete(c.Jobs, at, at+1)
		}
	}
	results := All(reply, "result")
	for i, w := range All(reply, "workunit") {
		job := Job{Name: Text(w, "name"), Ticket: Text(reply, "xml_signature"), CommandLine: Text(w, "command_line"), Outputs: map[string]string{}}
		job.Version = strings.TrimSpace(Text(results[i], "platform") + " " + Text(results[i], "plan_class"))
		for _, ref := range All(results[i], "file_ref") {
			job.Outputs[Text(ref, "open_name")] = Text(ref, "file_name")
		}
		if word, inline := strings.CutPrefix(job.CommandLine, formats.Command+" "); inline {
			j, err := formats.ParseArgument(word)
			if err != nil {
				return err
			}
			job.Job = *j
		}
		if c.find(job.Name) < 0 {
			c.Jobs = append(c.Jobs, job)
		}
	}
	return nil
}

func (c *Client) find(name string) int {
	return slices.IndexFunc(c.Jobs, func(j Job) bool { return j.Name == name })
}

// Upload is the request that uploads a job's result file.
func (j *Job) Upload(file []byte) []byte { return j.UploadAs(j.Name+"_result", file) }

// UploadAs is the request that uploads any file of a job.
func (j *Job) UploadAs(name string, file []byte) []byte {
	return fmt.Appendf(nil, `<data_server_request>
    <core_client_major_version>7</core_client_major_version>
<file_upload>
<file_info>
<name>%s</name>
<xml_signature>
%s</xml_signature>
<max_nbytes>%d</max_nbytes>
</file_info>
<nbytes>%d</nbytes>
<md5_cksum>%x</md5_cksum>
<offset>0</offset>
<data>
%s`, name, j.Ticket, j.ResultBound(), len(file), md5.Sum(file), file)
}

// All are the insides of all elements with a name.
func All(b []byte, name string) (found [][]byte) {
	for start, end := []byte("<"+name+">"), []byte("</"+name+">"); ; {
		_, rest, ok := bytes.Cut(b, start)
		if !ok {
			return found
		}
		var inside []byte
		inside, b, _ = bytes.Cut(rest, end)
		found = append(found, inside)
	}
}

// Text is what the first element with a name says, or "".
func Text(b []byte, name string) string {
	_, rest, _ := bytes.Cut(b, []byte("<"+name+">"))
	inside, _, _ := bytes.Cut(rest, []byte("</"+name+">"))
	return string(bytes.TrimSpace(inside))
}

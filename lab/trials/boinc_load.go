package trials

import (
	"bytes"
	"cmp"
	"context"
	"crypto/md5"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/lab/boinctest"
)

type benchBOINCLoadCommand struct {
	URL     string `arg:"" name:"scheduler-url" help:"The scheduler of your own test project, as http://HOST:PORT/PATH."`
	Keys    string `help:"File with one account key per line. The hosts take the keys in turn." required:"" placeholder:"FILE"`
	Hosts   int    `help:"Number of simulated BOINC clients." default:"16"`
	Batch   int    `help:"Number of tasks that each request asks for." default:"10"`
	Seconds int    `help:"Stop asking for tasks after this time." default:"20"`
	Results int64  `help:"Stop earlier, once this many results were acknowledged; 0: no limit." default:"0"`
}

// Help is printed below the flags.
func (*benchBOINCLoadCommand) Help() string {
	return `Example:

    sheaf-lab bench boinc-load http://127.0.0.1:8080/boinc/scheduler --keys keys.txt

Speaks only BOINC's protocol, so it can compare Sheaf with BOINC's own server. Each simulated client asks for tasks, uploads 200 bytes for each output file, and reports the results in its next request. The bytes depend only on the command line and the file's open_name, so replicas agree. No file is downloaded, no program is run, and no client obeys request_delay. The results are made up, so use a test project.

Count the validated tasks at the server. Exit code 1 if no result was acknowledged.`
}

// boincLoadResult is the line of --json.
type boincLoadResult struct {
	PerSecond      float64 `json:"results_per_s"`
	Results        int64   `json:"results"` // acknowledged
	Seconds        float64 `json:"seconds"`
	Requests       int64   `json:"requests"` // to the scheduler
	Empty          int64   `json:"requests_without_work"`
	FailedRequests int64   `json:"failed_requests"`
	Uploads        int64   `json:"uploads"`
	FailedUploads  int64   `json:"failed_uploads"`
	CPU            float64 `json:"load_cpu_s"` // of this program
	Hosts          int     `json:"hosts"`
	Batch          int     `json:"batch"`
}

const (
	madeUpBytes = 200 // of each output file
	idlePause   = 100 * time.Millisecond
	reportGrace = 15 * time.Second // after --seconds, for reporting the last results
)

// boincCrowd is what the simulated hosts share.
type boincCrowd struct {
	*benchBOINCLoadCommand
	end   time.Time
	edits [][2]string // of boinctest's request, in the order of their places

	results, requests, empty, failedRequests, uploads, failedUploads atomic.Int64

	complaint atomic.Value // a string: the last error, or the last message from the server
}

// Run puts load on the scheduler.
func (c *benchBOINCLoadCommand) Run(a *terminal.Terminal) error {
	if err := cmp.Or(
		terminal.InRange("--hosts", int64(c.Hosts), 1, 10_000, "hosts"),
		terminal.InRange("--batch", int64(c.Batch), 1, 1000, "tasks"),
		terminal.InRange("--seconds", int64(c.Seconds), 1, 3600, "s"),
	); err != nil {
		return err
	}
	file, err := os.ReadFile(c.Keys)
	if err != nil {
		return err
	}
	keys := strings.Fields(string(file))
	if len(keys) == 0 {
		return terminal.Usagef("%s is empty. Put one account key on each line.", c.Keys)
	}
	start := time.Now()
	l := &boincCrowd{benchBOINCLoadCommand: c, end: start.Add(time.Duration(c.Seconds) * time.Second), edits: [][2]string{
		{"<cpu_req_instances>1.", fmt.Sprintf("<cpu_req_instances>%d.", c.Batch)},
		{"<max_ncpus_pct>50.", "<max_ncpus_pct>100."},
		{"<p_ncpus>2<", fmt.Sprintf("<p_ncpus>%d<", c.Batch)},
	}}
	limit, cancel := context.WithDeadline(a.Context, l.end.Add(reportGrace))
	defer cancel()
	g, ctx := errgroup.WithContext(limit) // its end closes the connections
	for i := range c.Hosts {
		h := &crowdHost{
			boincCrowd: l, client: boinctest.NewClient(keys[i%len(keys)], fmt.Sprint("host-", i)),
			conns: map[string]*schedulerConn{}, jobs: map[string]*crowdJob{},
		}
		g.Go(func() error { return h.play(ctx) })
	}
	if err := g.Wait(); err != nil && !errors.Is(err, context.DeadlineExceeded) {
		return err
	}
	return l.report(a, time.Since(start).Seconds())
}

func (l *boincCrowd) report(a *terminal.Terminal, seconds float64) error {
	r := boincLoadResult{
		Results: l.results.Load(), Seconds: terminal.Round(seconds, 2), Hosts: l.Hosts, Batch: l.Batch,
		Requests: l.requests.Load(), Empty: l.empty.Load(), FailedRequests: l.failedRequests.Load(),
		Uploads: l.uploads.Load(), FailedUploads: l.failedUploads.Load(), CPU: terminal.Round(cpuOfProcess(os.Getpid()).Seconds(), 2),
	}
	r.PerSecond = terminal.Round(float64(r.Results)/seconds, 0)
	a.Print(r)
	a.Say("%.0f results acknowledged a second: %d in %.1f s", r.PerSecond, r.Results, seconds)
	a.Say("%d scheduler requests: %d without work, %d failed", r.Requests, r.Empty, r.FailedRequests)
	a.Say("%d uploads: %d failed", r.Uploads, r.FailedUploads)
	a.Say("CPU time of the load generator: %.2f s, or %.0f µs per request or upload", r.CPU, r.CPU*1e6/float64(max(1, r.Requests+r.Uploads)))
	if r.Results == 0 {
		return fmt.Errorf("no result was acknowledged; check the keys and the project's jobs. Last message: %.300q", cmp.Or(l.complaint.Load(), "none"))
	}
	return nil
}

// crowdHost is one simulated client. Only its own goroutine uses it.
type crowdHost struct {
	*boincCrowd
	client *boinctest.Client         // keeps the host's identity, but no jobs
	conns  map[string]*schedulerConn // by HOST:PORT
	jobs   map[string]*crowdJob      // by name, until they are acknowledged
	body   []byte                    // reused for every request
}

type crowdJob struct {
	platform, version string
	pending           []crowdFile // not uploaded yet
	uploaded          []byte      // a <file_info> for each of the other files
}

type crowdFile struct {
	name, url, bound, signature string
	data                        []byte
}

// play calls the scheduler as soon as the uploads are done. At the end, it reports what is left without asking for more.
func (h *crowdHost) play(ctx context.Context) error {
	for ctx.Err() == nil {
		if time.Now().After(h.end) || h.Results > 0 && h.results.Load() >= h.Results {
			if len(h.jobs) == 0 {
				break
			}
			h.client.WantSeconds = 0
		}
		h.requests.Add(1)
		reply, err := h.post(ctx, h.URL, h.request())
		if err != nil {
			return err
		}
		busy := false
		if !bytes.Contains(reply[max(0, len(reply)-64):], []byte("</scheduler_reply>")) {
			h.failedRequests.Add(1)
		} else if busy = h.read(reply); !busy {
			h.empty.Add(1)
			h.noteMessage(reply)
		}
		if err := h.upload(ctx); err != nil {
			return err
		}
		if !busy {
			time.Sleep(idlePause)
		}
	}
	return context.Cause(ctx)
}

// noteMessage keeps a reply's first <message>, whose tag may have attributes.
func (l *boincCrowd) noteMessage(reply []byte) {
	if before, _, ok := bytes.Cut(reply, []byte("</message>")); ok {
		l.complaint.Store(string(bytes.TrimSpace(before[bytes.LastIndexByte(before, '>')+1:])))
	}
}

// request is boinctest's, from a larger machine and with this host's jobs.
func (h *crowdHost) request() []byte {
	rest, _, _ := bytes.Cut(h.client.Request(), []byte("<other_results>"))
	b := h.body[:0]
	for _, edit := range h.edits {
		if before, after, ok := bytes.Cut(rest, []byte(edit[0])); ok {
			b, rest = append(append(b, before...), edit[1]...), after
		}
	}
	b = append(b, rest...)
	var held []byte
	for _, name := range slices.Sorted(maps.Keys(h.jobs)) {
		j := h.jobs[name]
		if len(j.pending) > 0 {
			held = fmt.Appendf(held, "<other_result>\n<name>%s</name>\n<app_version>0</app_version>\n</other_result>\n", name)
			continue
		}
		b = fmt.Appendf(b, `<result>
    <name>%s</name>
    <final_cpu_time>1.000000</final_cpu_time>
    <final_elapsed_time>1.000000</final_elapsed_time>
    <exit_status>0</exit_status>
    <state>5</state>
    <platform>%s</platform>
    <version_num>%s</version_num>
    <app_version_num>%[3]s</app_version_num>
<stderr_out>
<core_client_version>7.20.5</core_client_version>
</stderr_out>
%s</result>
`, name, j.platform, j.version, j.uploaded)
	}
	h.body = fmt.Appendf(b, "<other_results>\n%s</other_results>\n</scheduler_request>\n", held)
	return h.body
}

// read takes in a scheduler reply, and reports whether it had a new job.
func (h *crowdHost) read(reply []byte) (busy bool) {
	text, c := boinctest.Text, h.client
	if id, err := strconv.Atoi(text(reply, "hostid")); err == nil {
		c.Host, c.Seqno = id, 0
	}
	if c.CodeSignKey == "" {
		c.CodeSignKey = text(reply, "code_sign_key")
	}
	if c.CrossProject == "" {
		c.CrossProject = text(reply, "cross_project_id")
	}
	for _, ack := range boinctest.All(reply, "result_ack") {
		if name := text(ack, "name"); h.jobs[name] != nil {
			delete(h.jobs, name)
			h.results.Add(1)
		}
	}
	workunits, files := elementsByName(reply, "workunit"), elementsByName(reply, "file_info")
	for name, result := range elementsByName(reply, "result") {
		if h.jobs[name] != nil {
			continue
		}
		j := &crowdJob{platform: text(result, "platform"), version: text(result, "version_num")}
		command := text(workunits[text(result, "wu_name")], "command_line")
		for _, ref := range boinctest.All(result, "file_ref") {
			f := crowdFile{name: text(ref, "file_name"), data: madeUpOutput(command, text(ref, "open_name"))}
			info := files[f.name]
			f.url, f.bound, f.signature = cmp.Or(text(info, "upload_url"), text(info, "url")), text(info, "max_nbytes"), text(info, "xml_signature")
			j.pending = append(j.pending, f)
		}
		h.jobs[name], busy = j, true
	}
	return busy
}

func elementsByName(reply []byte, tag string) map[string][]byte {
	found := map[string][]byte{}
	for _, inside := range boinctest.All(reply, tag) {
		found[boinctest.Text(inside, "name")] = inside
	}
	return found
}

func madeUpOutput(command, openName string) []byte {
	line := fmt.Appendf(nil, "%x\n", sha256.Sum256([]byte(command+"\x00"+openName)))
	return bytes.Repeat(line, madeUpBytes/len(line)+1)[:madeUpBytes]
}

// upload sends the pending files. A job whose upload fails is held, and tried again after the next scheduler request.
func (h *crowdHost) upload(ctx context.Context) error {
	for _, j := range h.jobs {
		for ; len(j.pending) > 0; j.pending = j.pending[1:] {
			f := j.pending[0]
			sum := md5.Sum(f.data)
			// BOINC's client asks for the size first only if a file has 8,192 bytes or more.
			h.body = fmt.Appendf(h.body[:0], `<data_server_request>
    <core_client_major_version>7</core_client_major_version>
    <core_client_minor_version>20</core_client_minor_version>
    <core_client_release>5</core_client_release>
<file_upload>
<file_info>
<name>%s</name>
<xml_signature>
%s</xml_signature>
<max_nbytes>%s</max_nbytes>
</file_info>
<nbytes>%d</nbytes>
<md5_cksum>%x</md5_cksum>
<offset>0</offset>
<data>
%s`, f.name, f.signature, f.bound, len(f.data), sum, f.data)
			h.uploads.Add(1)
			reply, err := h.post(ctx, f.url, h.body)
			if err != nil {
				return err
			}
			if boinctest.Text(reply, "status") != "0" {
				h.failedUploads.Add(1)
				h.noteMessage(reply)
				break
			}
			j.uploaded = fmt.Appendf(j.uploaded, `<file_info>
    <name>%s</name>
    <nbytes>%d.000000</nbytes>
    <max_nbytes>%s</max_nbytes>
    <md5_cksum>%x</md5_cksum>
    <upload_url>%s</upload_url>
</file_info>
`, f.name, len(f.data), f.bound, sum, f.url)
		}
	}
	return nil
}

// post returns the reply's body, which holds until the next request. It is empty after a failure that is worth a retry.
func (h *crowdHost) post(ctx context.Context, url string, body []byte) ([]byte, error) {
	rest, ok := strings.CutPrefix(url, "http://")
	if !ok {
		return nil, fmt.Errorf("cannot post to %q: use a URL that starts with http://", url)
	}
	address, path, _ := strings.Cut(rest, "/")
	conn := h.conns[address]
	if conn == nil {
		var err error
		if conn, err = dialScheduler(ctx, address); err != nil {
			return nil, err
		}
		context.AfterFunc(ctx, func() { conn.Close() })
		h.conns[address] = conn
	}
	reply, open, err := conn.postTo(address, path, body)
	if !open {
		conn.Close()
		delete(h.conns, address)
	}
	if err != nil {
		h.complaint.Store(err.Error())
		return nil, nil
	}
	return reply, nil
}

// postTo is like post for any path. It also reports whether the connection can be used again.
func (c *schedulerConn) postTo(address, path string, body []byte) (reply []byte, open bool, err error) {
	c.request.Reset()
	fmt.Fprintf(&c.request, "POST /%s HTTP/1.1\r\nHost: %s\r\nContent-Length: %d\r\n\r\n", path, address, len(body))
	c.request.Write(body)
	if _, err := c.request.WriteTo(c.Conn); err != nil {
		return nil, false, err
	}
	res, err := http.ReadResponse(c.in, nil)
	if err != nil {
		return nil, false, err
	}
	defer res.Body.Close()
	c.reply.Reset()
	if _, err := c.reply.ReadFrom(res.Body); err != nil {
		return nil, false, err
	}
	if res.StatusCode != http.StatusOK {
		return nil, !res.Close, fmt.Errorf("/%s answered %s", path, res.Status)
	}
	return c.reply.Bytes(), !res.Close, nil
}

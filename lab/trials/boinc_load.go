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
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/lab/boinctest"
	"github.com/sheafgrid/sheaf/lab/loadgen"
)

type benchBOINCLoadCommand struct {
	URL     string `arg:"" name:"scheduler-url" help:"The scheduler of your own test project, as http://HOST:PORT/PATH."`
	Keys    string `help:"File with one account key per line. The hosts take the keys in turn." required:"" placeholder:"FILE"`
	Hosts   int    `help:"Number of simulated BOINC clients." default:"16" range:"1 to 10000" unit:"hosts"`
	Batch   int    `help:"Number of tasks that each request asks for." default:"10" range:"1 to 1000" unit:"tasks"`
	Seconds int    `help:"Stop asking for tasks after this time." default:"20" range:"1 to 3600" unit:"s"`
	Results int64  `help:"Stop earlier, once this many results were acknowledged; 0: no limit." default:"0"`
}

// Help is printed below the flags.
func (*benchBOINCLoadCommand) Help() string {
	return `Example:

    sheaf-lab bench boinc-load http://127.0.0.1:8080/boinc/scheduler --keys keys.txt

Speaks only BOINC's protocol, so it can compare Sheaf with BOINC's own server. Each simulated client asks for tasks, uploads 200 bytes for each output file, and reports the results in its next request. The bytes depend only on the command line and the file's open_name, so replicas agree. No file is downloaded, no program is run, and no client obeys request_delay. The results are made up, so use a test project.

Count the validated tasks at the server. Exit code 1 if no result was acknowledged.`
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
func (c *benchBOINCLoadCommand) Run(a *terminal.Terminal) error { return conduct(a, c.measure) }

func (c *benchBOINCLoadCommand) measure(t *trial) {
	keys := strings.Fields(string(get(os.ReadFile(c.Keys))))
	if len(keys) == 0 {
		must(terminal.Usagef("%s is empty. Put one account key on each line.", c.Keys))
	}
	start := time.Now()
	l := &boincCrowd{benchBOINCLoadCommand: c, end: start.Add(time.Duration(c.Seconds) * time.Second), edits: [][2]string{
		{"<cpu_req_instances>1.", fmt.Sprintf("<cpu_req_instances>%d.", c.Batch)},
		{"<max_ncpus_pct>50.", "<max_ncpus_pct>100."},
		{"<p_ncpus>2<", fmt.Sprintf("<p_ncpus>%d<", c.Batch)},
	}}
	limit, cancel := context.WithDeadline(t.Context, l.end.Add(reportGrace))
	defer cancel()
	g, ctx := errgroup.WithContext(limit) // its end closes the connections
	for i := range c.Hosts {
		h := &crowdHost{
			boincCrowd: l, client: boinctest.NewClient(keys[i%len(keys)], fmt.Sprint("host-", i)),
			conns: map[string]*loadgen.Connection{}, jobs: map[string]*crowdJob{},
		}
		goAttempt(g, func() { h.play(ctx) })
	}
	must(cmp.Or(g.Wait(), t.Context.Err()))

	results := l.results.Load()
	t.record("results_per_s", float64(results)/time.Since(start).Seconds(), fmt.Sprintf("were acknowledged, %d in all", results))
	t.record("requests", l.requests.Load(), fmt.Sprintf("to the scheduler: %d without work, %d failed", l.empty.Load(), l.failedRequests.Load()))
	t.record("uploads", l.uploads.Load(), fmt.Sprintf("of which %d failed", l.failedUploads.Load()))
	t.record("load_cpu_s", cpuOf(os.Getpid()).Seconds(), "in the load generator")
	if results == 0 {
		t.problem("no result was acknowledged; check the keys and the project's jobs. Last message: %.300q", cmp.Or(l.complaint.Load(), "none"))
	}
}

// crowdHost is one simulated client. Only its own goroutine uses it.
type crowdHost struct {
	*boincCrowd
	client *boinctest.Client              // keeps the host's identity, but no jobs
	conns  map[string]*loadgen.Connection // by HOST:PORT
	jobs   map[string]*crowdJob           // by name, until they are acknowledged
	body   []byte                         // reused for every request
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
func (h *crowdHost) play(ctx context.Context) {
	for ctx.Err() == nil {
		if time.Now().After(h.end) || h.Results > 0 && h.results.Load() >= h.Results {
			if len(h.jobs) == 0 {
				break
			}
			h.client.WantSeconds = 0
		}
		h.requests.Add(1)
		reply := h.post(ctx, h.URL, h.request())
		busy := false
		if !bytes.Contains(reply[max(0, len(reply)-64):], []byte("</scheduler_reply>")) {
			h.failedRequests.Add(1)
		} else if busy = h.read(reply); !busy {
			h.empty.Add(1)
			h.noteMessage(reply)
		}
		h.upload(ctx)
		if !busy {
			time.Sleep(idlePause)
		}
	}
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
func (h *crowdHost) upload(ctx context.Context) {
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
			reply := h.post(ctx, f.url, h.body)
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
}

// post returns the reply's body, which holds until the next request. It is empty after a failure that is worth a retry.
func (h *crowdHost) post(ctx context.Context, url string, body []byte) []byte {
	rest, ok := strings.CutPrefix(url, "http://")
	if !ok {
		failf("cannot post to %q: use a URL that starts with http://", url)
	}
	address, path, _ := strings.Cut(rest, "/")
	if h.conns[address] == nil {
		h.conns[address] = &loadgen.Connection{}
	}
	reply, err := h.conns[address].Post(ctx, address, "/"+path, body)
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "dial" && !op.Timeout() && ctx.Err() == nil {
		must(err) // the server is gone, so the figures would mean nothing
	}
	if err != nil {
		h.complaint.Store(err.Error())
		return nil
	}
	return reply
}

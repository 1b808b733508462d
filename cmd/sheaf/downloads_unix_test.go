//go:build unix

package main

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/lab/freeport"
	"github.com/sheafgrid/sheaf/lab/processes"
	"github.com/sheafgrid/sheaf/lab/storagetest"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

var downloadMB = flag.Int("download-mb", 24, "size of the input in TestDownloadTraffic")

const downloaders = 4 // volunteers that all read the same input

// TestDownloadTraffic measures what each of three coordinators sends when real clients read one large input.
func TestDownloadTraffic(t *testing.T) {
	needsLong(t)
	random := storagetest.Random(*downloadMB*1e6, 1)
	var table []byte
	for i := 0; len(table) < len(random); i++ {
		table = fmt.Appendf(table, "%d,sample-%d,%d.%02d,accepted\n", i, i%97, random[i], random[i+1]%100)
	}
	for _, c := range []struct {
		name        string
		input       []byte
		mirror      func(t *testing.T, f *processes.Cluster, listen string)
		least, most float64 // copies of the input that the cluster sends
	}{
		{"coordinators alone", random, nil, downloaders, downloaders * 1.15},
		{"compressible input", table, nil, 0, downloaders * 0.4},
		{"cold sheaf mirror", random, startMirror, 1, 1.25},
		{"cold nginx", random, startNginx, 1, 1.25},
	} {
		t.Run(c.name, func(t *testing.T) {
			f := startFleet(t)
			mirror := ""
			if c.mirror != nil {
				mirror = announceMirror(t, f, c.mirror)
			}
			sent := readOnEveryClient(t, f, c.input)
			total := sent[0] + sent[1] + sent[2]
			copies, share := total/float64(len(c.input)), slices.Max(sent)/total
			t.Logf("the coordinators sent %.1f, %.1f and %.1f MB: %.2f copies of the input, %.1f %% from the busiest", sent[0]/1e6, sent[1]/1e6, sent[2]/1e6, copies, 100*share)
			if copies < c.least || copies > c.most || share > 0.5 {
				t.Errorf("want %.2f to %.2f copies, and at most 50 %% from one coordinator", c.least, c.most)
			}
			if mirror != "" {
				checkServesOlderClients(t, mirror, c.input)
			}
		})
	}
}

// readOnEveryClient runs a task that reads all of an input on each client, and returns the bytes that each coordinator
// sent meanwhile.
func readOnEveryClient(t *testing.T, f *processes.Cluster, input []byte) (sent []float64) {
	text := fmt.Sprintf("project: p\nprogram: places.wasm\nargs: [/in/input, all]\ninputs: [input]\nsplit: {range: {to: 1, step: 1}}\n"+
		"check: {replicate: %d}\nlimits: {work: 100G, wall: 10m}\n", downloaders)
	if err := errors.Join(os.WriteFile(filepath.Join(f.Dir, "input"), input, 0o644), os.WriteFile(filepath.Join(f.Dir, "job.yaml"), []byte(text), 0o644),
		processes.CopyProgram(filepath.Join(f.Dir, "places.wasm"), "../../internal/sandbox/testdata/places.wasm")); err != nil {
		t.Fatal(err)
	}
	job, err := f.SubmitJob(t.Context(), filepath.Join(f.Dir, "job.yaml"), filepath.Join(f.Dir, "n1", "operator.key"))
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range f.Coordinators { // an upload is acknowledged once a majority has it
		fetchURL(t, p.URL+protocol.PartPath(task.Sum(input), 0, 1), "")
		sent = append(sent, -sentToClients(t, p))
	}
	for i := range downloaders {
		if _, err := f.AddClient(fmt.Sprint("v", i), "--cores", "1"); err != nil {
			t.Fatal(err)
		}
	}
	// A sample would download the input too, and only the volunteers' copies are to be counted.
	if _, err := f.Command(t.Context(), "job", "watch", job.String(), "--sample", "off", "--server", f.URLs()[0], "--account", filepath.Join(f.Dir, "n1", "operator.key")); err != nil {
		t.Fatal(err)
	}
	for i, p := range f.Coordinators {
		sent[i] += sentToClients(t, p)
	}
	return sent
}

var sentMetric = regexp.MustCompile(`(?m)^sheaf_client_sent_bytes_total (\S+)$`)

func sentToClients(t *testing.T, p *processes.Process) float64 {
	found := sentMetric.FindSubmatch(fetchURL(t, p.URL+"/metrics", ""))
	if found == nil {
		t.Fatalf("%s does not count the bytes that it sends", p.Name)
	}
	sent, err := strconv.ParseFloat(string(found[1]), 64)
	if err != nil {
		t.Fatal(err)
	}
	return sent
}

func fetchURL(t *testing.T, url, byteRange string) []byte {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
	if err != nil {
		t.Fatal(err)
	}
	if byteRange != "" {
		req.Header.Set("Range", byteRange)
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode/100 != 2 {
		t.Fatalf("%s: %s, %v", url, resp.Status, err)
	}
	return b
}

func checkServesOlderClients(t *testing.T, mirror string, input []byte) {
	if got := fetchURL(t, mirror+protocol.PathBlobs+task.Sum(input).String(), "bytes=5-2100004"); !bytes.Equal(got, input[5:2_100_005]) {
		t.Errorf("a request with a Range returned %d other bytes", len(got))
	}
}

// announceMirror starts a mirror, waits until it answers, and announces it to everybody.
func announceMirror(t *testing.T, f *processes.Cluster, start func(*testing.T, *processes.Cluster, string)) (url string) {
	ports, err := freeport.Loopback(1)
	if err != nil {
		t.Fatal(err)
	}
	listen := fmt.Sprint("127.0.0.1:", ports[0])
	start(t, f, listen)
	url = "http://" + listen
	if err := f.WaitFor(t.Context(), time.Minute, "the mirror to answer", func() bool { return remote.CheckCache(t.Context(), url) == nil }); err != nil {
		t.Fatal(err, processes.LastWords(filepath.Join(f.Dir, "mirror.log")))
	}
	if _, err := f.Command(t.Context(), "operator", "mirror", url, "--server", f.URLs()[0], "--account", filepath.Join(f.Dir, "n1", "operator.key")); err != nil {
		t.Fatal(err)
	}
	return url
}

func startMirror(t *testing.T, f *processes.Cluster, listen string) {
	runMirror(t, f, f.Binary, "mirror", "--of", f.URLs()[0], "--data", filepath.Join(f.Dir, "mirror"), "--listen", listen)
}

// startNginx runs the configuration that operators are given, with its EDIT lines edited.
func startNginx(t *testing.T, f *processes.Cluster, listen string) {
	shipped, err := os.ReadFile("../../deploy/nginx-mirror.conf")
	if err != nil {
		t.Fatal(err)
	}
	edits := []string{"/var/cache/nginx-sheaf", filepath.Join(f.Dir, "nginx-cache"), "listen 7740", "listen " + listen, "https://", "http://"}
	for _, p := range f.Coordinators {
		edits = append(edits, p.Name+".example.org:7710", strings.TrimPrefix(p.URL, "http://"))
	}
	config := "daemon off; master_process off; pid nginx.pid; events {}\nhttp {\naccess_log off;\n"
	for _, kind := range []string{"client_body", "proxy", "fastcgi", "uwsgi", "scgi"} {
		config += kind + "_temp_path nginx-temp;\n"
	}
	path := filepath.Join(f.Dir, "nginx.conf")
	if err := os.WriteFile(path, []byte(config+strings.NewReplacer(edits...).Replace(string(shipped))+"}\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	runMirror(t, f, "nginx", "-p", f.Dir, "-e", "stderr", "-c", path)
}

func runMirror(t *testing.T, f *processes.Cluster, program string, args ...string) {
	log, err := os.Create(filepath.Join(f.Dir, "mirror.log"))
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Stdout, cmd.Stderr = log, log
	if err := cmd.Start(); err != nil {
		t.Fatalf("%v; this test needs %s", err, program)
	}
	t.Cleanup(func() { _ = cmd.Wait() }) // the test's context has killed it
}

package main

import (
	"bytes"
	"context"
	_ "embed"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/cookiejar"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/sheafgrid/sheaf/coordinator/httpapi"
	"github.com/sheafgrid/sheaf/internal/integrity/identity"
	"github.com/sheafgrid/sheaf/lab/slow"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// marker is in the name, arguments, inputs and results of the jobs that walk looks for.
const marker = "zqmarker"

//go:embed testdata/privacy.txt
var routeClasses string

// A visitor reads the cluster at $SHEAF_SERVER, and signs with a key file, unless that is "-".
type visitor struct {
	ts      *testscript.TestScript
	keyFile string
	cluster protocol.ClusterView
}

func newVisitor(ts *testscript.TestScript, keyFile string) *visitor {
	v := &visitor{ts: ts, keyFile: "-"}
	_, body := v.get(protocol.PathCluster)
	ts.Check(json.Unmarshal(body, &v.cluster))
	v.keyFile = keyFile
	return v
}

// get returns the status of an answer, and its body. It reads only the first event of a stream.
func (v *visitor) get(path string) (status int, body []byte) {
	ctx, cancel := context.WithTimeout(context.Background(), slow.Patience)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, v.ts.Getenv("SHEAF_SERVER")+path, nil)
	v.ts.Check(err)
	if v.keyFile != "-" {
		key, err := identity.Load(v.ts.MkAbs(v.keyFile), identity.Account)
		v.ts.Check(err)
		now := task.Millis(time.Now().UnixMilli())
		r.Header.Set(protocol.HeaderKey, protocol.PublicKey(key).String())
		r.Header.Set(protocol.HeaderTime, strconv.FormatInt(int64(now), 10))
		r.Header.Set(protocol.HeaderSignature, protocol.EncodeSignature(protocol.SignRead(key, v.cluster.Cluster, r.URL.Path, now)))
	}
	answer, err := http.DefaultTransport.RoundTrip(r)
	v.ts.Check(err)
	defer answer.Body.Close()
	if answer.Header.Get("Content-Type") == "text/event-stream" {
		body = make([]byte, 1<<16)
		n, _ := answer.Body.Read(body)
		return answer.StatusCode, body[:n]
	}
	body, err = io.ReadAll(answer.Body)
	v.ts.Check(err)
	return answer.StatusCode, body
}

// classes reads testdata/privacy.txt, and fails unless it has exactly the routes of the API and the site.
func classes(ts *testscript.TestScript) map[string]string {
	var api struct{ Paths map[string]map[string]any }
	ts.Check(json.Unmarshal(httpapi.OpenAPI, &api))
	classOf := map[string]string{}
	for line := range strings.Lines(routeClasses) {
		if f := strings.Fields(line); len(f) == 3 && f[0] != "#" {
			classOf[f[1]+" "+f[2]] = f[0]
		}
	}
	described := 0
	for path, methods := range api.Paths {
		for method := range methods {
			if described++; classOf[strings.ToUpper(method)+" "+path] == "" {
				ts.Fatalf("%s %s is new; decide what it may say about private jobs, and add it to testdata/privacy.txt", method, path)
			}
		}
	}
	if described != len(classOf) {
		ts.Fatalf("testdata/privacy.txt has routes that do not exist")
	}
	return classOf
}

// paths fills in a route's parameters in all ways, and adds the queries that ask for more.
func paths(route string, values map[string][]string) []string {
	all := []string{route}
	for _, parameter := range regexp.MustCompile(`\{\w+\}`).FindAllString(route, -1) {
		choices := values[parameter]
		if choices == nil {
			choices = []string{"0", "1"}
		}
		var filled []string
		for _, path := range all {
			for _, value := range choices {
				filled = append(filled, strings.Replace(path, parameter, value, 1))
			}
		}
		all = filled
	}
	for _, path := range all {
		job := values["{job}"][0]
		all = append(all, path+"?accepted=1&inline=1&retired=1&x=word&y=index&by=word&continues="+job+"&job="+job, path+"?stale=1&inline=1")
	}
	return all
}

// hasMarker also finds the marker in base64, at any offset.
func hasMarker(body []byte) bool {
	for shift := range 3 {
		text := marker[shift:]
		if bytes.Contains(body, []byte(base64.StdEncoding.EncodeToString([]byte(text[:len(text)/3*3])))) {
			return true
		}
	}
	return bytes.Contains(body, []byte(marker))
}

// walk OWNER STRANGER... reads all routes for the job $JOB of the project "mine". The owner must find the marker on the routes
// whose class says so. Each stranger then asks with every digest that the owner has seen, and must find neither the marker nor
// any of those digests. With --chain, the owner need not find it everywhere, since a chain lacks most routes.
func walk(ts *testscript.TestScript, _ bool, args []string) {
	isChain := args[0] == "--chain"
	if isChain {
		args = args[1:]
	}
	classOf, owner := classes(ts), newVisitor(ts, args[0])
	host, err := identity.Load(ts.MkAbs("a/host.key"), identity.Host)
	ts.Check(err)
	values := map[string][]string{
		"{job}": {ts.Getenv("JOB")}, "{project}": {"mine"}, "{area}": {"blobs", "outputs"}, "{length}": {"65536"},
		"{key}": {protocol.PublicKey(host).String()}, "{attempt}": {"1", "2"}, "{path}": {"0"},
	}
	_, checkpoint := owner.get(protocol.PathLog + "checkpoint")
	values["{path}"] = append(values["{path}"], "entries/000.p/"+strings.Split(string(checkpoint), "\n")[1])
	if status, _ := owner.get(protocol.PathLog + "tile/" + values["{path}"][1]); status != http.StatusOK {
		ts.Fatalf("the log's entries: status %d", status)
	}
	secret := map[string]bool{task.Sum([]byte(ts.ReadFile("input.txt"))).String(): true}
	routes := slices.Sorted(maps.Keys(classOf))
	slices.Reverse(routes) // the routes of jobs, which tell digests, come before those of blobs
	for _, route := range routes {
		values["{digest}"] = slices.Sorted(maps.Keys(secret))
		found := false
		for _, path := range paths(strings.TrimPrefix(route, "GET "), values) {
			if classOf[route] != "marker" && classOf[route] != "readers" {
				break
			}
			status, body := owner.get(path)
			found = found || status == http.StatusOK && hasMarker(body)
			for _, digest := range regexp.MustCompile(`"(?:digest|sheaf|root|result_root|fingerprint)": ?"([0-9a-f]{64})"`).FindAllSubmatch(body, -1) {
				secret[string(digest[1])] = true
			}
		}
		if classOf[route] == "marker" && !found && !isChain {
			ts.Fatalf("the owner does not find the marker at %s", route)
		}
	}
	delete(secret, task.Sum(nil).String())
	values["{digest}"] = slices.Sorted(maps.Keys(secret))

	asked := 0
	for _, keyFile := range args[1:] {
		stranger := newVisitor(ts, keyFile)
		for _, route := range routes {
			for _, path := range paths(strings.TrimPrefix(route, "GET "), values) {
				if classOf[route] == "writes" {
					break
				}
				asked++
				status, body := stranger.get(path)
				if hasMarker(body) || classOf[route] == "roles" && status == http.StatusOK {
					ts.Fatalf("%s reads %s: %d %s", keyFile, path, status, body)
				}
				for digest := range secret {
					raw, _ := hex.DecodeString(digest)
					if !strings.Contains(path, digest) && bytes.Contains(body, []byte(digest[:12])) || bytes.Contains(body, raw) {
						ts.Fatalf("%s finds the digest %s at %s: %s", keyFile, digest, path, body)
					}
				}
			}
		}
	}
	ts.Logf("%d routes, %d digests, %d requests by strangers", len(routes), len(secret), asked)
}

type jarsKey struct{}

// browse NAME METHOD URL [HEADER VALUE] is a browser, which keeps its cookies under a name, and follows redirects. It prints
// the last status and page.
func browse(ts *testscript.TestScript, _ bool, args []string) {
	jars := ts.Value(jarsKey{}).(map[string]http.CookieJar)
	if jars[args[0]] == nil {
		jars[args[0]], _ = cookiejar.New(nil)
	}
	r, err := http.NewRequest(args[1], args[2], nil)
	ts.Check(err)
	r.Header.Set("Accept", "text/html")
	if len(args) == 5 {
		r.Header.Set(args[3], args[4])
	}
	answer, err := (&http.Client{Jar: jars[args[0]], Timeout: slow.Patience}).Do(r)
	ts.Check(err)
	defer answer.Body.Close()
	fmt.Fprintln(ts.Stdout(), "status", answer.StatusCode)
	_, err = io.Copy(ts.Stdout(), answer.Body)
	ts.Check(err)
}

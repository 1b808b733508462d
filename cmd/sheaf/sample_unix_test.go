//go:build unix

package main

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// A coordinator may show the right results to the sample, and others to the user.
func TestATableShowsWhatWasSampled(t *testing.T) {
	t.Setenv("XDG_DATA_HOME", t.TempDir())
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	f := startFleet(t)
	check := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	check(f.AddClient("volunteer"))
	program, err := filepath.Abs("testdata/add.wasm")
	check(nil, err)
	check(nil, os.WriteFile(filepath.Join(f.Dir, "job.yaml"), fmt.Appendf(nil, "{program: %q, args: [7], split: {grid: {x: [1]}}, check: {replicate: 1}}", program), 0o644))
	id, err := f.SubmitJob(t.Context(), "job.yaml", "publisher.key")
	check(nil, err)
	leader := f.Leader().URL
	check(f.Command(t.Context(), "job", "watch", id.String(), "--account", "publisher.key", "--server", leader))

	var page protocol.ResultPage
	check(nil, f.GetJSON(leader, protocol.ResultsQuery{Limit: 1, Inline: true}.Path(id, 0), &page))
	right := page.Results[0]
	wrong := bytes.ReplaceAll(right.Stdout, []byte("7"), []byte("8"))
	forgedFile := []string{
		base64.StdEncoding.EncodeToString(right.Stdout), base64.StdEncoding.EncodeToString(wrong),
		task.Sum(right.Stdout).String(), task.Sum(wrong).String(),
	}
	for k, file := range right.Files {
		if file.Name == task.OutputStdout {
			right.Files[k].Digest = task.Sum(wrong)
		}
	}
	for want, replacements := range map[string][]string{
		"does not match its listing":       forgedFile,
		"has changed since it was sampled": append(forgedFile, right.Output.String(), right.Files.Digest().String()),
	} {
		_, err := f.Command(t.Context(), "job", "table", id.String(), "--account", "publisher.key", "--server", forgingProxy(t, leader, replacements))
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

// forgingProxy returns the URL of a server that replaces some texts in a coordinator's answers.
func forgingProxy(t *testing.T, coordinator string, replacements []string) string {
	target, err := url.Parse(coordinator)
	if err != nil {
		t.Fatal(err)
	}
	s := httptest.NewUnstartedServer(nil)
	forge := strings.NewReplacer(append(replacements, target.Host, s.Listener.Addr().String())...)
	s.Config.Handler = &httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) {
			r.SetURL(target)
			r.Out.Header.Del("Accept-Encoding")
		},
		ModifyResponse: func(r *http.Response) error {
			defer r.Body.Close()
			body, err := io.ReadAll(r.Body)
			r.Header.Del("Content-Length")
			r.Body = io.NopCloser(strings.NewReader(forge.Replace(string(body))))
			return err
		},
	}
	s.Start()
	t.Cleanup(s.Close)
	return s.URL
}

package scripts_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/software"
)

func TestAnUnusableModelIsNotDownloaded(t *testing.T) {
	const config = `{"architectures": ["LlamaForCausalLM"]}`
	hub := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case strings.HasPrefix(r.URL.Path, "/api/"):
			fmt.Fprintf(w, `{"sha": "%040d", "siblings": [{"rfilename": "config.json", "size": %d}, {"rfilename": "model.safetensors", "size": 3221225472}]}`, 0, len(config))
		case strings.HasSuffix(r.URL.Path, "/config.json"):
			fmt.Fprint(w, config)
		default:
			t.Errorf("%s was requested", r.URL.Path)
			w.WriteHeader(http.StatusNotFound)
		}
	}))
	defer hub.Close()
	dir := t.TempDir()
	for name, value := range map[string]string{"HF_ENDPOINT": hub.URL, "HF_HUB_OFFLINE": "", "HF_TOKEN": "", "HF_HOME": dir, "HF_HUB_CACHE": dir, "XDG_CACHE_HOME": dir} {
		t.Setenv(name, value)
	}
	write := func(name, content string) {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	write("nothing.wasm", "\x00asm\x01\x00\x00\x00\x01\x04\x01\x60\x00\x00\x03\x02\x01\x00\x05\x03\x01\x00\x01"+
		"\x07\x13\x02\x06_start\x00\x00\x06memory\x02\x00\x0a\x04\x01\x02\x00\x0b")
	write("requests.jsonl", "{}\n")
	options := publisher.PlanOptions{
		Environments: software.EnvironmentTools{CanRun: func(context.Context) error { return errors.New("this is not Linux") }},
		Try: func(context.Context, *publisher.Plan) (publisher.Trial, error) {
			return publisher.Trial{}, errors.New("a task was tried")
		},
	}
	for job, want := range map[string]string{
		"program: nothing.wasm\nsplit: {range: {from: 0, to: 1, step: 1}}": "would total 3.0 GiB",
		"program: requests.jsonl\nruntime: nothing.wasm":                   "could not make one: this is not Linux",
	} {
		write("job.yaml", job+"\nmodels: [lab/large]\n")
		chain, err := publisher.LoadChain(dir)
		if err == nil {
			_, err = chain.PlanWith(t.Context(), options)
		}
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

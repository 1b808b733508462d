package models

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/publisher/software"
	"github.com/sheafgrid/sheaf/task"
)

func TestOnlyNeededFilesAreChosen(t *testing.T) {
	const (
		everything = "README.md config.json vocab.txt model.safetensors pytorch_model.bin tf_model.h5 rust_model.ot 1_Pooling/config.json " +
			"2_Dense/config.json 2_Dense/pytorch_model.bin onnx/config.json onnx/model.onnx onnx/model.onnx_data onnx/model_q4.onnx openvino/openvino_model.bin logo.png"
		shards = "model-00001-of-00002.safetensors model-00002-of-00002.safetensors model.safetensors.index.json " +
			"pytorch_model-00001-of-00001.bin pytorch_model.bin.index.json original/consolidated.pth original/params.json"
	)
	for _, k := range []struct{ files, pattern, hints, want string }{
		{everything, "", "", "config.json vocab.txt model.safetensors 1_Pooling/config.json 2_Dense/config.json 2_Dense/pytorch_model.bin"},
		{everything, "", "onnx", "config.json vocab.txt 1_Pooling/config.json onnx/config.json onnx/model.onnx onnx/model.onnx_data"},
		{everything, "", "model_q4.onnx logo.png", "config.json vocab.txt 1_Pooling/config.json onnx/config.json onnx/model_q4.onnx logo.png"},
		{everything, "*.h5", "model_q4.onnx", "config.json vocab.txt tf_model.h5 1_Pooling/config.json"},
		{everything, "*.gguf", "", "with :FILE"},
		{shards, "", "", "model-00001-of-00002.safetensors model-00002-of-00002.safetensors model.safetensors.index.json"},
		{"unet/diffusion_pytorch_model.safetensors unet/diffusion_pytorch_model.fp16.safetensors", "", "", "unet/diffusion_pytorch_model.safetensors"},
		{"README.md tiny-Q8_0.gguf", "", "", "tiny-Q8_0.gguf"},
		{"tiny-Q4_0.gguf tiny-Q8_0.gguf", "", "", "with :FILE"},
		{"tokenizer.json", "", "", "tokenizer.json"},
		{"model.safetensors model_head.pkl checkpoint-5/model.safetensors checkpoint-5/config.json", "", "", "model.safetensors model_head.pkl"},
	} {
		var files []file
		for name := range strings.FieldsSeq(k.files) {
			files = append(files, file{Name: name})
		}
		files, err := needed(files, k.pattern, strings.Fields(k.hints))
		var names []string
		for _, f := range files {
			names = append(names, f.Name)
		}
		if got := strings.Join(names, " "); err == nil && got != k.want || err != nil && !strings.Contains(err.Error(), k.want) {
			t.Errorf("with %q and %q: got %q, %v; want %q", k.pattern, k.hints, got, err, k.want)
		}
	}
}

// hub serves the model lab/tiny, whose weights are its commit.
type hub struct {
	commit, damage string
	requests       int
}

func (h *hub) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch h.requests++; {
	case r.Header.Get("Authorization") != "Bearer secret":
		w.WriteHeader(http.StatusUnauthorized)
	case r.URL.Path == "/api/models/lab/tiny/revision/v1":
		weights := map[string]any{"rfilename": "model.safetensors", "size": 40, "lfs": map[string]any{"sha256": task.Sum([]byte(h.commit)).String()}}
		_ = json.NewEncoder(w).Encode(map[string]any{"sha": h.commit, "siblings": []any{weights}})
	case r.URL.Path == "/lab/tiny/resolve/"+h.commit+"/model.safetensors":
		fmt.Fprint(w, h.damage+h.commit[len(h.damage):])
	default:
		w.WriteHeader(http.StatusNotFound)
	}
}

func TestARevisionIsFetchedOnceAndKept(t *testing.T) {
	first, second := strings.Repeat("a", 40), strings.Repeat("b", 40)
	h := &hub{commit: first, damage: "x"}
	server := httptest.NewServer(h)
	defer server.Close()
	s := &Store{Endpoint: server.URL, Cache: t.TempDir(), Work: filepath.Join(t.TempDir(), "new")}
	want := func(text string) {
		t.Helper()
		var m software.Models
		got := fmt.Sprint(s.Add(t.Context(), &m, Ref{Name: "lab/tiny", Revision: "v1"}, nil))
		for _, in := range m.Inputs {
			content, _ := os.ReadFile(in.File)
			got += fmt.Sprintf(" %s=%.1s", path.Base(in.Path), content)
		}
		if got += fmt.Sprint(" ", m.Pinned); !strings.Contains(got, text) {
			t.Errorf("got %q, want %q", got, text)
		}
	}
	want("set HF_TOKEN")
	s.Token = "secret"
	want("does not match the size or the checksum")
	if left, _ := filepath.Glob(filepath.Join(s.Cache, "*", "snapshots", "*", "*")); left != nil {
		t.Errorf("a damaged download left %v", left)
	}
	h.damage = ""
	want("<nil> model.safetensors=a main=a v1=a aaaaaaa=a [{lab/tiny aaaaaaa the hub in HF_ENDPOINT}]")
	h.commit, h.requests = second, 0
	if want("model.safetensors=a"); h.requests > 0 {
		t.Errorf("a second run made %d requests", h.requests)
	}
	s.Upgrade, h.damage = true, "x"
	want("does not match")
	s.Upgrade, h.damage = false, ""
	want("model.safetensors=a")
	s.Upgrade = true
	want("model.safetensors=b main=b")
}

func TestOnlyAnOpenModelIsPublic(t *testing.T) {
	for flags, public := range map[string]bool{
		`"private": false, "gated": false`: true, `"private": true, "gated": false`: false, `"private": false, "gated": "auto"`: false, `"private": false`: false,
	} {
		rev, err := decodeRevision(fmt.Appendf(nil, `{"sha": "%040d", "siblings": [{"rfilename": "config.json"}], %s}`, 0, flags))
		if err != nil || (rev.Private == "") != public {
			t.Errorf("%s: got %+v, %v", flags, rev, err)
		}
	}
}

func FuzzRevision(f *testing.F) {
	f.Add(fmt.Appendf(nil, `{"sha": "%040d", "siblings": [{"rfilename": "a/model.onnx", "size": 1}]}`, 0))
	f.Add(fmt.Appendf(nil, `{"sha": "%040d", "siblings": [{"rfilename": "../model.onnx"}]}`, 0))
	f.Fuzz(func(t *testing.T, text []byte) {
		rev, err := decodeRevision(text)
		if err != nil {
			return
		}
		files, _ := needed(rev.Files, "", nil)
		for _, f := range files {
			if !filepath.IsLocal(filepath.Join(rev.Commit, f.Name)) || !filepath.IsLocal(f.Name) {
				t.Errorf("%q leaves the cache", f.Name)
			}
		}
	})
}

func TestOneGGUFFileIsChosen(t *testing.T) {
	for _, k := range []struct{ files, pattern, want string }{
		{"README.md a-f16.gguf a-q8_0.gguf a-Q4_K_M.gguf mmproj-Q8_0.gguf", "", "a-q8_0.gguf"},
		{"a-f16.gguf large-Q8_0.gguf a-Q4_K_M.gguf", "", "a-Q4_K_M.gguf"},
		{"a-Q8_0.gguf a-Q4_K_M.gguf", "q4_k_m", "a-Q4_K_M.gguf"},
		{"a-Q8_0.gguf a-f16.gguf", "*16.gguf", "a-f16.gguf"},
		{"a-Q8_0.gguf draft-a-Q8_0.gguf", "a-Q8_0.gguf", "a-Q8_0.gguf"},
		{"config.json a.gguf", "", "a.gguf"},
		{"large-Q8_0.gguf large-f16.gguf", "", "large-Q8_0.gguf"},
		{"large-Q4_K_M.gguf large-Q8_0.gguf", "", "large-Q8_0.gguf"},
		{"a-Q8_0-00001-of-00002.gguf a-Q8_0-00002-of-00002.gguf a-f16.gguf", "", "a-Q8_0-00001-of-00002.gguf a-Q8_0-00002-of-00002.gguf"},
		{"F16/a-00001-of-00002.gguf F16/a-00002-of-00002.gguf a-Q8_0.gguf", "f16", "F16/a-00001-of-00002.gguf F16/a-00002-of-00002.gguf"},
		{"a-Q4_0.gguf a-Q5_0.gguf", "", "one of a-Q4_0.gguf"},
		{"a-Q8_0.gguf", "Q4", "one of a-Q8_0.gguf"},
		{"model.safetensors", "", "no GGUF file"},
		{"a-Q6_K.gguf a-Q6_K_L.gguf", "Q6_K", "a-Q6_K.gguf"},
		{"a-BF16.gguf a-Q8_0.gguf", "F16", "one of a-BF16.gguf"},
		{"mtp-a-Q8_0.gguf a-Q4_K_M.gguf", "", "a-Q4_K_M.gguf"},
		{"mtp-a-Q8_0.gguf a-Q4_K_M.gguf a-Q8_0.gguf", "", "a-Q8_0.gguf"},
		{"a-Q8_0.gguf b-Q8_0.gguf a-Q4_K_M.gguf", "", "one of a-Q8_0.gguf"},
	} {
		var files []file
		for name := range strings.FieldsSeq(k.files) {
			files = append(files, file{Name: name, Size: int64(strings.Count(name, "large")) << 31})
		}
		got, err := chooseGGUF(revision{Files: files}, k.pattern)
		var names []string
		for _, f := range got {
			names = append(names, f.Name)
		}
		if err == nil && strings.Join(names, " ") != k.want || err != nil && !strings.Contains(err.Error(), k.want) {
			t.Errorf("%q among %s: got %v, %v; want %q", k.pattern, k.files, got, err, k.want)
		}
	}
}

func FuzzCheckRequests(f *testing.F) {
	f.Add(`{"custom_id": "a"}`)
	f.Add(`{"custom_id": null, "Custom_ID": "a"}`)
	f.Add(`{"custom_id": "a"`)
	f.Fuzz(func(t *testing.T, line string) {
		line = strings.ReplaceAll(line, "\n", " ") + "\n"
		if _, err := CheckRequests(strings.NewReader(line)); err != nil {
			t.Fatal(err)
		}
		var request map[string]any
		if err := json.Unmarshal([]byte(line), &request); err != nil {
			return
		}
		_, hasID := request["custom_id"].(string)
		if _, err := CheckRequests(strings.NewReader(line + line)); hasID != (err != nil) {
			t.Errorf("the same line twice: %v", err)
		}
	})
}

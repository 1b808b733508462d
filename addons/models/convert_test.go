package models

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/sheafgrid/sheaf/publisher/software"
)

const (
	llamaConfig = `{"architectures": ["LlamaForCausalLM"], "torch_dtype": "bfloat16"}`
	converted   = "the converted model"
)

// workshop is a hub with a model that has no GGUF file, and a converter whose result is the constant converted.
// The real converter needs PyTorch, so it runs in testdata/check.sh.
type workshop struct {
	*Store
	events []string              // downloads and runs, in order
	fail   func(start int) error // may end a run
}

func newWorkshop(t *testing.T, config string, sizes map[string]int64) *workshop {
	w := &workshop{fail: func(int) error { return nil }}
	listed := []file{{Name: "config.json", Size: int64(len(config))}}
	for _, name := range slices.Sorted(maps.Keys(sizes)) {
		listed = append(listed, file{Name: name, Size: sizes[name]})
	}
	server := httptest.NewServer(http.HandlerFunc(func(answer http.ResponseWriter, r *http.Request) {
		_, name, isFile := strings.Cut(r.URL.Path, "/resolve/"+commit+"/")
		if !isFile {
			_ = json.NewEncoder(answer).Encode(map[string]any{"sha": commit, "siblings": listed})
			return
		}
		w.events = append(w.events, name)
		if name == "config.json" {
			fmt.Fprint(answer, config)
		} else {
			fmt.Fprint(answer, "12345678")
		}
	}))
	t.Cleanup(server.Close)
	w.Store = &Store{Endpoint: server.URL, Cache: t.TempDir(), Work: t.TempDir(), pieceSize: 8, Run: w.run}
	w.FetchTool = func(context.Context, string, string) (string, error) { return "upstream.tar.gz", nil }
	return w
}

func (w *workshop) run(_ context.Context, jobFile string, _ []software.Input) ([]byte, error) {
	m := regexp.MustCompile(`"lab/tiny", "` + commit + `", "(\d+)", "(\d+)"`).FindStringSubmatch(jobFile)
	start, _ := strconv.Atoi(m[1])
	end, _ := strconv.Atoi(m[2])
	w.events = append(w.events, m[1]+"-"+m[2])
	return []byte(converted[start:min(end, len(converted))]), w.fail(start)
}

func TestAModelIsConvertedOnce(t *testing.T) {
	w := newWorkshop(t, llamaConfig, map[string]int64{"model.safetensors": 8, "pytorch_model.bin": 8, "tokenizer.json": 8})
	var runs sync.WaitGroup
	for _, name := range []string{"lab/tiny", "lab/tiny:q8_0", "hf.co/lab/tiny:latest"} {
		runs.Go(func() { wantGGUF(t, w.Store, name, "weights: "+converted) })
	}
	runs.Wait()
	if got := strings.Join(w.events, " "); got != "config.json tokenizer.json 0-0 model.safetensors 0-8 8-16 16-24" {
		t.Errorf("the steps were %s", got)
	}
	wantGGUF(t, w.Store, "lab/tiny:Q4_K_M", "converts only to Q8_0")

	w.Offline = true
	w.Cache = t.TempDir()
	found, err := w.GGUF(t.Context(), t.TempDir(), "lab/tiny")
	if err != nil || found.Pinned[0].Version != commit[:7] || found.Pinned[0].Private == "" || len(found.OnHub) > 0 {
		t.Errorf("without its sources: got %+v, %v", found, err)
	}
}

func TestAFailedConversionLeavesNoModel(t *testing.T) {
	w := newWorkshop(t, llamaConfig, map[string]int64{"model.safetensors": 8})
	w.fail = func(start int) error {
		if early, _ := filepath.Glob(filepath.Join(w.Work, "converted", "*", "*.gguf")); early != nil {
			t.Errorf("%v exists during the conversion", early)
		}
		return map[int]error{16: errors.New("killed")}[start]
	}
	wantGGUF(t, w.Store, "lab/tiny", "killed")
	if left, _ := filepath.Glob(filepath.Join(w.Work, "converted", "*", "*.gguf*")); left != nil {
		t.Errorf("it left %v", left)
	}
	w.fail = func(int) error { return nil }
	wantGGUF(t, w.Store, "lab/tiny", "weights: "+converted)
}

func TestRefusalsComeBeforeTheWeights(t *testing.T) {
	small, large := map[string]int64{"model.safetensors": 8}, map[string]int64{"model.safetensors": 1 << 50}
	for _, k := range []struct {
		config string
		sizes  map[string]int64
		change func(*workshop)
		want   string
	}{
		{llamaConfig, map[string]int64{"onnx/model.onnx": 8}, nil, "weights for PyTorch"},
		{llamaConfig, map[string]int64{"model-00001-of-00002.safetensors": 8, "tf_model.h5": 8}, nil, "weights for PyTorch"},
		{"<html>", small, nil, "config.json is not valid"},
		{`{"architectures": ["T5ForConditionalGeneration"], "is_encoder_decoder": true}`, small, nil, "does not answer requests"},
		{`{"architectures": ["BertForSequenceClassification"]}`, small, nil, "does not answer requests"},
		{`{"architectures": ["Qwen3MoeForCausalLM"]}`, large, nil, "does not run on tensors"},
		{`{"architectures": ["BertModel"]}`, map[string]int64{"model.safetensors": 8, "2_Dense/model.safetensors": 8}, nil, "dense layer"},
		{llamaConfig, large, nil, "make room"},
		{llamaConfig, large, func(w *workshop) {
			w.Fits = func(size int64) error { return fmt.Errorf("%d TiB do not fit", size>>40) }
		}, "512 TiB do not fit"},
		{llamaConfig, small, func(w *workshop) {
			w.FetchTool = func(context.Context, string, string) (string, error) { return "", errors.New("needs Linux") }
		}, "needs Linux"},
		{llamaConfig, small, func(w *workshop) {
			w.fail = func(int) error { return errors.New("unknown tokenizer") }
		}, "unknown tokenizer"},
	} {
		w := newWorkshop(t, k.config, k.sizes)
		if k.change != nil {
			k.change(w)
		}
		wantGGUF(t, w.Store, "lab/tiny", k.want)
		if slices.ContainsFunc(w.events, weights.MatchString) {
			t.Errorf("before %q, the steps were %v", k.want, w.events)
		}
	}
}

func FuzzConvertedSize(f *testing.F) {
	f.Add([]byte(llamaConfig), uint32(1000))
	f.Add([]byte(`{"architectures": [], "dtype": null}`), uint32(0))
	f.Fuzz(func(t *testing.T, config []byte, stored uint32) {
		size, err := convertedSize(config, []file{{Name: "model.safetensors", Size: int64(stored)}})
		if err == nil && (size < int64(stored/4) || size > int64(stored/2)) {
			t.Errorf("%d bytes would become %d", stored, size)
		}
	})
}

func TestAPageIsNotTakenForAModel(t *testing.T) {
	for _, content := range []string{"\n<!doctype html>", "version https://git-lfs.github.com/spec/v1"} {
		local := filepath.Join(t.TempDir(), "small.gguf")
		if err := os.WriteFile(local, []byte(content), 0o644); err != nil {
			t.Fatal(err)
		}
		wantGGUF(t, new(Store), local, "a web page or a Git LFS pointer")
	}
}

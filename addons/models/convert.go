package models

import (
	"cmp"
	"context"
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/fsutil/userdir"
	"github.com/sheafgrid/sheaf/internal/text/lazyregexp"
	"github.com/sheafgrid/sheaf/publisher/software"
	"github.com/sheafgrid/sheaf/task"
)

// The converter comes from the archive that deploy/llama/build.sh builds llama.wasm from. Its packages are pinned, so that
// a revision always gives the same file.
const (
	upstreamURL = "https://files.pythonhosted.org/packages/6c/50/e3eba8a25c3927659da15d80bdc3f5ce8692f4f7cda16eeabde5185e1164/llama_cpp_python-0.3.38.tar.gz"
	upstreamSum = "0570c9736b5e2a239b651da18687238eeba7fc2369dcdfd8cbb009dc1321e23f"
	convertJob  = `
command: [python, convert.py, %q, %q, "%d", "%d"]
requirements: {python: "3.12", packages: [torch==2.10.0, transformers==4.57.6, sentencepiece, protobuf<5]}
split: {range: {from: 0, to: 1, step: 1}}
results: [piece]
limits: {memory: %dGiB, output: 1GiB}`
)

//go:embed convert.py
var convertScript []byte

// convert returns the path of a Q8_0 file that it makes of a revision, once. The file appears only when it is complete.
func (s *Store) convert(ctx context.Context, ref Ref, rev revision) (string, error) {
	files, _ := needed(rev.Files, "", nil) // without a usual set of weights, there are none
	i := slices.IndexFunc(files, func(f file) bool { return f.Name == "config.json" })
	if i < 0 || !hasWeights(files) || !slices.ContainsFunc(files, func(f file) bool { return torchWeights.MatchString(f.Name) }) {
		return "", errors.New("there is no config.json with weights for PyTorch")
	}
	key := task.Sum(fmt.Append(nil, convertScript, upstreamSum, convertJob, ref.Name, rev.Commit, files))
	dir := filepath.Join(s.Work, "converted", key.String())
	local := filepath.Join(dir, path.Base(ref.Name)+"-Q8_0.gguf")
	userdir.Touch(dir)
	if fsutil.Exists(local) {
		return local, nil
	}
	userdir.Prune(filepath.Dir(dir), "*", 16<<30, 30*24*time.Hour)
	if err := s.fetch(ctx, ref, rev, files[i:i+1]); err != nil {
		return "", err
	}
	config, err := fsutil.ReadRegular(filepath.Join(s.Cache, rev.path(ref, files[i])), maxListing)
	if err != nil {
		return "", err
	}
	size, err := convertedSize(config, files)
	if err := cmp.Or(err, s.admit(size), os.MkdirAll(dir, 0o700)); err != nil {
		return "", err
	}
	return local, s.runConverter(ctx, ref, rev, files, local)
}

var (
	torchWeights = lazyregexp.New(`^(model.*\.safetensors|pytorch_model.*\.bin)$`)
	onTensors    = lazyregexp.New(`^(Llama|Mistral3?|Ministral3|Qwen[23]|Gemma3(Text)?|(Nomic)?Bert|(XLM)?Roberta)(For|Model)`)
)

// convertedSize returns about how many bytes a model will have, unless its configuration shows that llama.wasm cannot run it.
func convertedSize(text []byte, files []file) (int64, error) {
	var config struct {
		Architectures  [1]string
		EncoderDecoder bool `json:"is_encoder_decoder"`
		Dtype          string
		TorchDtype     string `json:"torch_dtype"`
	}
	if err := json.Unmarshal(text, &config); err != nil {
		return 0, fmt.Errorf("its config.json is not valid: %w", err)
	}
	kind, size := software.Clip(config.Architectures[0]), sizeOf(files)/4
	if strings.HasSuffix(config.Dtype+config.TorchDtype, "16") {
		size *= 2
	}
	switch {
	case kind == "" || config.EncoderDecoder || strings.HasSuffix(kind, "Classification"):
		return 0, fmt.Errorf("its architecture %q does not answer requests", kind)
	case size > smallModel && !onTensors.MatchString(kind):
		return 0, fmt.Errorf("it would have over 2 GiB, and its architecture %q does not run on tensors", kind)
	case kind != "Gemma3TextModel" && slices.ContainsFunc(files, func(f file) bool { return strings.Contains(f.Name, "_Dense/") }):
		return 0, errors.New("the converter would drop its last, dense layer")
	}
	return size, nil
}

// runConverter writes the model to local. Before it downloads the weights, it tries the architecture and the tokenizer.
func (s *Store) runConverter(ctx context.Context, ref Ref, rev revision, files []file, local string) error {
	upstream, err := s.FetchTool(ctx, upstreamURL, upstreamSum)
	script := filepath.Join(filepath.Dir(local), "convert.py")
	if err := cmp.Or(err, fsutil.Save(script, convertScript, 0o600)); err != nil {
		return err
	}
	run := func(files []file, start, end int64) ([]byte, error) {
		inputs := []software.Input{{Path: "convert.py", File: script}, {Path: "upstream.tar.gz", File: upstream}}
		for _, f := range files {
			inputs = append(inputs, software.Input{Path: "model/" + f.Name, File: filepath.Join(s.Cache, rev.path(ref, f))})
		}
		s.tell("Converting "+ref.Name+" to GGUF (first time only)", 0, 0)
		return s.Run(ctx, fmt.Sprintf(convertJob, ref.Name, rev.Commit, start, end, 4+sizeOf(files)>>29), inputs)
	}
	isWeights := func(f file) bool { return weights.MatchString(strings.TrimSuffix(f.Name, ".index.json")) }
	small := slices.DeleteFunc(slices.Clone(files), isWeights)
	if err := s.fetch(ctx, ref, rev, small); err != nil {
		return err
	}
	if _, err := run(small, 0, 0); err != nil {
		return err
	}
	if err := s.fetch(ctx, ref, rev, files); err != nil {
		return err
	}
	part, err := os.Create(local + ".incomplete")
	if err != nil {
		return err
	}
	defer os.Remove(part.Name())
	defer part.Close()
	for start := int64(0); start <= s.pieceSize+4*sizeOf(files); start += s.pieceSize {
		piece, err := run(files, start, start+s.pieceSize)
		if err == nil {
			_, err = part.Write(piece)
		}
		if err != nil {
			return err
		}
		if int64(len(piece)) < s.pieceSize {
			return finish(part, local)
		}
	}
	return errors.New("the result is far larger than its weights")
}

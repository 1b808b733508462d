package models

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/internal/text/lazyregexp"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
)

// A repository often has the same weights in several formats and precisions, and a job needs only one of them.
var (
	weights = lazyregexp.New(`\.(safetensors|bin|pth?|ckpt|onnx|gguf|h5|keras|msgpack|ot|tflite|mlmodel|npz|pb|nemo)$`)
	// usual are the weights that libraries load unless they are told otherwise.
	usual = lazyregexp.New(`(^|/)((diffusion_)?pytorch_|adapter_|open_clip_(pytorch_)?|(en|de)coder_)?model(-\d+-of-\d+)?\.(safetensors|bin|onnx)$`)
	// settings are configurations, vocabularies, code, and the heads that scikit-learn or numpy have saved.
	settings = lazyregexp.New(`\.(json|txt|model|spm|tiktoken|vocab|codes|jinja|py|ya?ml|toml|cfg|pkl|pickle|joblib|npy)$`)
	shard    = lazyregexp.New(`-\d+(-of-(\d+)\.\w+)$`)
)

// headRatio tells a model's extra layers from its other copies, which are never so many times smaller. Libraries replace a
// missing layer with an untrained one.
const headRatio = 20

// needed returns the files that a job needs: the weights that match the pattern, or else those that the hints name, or
// else the usual ones. It adds the settings and any small heads, except where they lie beside other weights only.
func needed(files []file, pattern string, hints []string) ([]file, error) {
	hinted := func(name string) bool { return slices.Contains(hints, name) || slices.Contains(hints, path.Base(name)) }
	var all, chosen []string
	for _, f := range files {
		if weights.MatchString(f.Name) {
			all = append(all, f.Name)
		}
		if matches, _ := path.Match(pattern, f.Name); matches || pattern == "" && weights.MatchString(f.Name) && hinted(f.Name) {
			chosen = append(chosen, f.Name)
		}
	}
	if chosen == nil && pattern == "" {
		chosen = usualWeights(all, slices.Contains(hints, "onnx"))
	}
	if chosen == nil && (all != nil || pattern != "") {
		return nil, fmt.Errorf("end the name with :FILE, where FILE is one of its weights: %s", quantity.List(all, 8))
	}
	var total int64
	for _, f := range files {
		if slices.Contains(chosen, f.Name) {
			total += f.Size
		}
	}
	return slices.DeleteFunc(slices.Clone(files), func(f file) bool {
		inDir := func(name string) bool { return path.Dir(name) == path.Dir(f.Name) }
		belongs := path.Dir(f.Name) == "." || slices.ContainsFunc(chosen, inDir) || !slices.ContainsFunc(all, inDir)
		isPart := slices.ContainsFunc(chosen, func(name string) bool { return strings.HasPrefix(f.Name, name) }) // such as model.onnx_data
		isIndex := strings.HasSuffix(f.Name, ".index.json") && !slices.ContainsFunc(chosen, func(name string) bool { return strings.Contains(f.Name, path.Ext(name)+".index") })
		isExtra := settings.MatchString(f.Name) || hinted(f.Name)
		if weights.MatchString(f.Name) {
			isExtra = f.Size < total/headRatio
		}
		return !isPart && (isIndex || !belongs || !isExtra)
	}), nil
}

// hasWeights reports whether there are weights among some files, and no shard is missing.
func hasWeights(files []file) bool {
	shards := map[string]int{}
	for _, f := range files {
		shards[shard.ReplaceAllString(f.Name, "$1")]++
	}
	for _, f := range files {
		if m := shard.FindStringSubmatch(f.Name); m != nil && strings.TrimLeft(m[2], "0") != fmt.Sprint(shards[shard.ReplaceAllString(f.Name, "$1")]) {
			return false
		}
	}
	return slices.ContainsFunc(files, func(f file) bool { return weights.MatchString(f.Name) })
}

// usualWeights prefers PyTorch's formats to ONNX, or the reverse, and in each directory safetensors to pickles.
func usualWeights(all []string, preferONNX bool) []string {
	if len(all) == 1 {
		return all
	}
	var torch, onnx []string
	for _, name := range all {
		safer := func(other string) bool {
			return path.Dir(other) == path.Dir(name) && path.Ext(other) == ".safetensors" && usual.MatchString(other)
		}
		switch ext := path.Ext(name); {
		case !usual.MatchString(name) || strings.Contains(path.Dir(name), "checkpoint-"):
		case ext == ".onnx":
			onnx = append(onnx, name)
		case ext == ".safetensors" || !slices.ContainsFunc(all, safer):
			torch = append(torch, name)
		}
	}
	if torch == nil || preferONNX && onnx != nil {
		return onnx
	}
	return torch
}

package scripts

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/addons/cpython"
	"github.com/sheafgrid/sheaf/addons/cpython/builtin"
	"github.com/sheafgrid/sheaf/addons/environments"
	"github.com/sheafgrid/sheaf/addons/environments/requirements"
	"github.com/sheafgrid/sheaf/addons/models"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/publisher/software"
	"github.com/sheafgrid/sheaf/task"
)

// FetchModels implements software.Scripts.
func (j *Job) FetchModels(ctx context.Context) (fetched software.Models, _ error) {
	if software.IsRequests(j.Main.Name) {
		return j.fetchForRequests(ctx)
	}
	facts := j.facts(ctx)
	hints := slices.Concat(facts.Literals, j.Values)
	if slices.ContainsFunc(facts.Imports, func(i cpython.Import) bool { return i.Module == "onnxruntime" || i.Module == "optimum" }) {
		hints = append(hints, "onnx")
	}
	store, total := j.store(), int64(0)
	store.Fits = func(size int64) error {
		total += size
		if total > software.MaxInputBytes && j.inputsAreLimited(ctx) {
			return fmt.Errorf("the job's inputs would total %s in WebAssembly; use a smaller model, or an environment", quantity.Excess(total, software.MaxInputBytes))
		}
		return nil
	}
	for _, name := range j.Models {
		ref, err := models.Parse(name)
		if err != nil {
			return fetched, j.Fail("models", "%w", err)
		} else if fetched.Has(ref.Name) {
			return fetched, j.Fail("models", "%s is named twice; a job can have only one revision of a model", ref.Name)
		}
		if err := store.Add(ctx, &fetched, ref, hints); err != nil {
			return fetched, cmp.Or(ctx.Err(), j.Fail("models", "%s: %w", software.Clip(name), err))
		}
		fetched.Env = []string{models.Cache, models.Offline}
	}
	if !j.InheritsInputs && !j.Sets("HF_HUB_CACHE") && !j.Sets("HF_HOME") {
		j.warnOfModels(facts, &fetched)
	}
	return fetched, nil
}

// inputsAreLimited reports whether the job is sure to run in WebAssembly without tensors.
func (j *Job) inputsAreLimited(ctx context.Context) bool {
	if software.IsScript(j.Main.Name) {
		script, err := j.readScript(ctx, j.Main, nil)
		return err == nil && j.Runtime == "" && !j.Requirements.Given() && !requirements.HasHeader(script.Files[script.Name])
	}
	module, _ := fsutil.ReadRegular(j.Local(j.Main.Name), wasm.MaxBytes) // planning reports the error
	info, err := wasm.Inspect(module)
	return err == nil && !task.UsesTensors(info.Meter())
}

// fetchTool downloads a tool, unless this machine could not run it.
func (j *Job) fetchTool(ctx context.Context, url, sha256 string) (string, error) {
	if j.Environments.CanRun == nil || j.RunHere == nil {
		return "", errors.New("this command cannot run environments")
	}
	if err := j.Environments.CanRun(ctx); err != nil {
		return "", err
	}
	return environments.Download(ctx, url, sha256)
}

func (j *Job) store() *models.Store {
	s := models.UserStore()
	s.Upgrade, s.Progress = j.Requirements.Upgrade, j.Environments.Progress
	s.FetchTool, s.Run = j.fetchTool, j.RunHere
	return s
}

// fetchForRequests returns the model that answers a file of requests, and the runtime for it.
func (j *Job) fetchForRequests(ctx context.Context) (fetched software.Models, err error) {
	if len(j.Models) != 1 {
		return fetched, j.Fail("models", "a file of requests needs exactly one model; name a GGUF file, or a repository, with --model or under models")
	}
	if len(j.Main.Args) > 0 || j.Requirements.Given() {
		return fetched, j.Fail("program", "a file of requests takes no arguments or requirements; put parameters into the requests")
	}
	runtime := j.Local(j.Runtime)
	if j.Runtime == "" {
		runtime, err = builtin.Llama()
	}
	if err != nil {
		return fetched, err
	}
	store := j.store()
	if j.Fits != nil {
		store.Fits = func(size int64) error {
			return j.Fits(&task.JobSpec{Meter: task.MeterTensors, Inputs: []task.Input{{Size: size}}, Limits: task.Limits{Tensors: uint64(size)}})
		}
	}
	fetched, err = store.GGUF(ctx, j.Dir, j.Models[0])
	if err != nil {
		return fetched, cmp.Or(ctx.Err(), j.Fail("models", "%s: %w", software.Clip(j.Models[0]), err))
	}
	if fetched.Pinned != nil {
		j.Say("The model is %s, from %s at revision %s", filepath.Base(fetched.Inputs[0].File), fetched.Pinned[0].Name, fetched.Pinned[0].Version)
	}
	fetched.Engine, fetched.CheckRequests = runtime, models.CheckRequests
	return fetched, nil
}

// warnOfModels names the models that the script would have to download.
func (j *Job) warnOfModels(facts cpython.Facts, fetched *software.Models) {
	remedy := "list %s under models"
	if j.OnCommandLine() {
		remedy = "add --model %s"
	}
	isLocal := func(name string) bool { return j.Provides(name) || fsutil.Exists(j.Local(name)) }
	for _, name := range facts.Models {
		if _, err := models.Parse(name); err == nil && !fetched.Has(name) && !isLocal(name) {
			j.Doubt("%s loads the model %s, but tasks have no network; %s", j.Main.Name, name, fmt.Sprintf(remedy, name))
		}
	}
	hasOwn := slices.ContainsFunc(j.Main.Inputs, func(in software.Input) bool { return strings.HasSuffix(in.Path, "config.json") })
	if slices.Equal(facts.Models, []string{""}) && len(j.Models) == 0 && !hasOwn {
		j.Doubt("%s seems to load a model by name, but tasks have no network; %s", j.Main.Name, fmt.Sprintf(remedy, "OWNER/NAME"))
	}
}

package publisher

import (
	"path"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/internal/text/yamlfile"
	"github.com/sheafgrid/sheaf/task"
)

// workspace reads the keys for long native tasks. limits has the keys under limits.
func (r *yamlReader) workspace(k, limits map[string]*yaml.Node) (w task.Workspace) {
	for _, pattern := range r.Texts("results", k["results"], `[stdout, "*.csv"]`) {
		w.Results = append(w.Results, inWorkDir(pattern))
	}
	if n := k["results"]; n != nil && n.Kind == yaml.SequenceNode && len(n.Content) == 0 {
		r.Fail(n, "results: the list is empty; name the files that count, or remove the key to keep everything")
	}
	if n := k["checkpoint"]; n != nil {
		if w.Checkpoint = yamlfile.Is(n, "files"); !w.Checkpoint {
			r.Wrong("checkpoint", n, "files (save the working directory, and run the command on it again after an interruption)")
		}
	}
	if name := r.file("progress", k["progress"], "progress.txt"); name != "" {
		w.Progress = inWorkDir(name)
	}
	if cores := r.unsigned("limits.cores", limits["cores"], 1, 1, task.MaxCores, "4"); cores > 1 {
		w.Cores = uint16(cores)
	}
	w.Scratch = r.amount("limits.scratch", limits["scratch"], quantity.Bytes, 0, "a size, such as 2GiB")
	return w
}

func (r *yamlReader) boinc(n *yaml.Node, f *JobFile) *task.BOINCApp {
	if n == nil {
		return nil
	}
	k := r.keys("boinc", n, "{app: uppercase, work: 3600G}", "app", "work")
	return &task.BOINCApp{
		Name: r.Text("boinc.app", k["app"], "uppercase"), Skip: uint8(len(f.Command)),
		Work: r.amount("boinc.work", k["work"], quantity.Work, 0, "a number of operations, such as 3600G"),
	}
}

// inWorkDir accepts the ways in which people write a path of the working directory, such as ./plots/ or /out/result.csv.
func inWorkDir(name string) string { return path.Clean(strings.TrimPrefix(name, "/out/")) }

// setup returns the job's task.Setup. It has a workspace only if the job needs one, so that other jobs reach older clients.
func (f *JobFile) setup(env, dirs []string, archive string, largeInputs bool) *task.Setup {
	s, w := task.NewSetup(env, dirs, archive), f.Workspace
	if len(w.Results) > 0 || w.Cores > 1 || w.Scratch > 0 || w.Checkpoint || w.Progress != "" || largeInputs {
		return s.WithWorkspace(&w)
	}
	return s.WithMemory(f.Limits.Memory)
}

// nativeWork returns the default work limit of the job's own tasks, if they are native.
func (f *JobFile) nativeWork() uint64 {
	return min(nativeWork(f.Limits.Wall)*uint64(max(1, f.Workspace.Cores)), task.MaxWork)
}

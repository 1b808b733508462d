// Package trials measures Python calls in environments, where work is CPU time and so varies from run to run.
package trials

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/fsutil/userdir"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/task"
)

const (
	trialFormat   = 1
	trialLifetime = 90 * 24 * time.Hour
	maxTrialBytes = 1 << 20
)

// InEnvironments wraps try so that its measurements in environments are kept on disk. If one fails, and check finds that
// this machine cannot run environments, the trial counts as lost. Other plans go straight to try.
func InEnvironments(try publisher.TryTask, check func(context.Context) error, say func(format string, args ...any)) publisher.TryTask {
	tryNatively := remembered(userdir.Work("trials"), try)
	var warned sync.Once
	return func(ctx context.Context, plan *publisher.Plan) (publisher.Trial, error) {
		if !task.PlatformOf(plan.Spec.Meter).Native() {
			return try(ctx, plan)
		}
		trial, err := tryNatively(ctx, plan)
		if err == nil || check(ctx) == nil || ctx.Err() != nil {
			return trial, err
		}
		if plan.Spec.Packed() { // otherwise the planner says what it does instead
			warned.Do(func() {
				say("this machine cannot run the environment to measure the calls, so each gets its own task; if they are short, set chunksize")
			})
		}
		return publisher.Trial{Lost: true}, nil
	}
}

// remembered stores each trial in dir. CPU times vary, but a repeated job must get the same packing in order to resume.
func remembered(dir string, try publisher.TryTask) publisher.TryTask {
	return func(ctx context.Context, plan *publisher.Plan) (trial publisher.Trial, err error) {
		if plan.WantsContents { // they may be large, and private
			return try(ctx, plan)
		}
		path := filepath.Join(dir, trialName(&plan.Spec))
		stored, _ := fsutil.ReadSmall(ctx, path, maxTrialBytes) // a missing or damaged trial is repeated
		err = json.Unmarshal(stored, &trial)
		if err == nil {
			userdir.Touch(path)
			return trial, nil
		}
		trial, err = try(ctx, plan)
		if err != nil || trial.Lost && !plan.Spec.Packed() { // the cause may pass
			return trial, err
		}
		stored, err = json.Marshal(trial)
		userdir.Prune(dir, "*", 0, trialLifetime)
		_ = os.MkdirAll(dir, 0o700)
		_ = os.WriteFile(path, stored, 0o600) // at worst, the next run measures again
		return trial, err
	}
}

// trialName identifies a sample of calls. It ignores their seed, which changes with each map of a Python process.
// With reuse, it also ignores their parameters: a growing sweep has other samples, but must keep its packing.
func trialName(spec *task.JobSpec) string {
	args := slices.DeleteFunc(slices.Clone(spec.Args), func(arg string) bool { return strings.HasPrefix(arg, "--seed=") })
	var sample any = spec.Split
	if spec.Reuse {
		sample = spec.PerTask()
	}
	key, _ := json.Marshal([]any{spec.Program, args, spec.Inputs, sample, spec.Limits, spec.Setup}) // all are plain data
	return fmt.Sprintf("%d-%s.json", trialFormat, task.Sum(key))
}

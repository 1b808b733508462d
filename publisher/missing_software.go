package publisher

import (
	"cmp"
	"context"
	"slices"

	"github.com/sheafgrid/sheaf/internal/overrun"
	"github.com/sheafgrid/sheaf/task"
)

// ImageAdvice says what to do about a task that failed in the job's image or environment, or returns "".
func ImageAdvice(spec *task.JobSpec, level uint8, stderr string) string {
	if spec.ImageDisk(level) == 0 {
		return ""
	}
	advise := imageAdvice
	if spec.Lock() != nil {
		advise = environmentAdvice
	}
	return cmp.Or(advise(stderr), LimitAdvice(spec, level, 0, stderr))
}

// LimitAdvice names the limit that a failed task has reached and the setting that raises it, or returns "". message is
// the task's standard error, or the reason why it has no result.
func LimitAdvice(spec *task.JobSpec, level uint8, exit task.Exit, message string) string {
	advice := overrun.Find(spec.LimitsOf(level), spec.MeterOf(level), exit, message).Advice(level > 0)
	if advice != "" && level == 0 && spec.Part > 1 {
		advice += " A lower chunksize gives each task less to do, and fewer files to write."
	}
	return advice
}

// FailureAdvice says what to do about a failed task of the job, going by its standard error.
func (f *JobFile) FailureAdvice(ctx context.Context, spec *task.JobSpec, level uint8, stderr string) []string {
	own := *f
	own.Requirements.Native = spec.Lock() != nil
	if advice := scriptsOf(own.job()).OwnCodeAdvice(ctx, stderr); advice != "" {
		return []string{advice}
	}
	all := []string{cmp.Or(ImageAdvice(spec, level, stderr), LimitAdvice(spec, level, 0, stderr))}
	if level == 0 {
		all = append(all, own.MissingAdvice(stderr, spec.Setup))
	}
	if spec.Image == nil {
		all = append(all, versionAdvice(stderr), f.ImportAdvice(ctx, stderr))
	}
	return slices.DeleteFunc(all, func(advice string) bool { return advice == "" })
}

// ImportAdvice says how to get an environment for a script that failed on an import, or on another limitation of
// WebAssembly. It returns "" for other failures.
func (f *JobFile) ImportAdvice(ctx context.Context, stderr string) string {
	return scriptsOf(f.job()).ImportAdvice(ctx, stderr)
}

// PackagesAdvice says how to use packages that the WebAssembly runtime rejected as compiled, or returns "".
func (f *JobFile) PackagesAdvice(err error) string {
	return scriptsOf(f.job()).PackagesAdvice(err)
}

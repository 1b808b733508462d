//go:build noaddons

package publisher

import (
	"context"
	"errors"

	"github.com/sheafgrid/sheaf/publisher/cpython"
	"github.com/sheafgrid/sheaf/publisher/software"
	"github.com/sheafgrid/sheaf/task"
)

const needsAddon = "%s need an add-on, but this program was built with the tag noaddons; build it without that tag"

func scriptsOf(j *software.Job) software.Scripts { return noScripts{j} }
func isImage(string) bool                        { return false }

func readImage(_ context.Context, j *software.Job, _ func(int64, int64)) (*software.Image, error) {
	return nil, j.Fail("image", needsAddon, "container images")
}

func executableImage(context.Context, *software.Job, map[string][]byte) (*software.Image, error) {
	return nil, errors.ErrUnsupported
}

func imageAdvice(string) string       { return "" }
func environmentAdvice(string) string { return "" }
func versionAdvice(string) string     { return "" }
func resubmitAdvice(string) string    { return "" }

// noScripts refuses a job with scripts or requirements, and adds nothing to any other job.
type noScripts struct{ *software.Job }

func (j noScripts) BuildEnvironment(context.Context, func(context.Context) error) (*software.Environment, error) {
	if j.Requirements.Given() {
		return nil, j.Fail("requirements", needsAddon, "environments")
	}
	for _, p := range []software.Program{j.Main, j.Reduce, j.Proof, j.Compare} {
		if software.Interpreter(p.Name) != "" {
			return nil, j.Fail(p.Key, needsAddon, "scripts")
		}
	}
	return nil, nil
}

func (j noScripts) FetchModels(context.Context) (software.Models, error) {
	if len(j.Models) > 0 {
		return software.Models{}, j.Fail("models", needsAddon, "models")
	}
	return software.Models{}, nil
}

func (j noScripts) Bundle(_ context.Context, p software.Program, _ []byte) (software.Bundle, error) {
	return software.Bundle{}, j.Fail(p.Key, needsAddon, "scripts")
}

func (j noScripts) OutputDirs(context.Context, []string, func(string) bool) (dirs, warnings []string) {
	return j.Mkdir, nil
}

func (j noScripts) TaskEnv(context.Context, []string) []string          { return j.Env }
func (noScripts) Parser(context.Context) software.Parser                { return noParser{} }
func (noScripts) Literals(context.Context) []string                     { return nil }
func (noScripts) SetupWarnings(context.Context, *task.JobSpec) []string { return nil }
func (noScripts) Outputs(context.Context) software.Outputs              { return software.Outputs{} }
func (noScripts) ImportAdvice(context.Context, string) string           { return "" }
func (noScripts) Module(context.Context) string                         { return "" }
func (noScripts) OwnCodeAdvice(context.Context, string) string          { return "" }
func (noScripts) ChooseStack(context.Context) (cpython.Stack, error)    { return cpython.Numpy, nil }
func (noScripts) PackagesAdvice(error) string                           { return "" }

// noParser stands for a program that declares no arguments.
type noParser struct{}

func (noParser) TakesNumber(string) bool                            { return false }
func (noParser) Authoritative() bool                                { return false }
func (noParser) Mentions(string) bool                               { return false }
func (noParser) Match([]software.Argument, []string, bool) error    { return nil }
func (noParser) CheckOrder(_, _ []string)                           {}
func (noParser) CheckTakenFlags([]string, string, string, []string) {}

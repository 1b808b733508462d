package resolve

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/addons/environments/requirements"
	"github.com/sheafgrid/sheaf/addons/environments/tools"
	"github.com/sheafgrid/sheaf/internal/text/lazyregexp"
)

// These patterns recognize the tools' explanations. If the wording changes, users still see the explanation itself.
var (
	lacksWheel            = lazyregexp.New("Wheels are required for `([a-z0-9-]+)`")
	failedBuild           = lazyregexp.New("Failed to (?:download and )?build `([a-z0-9-]+)")
	unknownPackage        = lazyregexp.New(`([a-z0-9-]+)(?:\[\S*\])? was not found in the`)
	unknownVersion        = lazyregexp.New(`there is no version of (\S+)`)
	invalidMetadata       = lazyregexp.New(`(\S+) has invalid metadata`)
	noLinuxWheel          = lazyregexp.New(`(\S+) ha(?:s|ve) no (?:usable wheels|wheels with a matching)`)
	wrongPython           = lazyregexp.New(`requested Python version|matching Python (ABI|implementation|version) tag|requires Python`)
	removedFromSetuptools = lazyregexp.New(`No module named '(pkg_resources|setuptools\.)|dash-separated key`)
	removedFromPython     = lazyregexp.New(`No module named '(imp|distutils)\b|SafeConfigParser|ImpImporter|KeyError: '__version__'`)
	wordInMessage         = lazyregexp.New(`[a-z0-9][a-z0-9-]*`)
	// variesWithPython matches a conflict that involves Python's version, a marker, a missing wheel or conda's PyTorch.
	variesWithPython = lazyregexp.New(`Python|python_|wheels|torch`)
	// noise matches boilerplate, and advice about options that only Sheaf can pass.
	noise = lazyregexp.New(`(?m)^.*(No solution found|backend\.txt|Could not solve for|Wheels are required|hint: The .--python-version|usually indicates? a problem).*$|^ *(cause:|╰─▶) |^ {9}\b`)
)

const noSolution = "No solution found"

// unsatisfiable reports whether a tool refused the requirements, so that other requirements might work.
func unsatisfiable(err error) bool { return toolOutput(err) != "" }

// dependsOnPython reports whether another version of Python might avoid an error.
func dependsOnPython(err error) bool {
	if _, buildFailed := errors.AsType[*buildError](err); buildFailed {
		return removedFromPython.MatchString(toolOutput(err))
	}
	if _, fromUV := errors.AsType[*pipError](err); fromUV {
		return variesWithPython.MatchString(toolOutput(err))
	}
	missing, _ := blamed(toolOutput(err))
	return unsatisfiable(err) && !slices.ContainsFunc(missing, func(name string) bool { return !strings.HasPrefix(name, "python") })
}

func toolOutput(err error) string {
	if failure, ok := errors.AsType[*tools.Failure](err); ok {
		return failure.Output
	}
	return ""
}

// newNames returns the names that a pattern captures in a tool's error, except for the known ones.
func newNames(pattern *lazyregexp.Regexp, err error, known []string) []string {
	var names []string
	for _, m := range pattern.FindAllStringSubmatch(toolOutput(err), -1) {
		if !slices.Contains(known, m[1]) {
			names = append(names, m[1])
		}
	}
	return names
}

// explain names the file in errors that are about its contents.
func (r *resolver) explain(err error) error {
	if unsatisfiable(err) && r.spec.Path != "" {
		return fmt.Errorf("%s: %w", r.spec.Path, err)
	}
	return err
}

func details(f *tools.Failure) string {
	return "\n" + (&tools.Failure{Output: noise.ReplaceAllString(f.Output, "")}).Error()
}

const condaRemedy = "choose a version that has one, or list it as a conda package in an environment.yml"

// pipError means that uv found no solution.
type pipError struct {
	failure *tools.Failure
	python  string
}

func (e *pipError) Unwrap() error { return e.failure }

func (e *pipError) Error() string {
	output := e.failure.Output
	summary := "the packages conflict; loosen or remove one of the versions named below"
	if m := unknownPackage.FindStringSubmatch(output); m != nil {
		summary = fmt.Sprintf("the package %s does not exist in the index; check its spelling, or add the index that has it", m[1])
	} else if m := unknownVersion.FindStringSubmatch(output); m != nil {
		summary = fmt.Sprintf("%s does not exist in the index; choose another version, or remove the pin", m[1])
	} else if m := invalidMetadata.FindStringSubmatch(output); m != nil {
		summary = fmt.Sprintf("%s has metadata that current installers reject; choose a newer version", m[1])
	} else if m := noLinuxWheel.FindStringSubmatch(output); m != nil {
		summary = fmt.Sprintf("%s has no wheel for Python %s on x86-64 Linux; %s", m[1], minor(e.python), condaRemedy)
	} else if wrongPython.MatchString(output) {
		summary = fmt.Sprintf("the packages do not all support Python %s; allow another version of Python, or of the packages named below", minor(e.python))
	} else if !strings.Contains(output, noSolution) {
		summary = "uv rejected the requirements; correct the problem below"
	}
	return summary + strings.ReplaceAll(details(e.failure), fmt.Sprintf("%s.%d", minor(e.python), lastPatch), minor(e.python))
}

// condaError means that micromamba found no solution.
type condaError struct{ failure *tools.Failure }

func (e *condaError) Unwrap() error { return e.failure }

func (e *condaError) Error() string {
	missing, conflicting := blamed(e.failure.Output)
	conflicting = slices.DeleteFunc(conflicting, func(name string) bool { return name == "python_abi" }) // added by Sheaf
	switch {
	case len(missing) > 0:
		return fmt.Sprintf("the conda channels have no matching version of %s for Linux; check the name and version, add its channel, or move it to the pip section", requirements.Summarize(missing)) + details(e.failure)
	case len(conflicting) > 0:
		return "the conda packages conflict; loosen the version of one of these: " + requirements.Summarize(conflicting) + details(e.failure)
	}
	return "micromamba rejected the requirements; correct the problem below" + details(e.failure)
}

// torchError means that conda-forge has no suitable build of PyTorch.
type torchError struct {
	failure *tools.Failure
	wanted  []string
}

func (e *torchError) Unwrap() error { return e.failure }

func (e *torchError) Error() string {
	return fmt.Sprintf("conda-forge has no suitable CPU build of %s, and the builds on PyPI need gigabytes of GPU libraries; "+
		"loosen the version, or add the line: --extra-index-url https://download.pytorch.org/whl/cpu", strings.Join(e.wanted, " with "))
}

// buildError means that a package from an index has no wheel, and that none could be built.
type buildError struct {
	failure      *tools.Failure
	name, python string
}

func (e *buildError) Unwrap() error { return e.failure }

func (e *buildError) Error() string {
	return fmt.Sprintf("%s has no wheel for Python %s on x86-64 Linux, and could not be built as pure Python; %s", e.name, minor(e.python), condaRemedy) + buildLog(e.failure)
}

// projectError means that a local or remote project could not be built.
type projectError struct {
	failure *tools.Failure
	source  string
}

func (e *projectError) Unwrap() error { return e.failure }

func (e *projectError) Error() string {
	return fmt.Sprintf("cannot build the project at %s; correct the problem below, or if it has compiled code, build a manylinux wheel and list that file instead", e.source) + buildLog(e.failure)
}

var disabledCompiler = lazyregexp.New(`\bfalse['"]|(?m)^\s*false -`)

// buildLog returns the end of a build's output, where the cause usually is.
func buildLog(f *tools.Failure) string {
	if disabledCompiler.MatchString(f.Output) {
		return "\n  The build needs a compiler."
	}
	lines := strings.Split(details(f), "\n")
	return "\n" + strings.Join(lines[max(1, len(lines)-8):], "\n")
}

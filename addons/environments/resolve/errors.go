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

// noise matches boilerplate, and advice about options that only Sheaf can pass.
var noise = lazyregexp.New(`(?m)^.*(No solution found|backend\.txt|Could not solve for|Wheels are required|hint: The .--python-version|usually indicates? a problem).*$|^ *(cause:|╰─▶) |^ {9}\b`)

const noSolution = "No solution found"

// phrases are alternative wordings of something in a tool's explanation. If the wording changes, users still see the
// explanation itself.
type phrases []string

func (p phrases) in(err error) bool {
	return slices.ContainsFunc(p, func(phrase string) bool { return strings.Contains(toolOutput(err), phrase) })
}

// subjects returns the requirements, such as six==1.0, that an error mentions next to one of the phrases. A phrase
// that starts with a space follows its subject, and any other precedes it.
func (p phrases) subjects(err error) (found []string) {
	for _, phrase := range p {
		parts := strings.Split(toolOutput(err), phrase)
		for i := range parts[1:] {
			subject := parts[i][strings.LastIndexAny(parts[i], " \n")+1:]
			if phrase[0] != ' ' {
				subject = parts[i+1][:strings.IndexAny(parts[i+1]+" ", "` \n")]
			}
			if !slices.Contains(found, subject) {
				found = append(found, subject)
			}
		}
	}
	return found
}

// names returns the names of the subjects, except for the known ones.
func (p phrases) names(err error, known ...string) (names []string) {
	for _, subject := range p.subjects(err) {
		if name := requirements.LeadingName(subject); name != "" && !slices.Contains(known, name) {
			names = append(names, name)
		}
	}
	return names
}

var (
	lacksWheel       = phrases{"Wheels are required for `"}
	failedBuild      = phrases{"Failed to build `", "Failed to download and build `"}
	unknownPackage   = phrases{" was not found in the"}
	unknownVersion   = phrases{"there is no version of "}
	invalidMetadata  = phrases{" has invalid metadata"}
	noLinuxWheel     = phrases{" has no usable wheels", " have no usable wheels", " has no wheels with a matching", " have no wheels with a matching"}
	needsOtherPython = phrases{" depends on Python", " requires Python"}

	wrongPython       = phrases{"requested Python version", "matching Python ", "requires Python"}
	removedFromPython = phrases{"No module named 'imp'", "No module named 'distutils", "SafeConfigParser", "ImpImporter", "KeyError: '__version__'"}
	disabledCompiler  = phrases{"false'", `false"`, " false -", "\nfalse -"}
	// variesWithPython is for a conflict that involves Python's version, a marker, a missing wheel or conda's PyTorch.
	variesWithPython = phrases{"Python", "python_", "wheels", "torch"}
)

// obstacle says which packages an error blames for not suiting a version of Python.
func obstacle(err error) string {
	names, _ := blamed(toolOutput(err))
	if name := about(err).unbuilt; name != "" {
		names = []string{name}
	}
	if len(names) == 0 {
		names = slices.Concat(lacksWheel, noLinuxWheel, needsOtherPython).names(err)
		slices.Sort(names)
	}
	if len(names) == 0 {
		return "these package versions are not all available"
	}
	return "there is no suitable build of " + requirements.Summarize(slices.Compact(names))
}

// unsatisfiable reports whether a tool refused the requirements, so that other requirements might work.
func unsatisfiable(err error) bool { return toolOutput(err) != "" }

// dependsOnPython reports whether another version of Python might avoid an error.
func dependsOnPython(err error) bool {
	if about(err).unbuilt != "" {
		return removedFromPython.in(err)
	}
	if about(err).fromUV {
		return variesWithPython.in(err)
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

// explain names the file in errors that are about its contents.
func (r *resolver) explain(err error) error {
	if unsatisfiable(err) && r.spec.Path != "" {
		return fmt.Errorf("%s: %w", r.spec.Path, err)
	}
	return err
}

func details(err error) string {
	return "\n" + (&tools.Failure{Output: noise.ReplaceAllString(toolOutput(err), "")}).Error()
}

const condaRemedy = "choose a version that has one, or list it as a conda package in an environment.yml"

// refusal is a tool's failure, with an explanation for the user and the facts that decide what to try next.
type refusal struct {
	cause   error
	message string

	fromUV  bool   // uv found no solution
	noTorch bool   // conda-forge has no suitable build of PyTorch
	unbuilt string // a package from an index that has no wheel, and could not be built
}

func (r refusal) Error() string { return r.message }
func (r refusal) Unwrap() error { return r.cause }

// wrap explains a tool's failure. It leaves nil, and errors that are not about the requirements, unchanged.
func (r refusal) wrap(err error) error {
	if !unsatisfiable(err) {
		return err
	}
	r.cause = err
	return r
}

// about returns the refusal in an error, or else the zero value.
func about(err error) refusal {
	r, _ := errors.AsType[refusal](err)
	return r
}

// pipError explains why uv found no solution.
func pipError(err error, python string) error {
	summary := "the packages conflict; loosen or remove one of the versions named below"
	if m := unknownPackage.names(err); m != nil {
		summary = fmt.Sprintf("the package %s does not exist in the index; check its spelling, or add the index that has it", m[0])
	} else if m := unknownVersion.subjects(err); m != nil {
		summary = fmt.Sprintf("%s does not exist in the index; choose another version, or remove the pin", m[0])
	} else if m := invalidMetadata.subjects(err); m != nil {
		summary = fmt.Sprintf("%s has metadata that current installers reject; choose a newer version", m[0])
	} else if m := noLinuxWheel.subjects(err); m != nil {
		summary = fmt.Sprintf("%s has no wheel for Python %s on x86-64 Linux; %s", m[0], minor(python), condaRemedy)
	} else if wrongPython.in(err) {
		summary = fmt.Sprintf("the packages do not all support Python %s; allow another version of Python, or of the packages named below", minor(python))
	} else if !strings.Contains(toolOutput(err), noSolution) {
		summary = "uv rejected the requirements; correct the problem below"
	}
	summary += strings.ReplaceAll(details(err), fmt.Sprintf("%s.%d", minor(python), lastPatch), minor(python))
	return refusal{message: summary, fromUV: true}.wrap(err)
}

// condaError explains why micromamba found no solution.
func condaError(err error) error {
	missing, conflicting := blamed(toolOutput(err))
	conflicting = slices.DeleteFunc(conflicting, func(name string) bool { return name == "python_abi" }) // added by Sheaf
	summary := "micromamba rejected the requirements; correct the problem below"
	if len(missing) > 0 {
		summary = fmt.Sprintf("the conda channels have no matching version of %s for Linux; check the name and version, add its channel, or move it to the pip section", requirements.Summarize(missing))
	} else if len(conflicting) > 0 {
		summary = "the conda packages conflict; loosen the version of one of these: " + requirements.Summarize(conflicting)
	}
	return refusal{message: summary + details(err)}.wrap(err)
}

// torchError explains that conda-forge has no suitable build of PyTorch.
func torchError(err error, wanted []string) error {
	summary := fmt.Sprintf("conda-forge has no suitable CPU build of %s, and the builds on PyPI need gigabytes of GPU libraries; "+
		"loosen the version, or add the line: --extra-index-url https://download.pytorch.org/whl/cpu", strings.Join(wanted, " with "))
	return refusal{message: summary, noTorch: true}.wrap(err)
}

// buildError explains that a package from an index has no wheel, and that none could be built.
func buildError(err error, name, python string) error {
	summary := fmt.Sprintf("%s has no wheel for Python %s on x86-64 Linux, and could not be built as pure Python; %s", name, minor(python), condaRemedy)
	return refusal{message: summary + buildLog(err), unbuilt: name}.wrap(err)
}

// projectError explains that a local or remote project could not be built.
func projectError(err error, source string) error {
	summary := fmt.Sprintf("cannot build the project at %s; correct the problem below, or if it has compiled code, build a manylinux wheel and list that file instead", source)
	return refusal{message: summary + buildLog(err)}.wrap(err)
}

// buildLog returns the end of a build's output, where the cause usually is.
func buildLog(err error) string {
	if disabledCompiler.in(err) {
		return "\n  The build needs a compiler."
	}
	lines := strings.Split(details(err), "\n")
	return "\n" + strings.Join(lines[max(1, len(lines)-8):], "\n")
}

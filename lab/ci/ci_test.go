//go:build linux

package main

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const root = "../.."

// project is a small checkout with the real scripts of CI. Each check fails if one of the files that it reads has a bug.
var project = map[string]string{
	".ci/subjects.sh": "", ".ci/go-tool.sh": "", ".ci/skips.txt": "", "lab/stricttest/main.go": "package main",
	".ci/parts/code.sh": `
check short build go:app
build() { ! grep -r BUG app/app.go lib go.mod --exclude '*_test.go'; }
check long unit test:app
unit() { ! grep -r BUG app lib go.mod --exclude lib_test.go && echo "` + module + `/app TestApp" >>"$PASSED_TESTS"; }`,
	".ci/parts/docs.sh": `
check short links --alone '*.md' except:NOTES.md
links() { uses cat ../tool && ! grep BUG README.md ../tool && sh ../hook; }`,

	"go.mod":             "module " + module,
	"app/app.go":         `package app; import _ "` + module + `/lib"`,
	"app/app_test.go":    "package app\nfunc TestApp(t *testing.T) {}",
	"app/testdata/input": "",
	"lib/lib.go":         "package lib\n//go:embed assets\nvar assets embed.FS",
	"lib/lib_test.go":    "package lib",
	"lib/lib_amd64.s":    "",
	"lib/assets/a/b.css": "",
	"other/other.go":     "package other",
	"README.md":          "",
	"NOTES.md":           "",
	"../tool":            "version 1",
	"../hook":            "",
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func write(t *testing.T, name, text string) {
	t.Helper()
	must(t, errors.Join(os.MkdirAll(filepath.Dir(name), 0o755), os.WriteFile(name, []byte(text), 0o644)))
}

// newProject makes the project the current directory, and returns the options of .ci/run all.
func newProject(t *testing.T) options {
	dir := filepath.Join(t.TempDir(), "project")
	for _, name := range []string{checkScript, ".ci/common.sh"} {
		text, err := os.ReadFile(filepath.Join(root, name))
		must(t, err)
		write(t, filepath.Join(dir, name), string(text))
	}
	t.Chdir(dir)
	t.Setenv("GIT_CONFIG_GLOBAL", os.DevNull)
	for name, text := range project {
		write(t, name, text)
	}
	_, err := output("sh", "-c", "git init && git add . && git -c user.name=test -c user.email=test@example.invalid commit -m first")
	must(t, err)
	return options{names: []string{"all"}, cache: t.TempDir(), lanes: 2}
}

var verdictRow = regexp.MustCompile(`(?m)^\w+:(\w+) +\w+ +(passed|FAILED|not run)`)

// expect runs CI, and compares the checks that were not reused, and the verdict.
func expect(t *testing.T, o options, checks, verdict string) string {
	t.Helper()
	var out strings.Builder
	err := run(t.Context(), o, &out)
	var got []string
	for _, row := range verdictRow.FindAllStringSubmatch(out.String(), -1) {
		got = append(got, row[1]+" "+row[2])
	}
	if strings.Join(got, ", ") != checks || !strings.Contains(out.String(), ": "+verdict+" after") || (err == nil) != (verdict == "PASSED") {
		t.Fatalf("want %q and the verdict %s, got %v:\n%s", checks, verdict, err, &out)
	}
	return out.String()
}

const (
	everything = "build passed, links passed, unit passed"
	unitRecord = committedDir + "/code.unit.json"
)

func TestPlantedBugsFailTheRightChecks(t *testing.T) {
	o := newProject(t)
	expect(t, o, everything, "PASSED")
	record, err := os.ReadFile(unitRecord)
	must(t, err)
	for _, c := range []struct{ kind, file, checks string }{
		{"a source file", "app/app.go", "build FAILED, unit FAILED"},
		{"an imported package", "lib/lib.go", "build FAILED, unit FAILED"},
		{"a new file", "lib/new.go", "build FAILED, unit FAILED"},
		{"assembly", "lib/lib_amd64.s", "build FAILED, unit FAILED"},
		{"an embedded file", "lib/assets/a/b.css", "build FAILED, unit FAILED"},
		{"a module", "go.mod", "build FAILED, links passed, unit FAILED"},
		{"a test", "app/app_test.go", "unit FAILED"},
		{"test data", "app/testdata/input", "unit FAILED"},
		{"a page", "README.md", "links FAILED"},
		{"an imported package's test", "lib/lib_test.go", ""},
		{"another package", "other/other.go", ""},
		{"an excepted file", "NOTES.md", ""},
		{"a tool", "../tool", "links FAILED"},
	} {
		t.Run(c.kind, func(t *testing.T) {
			text, existed := project[c.file]
			write(t, c.file, text+"\n// BUG")
			if c.checks == "" {
				expect(t, o, "", "PASSED")
			} else {
				expect(t, o, c.checks, "FAILED")
			}
			write(t, c.file, text)
			if !existed {
				must(t, os.Remove(c.file))
			}
			write(t, unitRecord, string(record)) // a failure removes it
		})
	}
	expect(t, o, "links passed", "PASSED")
	write(t, ".ci/parts/docs.sh", project[".ci/parts/docs.sh"]+"\nlinks() { false; true; }")
	expect(t, o, "links FAILED", "FAILED")
	write(t, ".ci/common.sh", "uses() { false; }")
	expect(t, o, "build FAILED, links FAILED", "FAILED")
}

func TestCommittedRecordsHoldOnAnotherMachine(t *testing.T) {
	o := newProject(t)
	write(t, ".ci/parts/code.sh", strings.ReplaceAll(project[".ci/parts/code.sh"], "() { ", "() { uses cat ../tool; "))
	expect(t, o, everything, "PASSED")
	o.cache = t.TempDir()
	write(t, "../tool", "version 2")
	expect(t, o, "build passed, links passed", "PASSED")
	must(t, run(t.Context(), options{stale: true}, t.Output()))

	// A stale record is named. It stops a release, but no commit.
	write(t, "app/testdata/input", "changed")
	o.names = nil
	if out := expect(t, o, "", "PASSED"); !strings.Contains(out, "a release needs them: code:unit\n") {
		t.Error(out)
	}
	if err := run(t.Context(), options{stale: true}, t.Output()); err != errFailed {
		t.Errorf("--stale gave %v", err)
	}
}

func TestAFreshRunReusesNothingAndItsFailureStands(t *testing.T) {
	o := newProject(t)
	expect(t, o, everything, "PASSED")
	write(t, "../hook", "false")
	fresh := o
	fresh.fresh = true
	expect(t, fresh, "build passed, links FAILED, unit passed", "FAILED")
	expect(t, o, "links FAILED", "FAILED")
}

// interrupter cancels a run when it prints some text.
type interrupter struct {
	at     string
	cancel func()
}

func (i interrupter) Write(b []byte) (int, error) {
	if strings.Contains(string(b), i.at) {
		i.cancel()
	}
	return len(b), nil
}

func TestAnInterruptedRunResumes(t *testing.T) {
	o := newProject(t)
	for _, fresh := range []bool{false, true} {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		interrupted := o
		interrupted.fresh = fresh
		if err := run(ctx, interrupted, interrupter{"docs:links started", cancel}); err == nil {
			t.Error("an interrupted run passed")
		}
		expect(t, o, "links passed", "PASSED")
	}
}

func TestEditsDuringARunDoNotCount(t *testing.T) {
	o := newProject(t)
	write(t, "../hook", "echo >>README.md")
	expect(t, o, "build passed, links not run, unit passed", "INCOMPLETE")
	write(t, "../hook", "echo >>app/app.go && git checkout app")
	expect(t, o, "links not run", "INCOMPLETE")
	write(t, "../hook", "echo >app/new.go")
	expect(t, o, "links passed", "INCOMPLETE")
}

func TestEachCheckHasItsOwnPorts(t *testing.T) {
	o := newProject(t)
	o.names = []string{"servers"}
	write(t, ".ci/parts/servers.sh", `check short a . ; check short b . ; a() { mkdir "../$PORT" "../$((PORT + 6))"; }; b() { a; }`)
	expect(t, o, "a passed, b passed", "PASSED")
}

func TestAToolMustHaveAVersion(t *testing.T) {
	o := newProject(t)
	must(t, os.Remove("../tool"))
	expect(t, o, "build passed, links FAILED, unit passed", "FAILED")
}

func TestEveryTestRunsOrHasAReason(t *testing.T) {
	o := newProject(t)
	write(t, "other/other_test.go", "package other\nfunc TestForgotten(t *testing.T) {}")
	if out := expect(t, o, everything, "FAILED"); !strings.Contains(out, "other TestForgotten ran in no check") {
		t.Error(out)
	}
	write(t, untestedFile, "other TestForgotten: it needs a GPU\n")
	expect(t, o, "", "PASSED")
	must(t, os.Remove("other/other_test.go"))
	expect(t, o, "", "FAILED")
}

func TestMistakesAreRefused(t *testing.T) {
	o := newProject(t)
	must(t, os.Rename("app", "renamed"))
	if err := run(t.Context(), o, t.Output()); err == nil || !strings.Contains(err.Error(), "go:app matches no file") {
		t.Errorf("a stale input: %v", err)
	}
	o.names = []string{"docs:long"}
	if err := run(t.Context(), o, t.Output()); !errors.Is(err, errUsage) {
		t.Errorf("a name without checks: %v", err)
	}
}

func TestChangesToSheafReachTheirChecks(t *testing.T) {
	t.Chdir(root)
	if _, err := os.Stat(".git"); err != nil {
		t.Skip("it needs a git checkout")
	}
	checks, err := loadChecks([]string{"all"})
	must(t, err)
	tree, err := readTree()
	must(t, err)
	readers := map[string][]string{}
	for _, c := range checks {
		files, err := tree.files(c.inputs)
		must(t, err)
		for name := range files {
			readers[name] = append(readers[name], c.String())
		}
	}
	for file, want := range map[string]string{
		"docs/use/tutorial.md":                  "tests:slow -race:detector",
		"cmd/sheaf/internal/jobs/show.go":       "race:detector race:clusters lint:golang operation:stories -science:runtimes",
		"addons/desktop/page/page.go":           "race:detector browsers:page -soak:upgraded",
		"coordinator/state/filter.go":           "race:detector soak:upgraded upgrades:rolling faults:histories -engines:wasmtime",
		"internal/wasm/tune.go":                 "engines:agreement browsers:same_results science:runtimes",
		"deploy/python/cpython.sh":              "runtimes:cpython -runtimes:llama releases:installing science:runtimes lint:shell",
		"publisher/python/sheaf/_table.py":      "python:package environments:functions",
		"cmd/sheaf/testdata/script/kernels.txt": "operation:backups",
	} {
		for name := range strings.FieldsSeq(want) {
			if name, spared := strings.CutPrefix(name, "-"); slices.Contains(readers[file], name) == spared {
				t.Errorf("%s is an input of %s: %t", file, name, spared)
			}
		}
	}
}

func FuzzDeclarations(f *testing.F) {
	f.Add("docs short links --alone *.md")
	f.Add(project["lib/lib.go"])
	f.Fuzz(func(t *testing.T, text string) {
		parseSource("a/a.go", text)
		if c, err := parseCheck(text); err == nil && !c.selectedBy(c.String()) {
			t.Errorf("%s cannot be selected", c)
		}
	})
}

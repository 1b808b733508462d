package pins_test

import (
	"bytes"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/sheafgrid/sheaf/addons/containers/container"
	"github.com/sheafgrid/sheaf/addons/containers/image"
	"github.com/sheafgrid/sheaf/addons/environments"
	"github.com/sheafgrid/sheaf/addons/environments/requirements"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/publisher/software"
	"github.com/sheafgrid/sheaf/task"
)

var long = flag.Bool("long", false, "also run the tests that build environments from PyPI and conda-forge")

func TestMain(m *testing.M) {
	child := sandbox.Extensions{Native: container.Runtime{}}.Child(os.Args[1:])
	if child != nil {
		os.Exit(child(os.Stdin, os.Stdout))
	}
	m.Run()
}

// testImage is an unpacked environment, and the inputs for commands that run in it.
type testImage struct {
	*environments.Environment
	dir    string
	inputs []sandbox.InputFile
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// build makes an image from the dependencies of an environment.yml, with the named files of testdata as inputs.
func build(t testing.TB, dependencies string, scripts ...string) *testImage {
	t.Helper()
	if !*long {
		t.Skip("it downloads packages: run it with -args -long")
	}
	file := filepath.Join(t.TempDir(), "environment.yml")
	check(t, os.WriteFile(file, []byte("dependencies: ["+dependencies+"]\n"), 0o600))
	spec, err := requirements.Read(t.Context(), file)
	check(t, err)
	built, err := environments.Build(t.Context(), spec, software.Requirements{}, nil)
	check(t, err)
	t.Log(environments.Summary(built.Lock))
	m := &testImage{Environment: built, dir: filepath.Join(t.TempDir(), "image")}
	check(t, image.UnpackBriefly(t.Context(), &built.Manifest, m.dir, built.Open))
	for _, name := range scripts {
		m.add(t, name, filepath.Join("testdata", name))
	}
	return m
}

func (m *testImage) add(t testing.TB, name, file string) {
	t.Helper()
	b, err := os.ReadFile(file)
	check(t, err)
	m.inputs = append(m.inputs, sandbox.InputFile{Path: name, Size: int64(len(b)), Content: bytes.NewReader(b)})
}

// compile adds a program that this machine's compiler builds.
func (m *testImage) compile(t testing.TB, name, compiler string, args ...string) {
	t.Helper()
	file := filepath.Join(t.TempDir(), name)
	out, err := exec.CommandContext(t.Context(), compiler, append(args, "-o", file)...).CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", compiler, err, out)
	}
	m.add(t, name, file)
}

// run runs a shell command in the sandbox, and returns its results by name.
func (m *testImage) run(t testing.TB, seed uint64, command string, env ...string) map[string]string {
	t.Helper()
	self, err := os.Executable()
	check(t, err)
	request := sandbox.Request{
		Module: m.Encode(), Meter: m.Meter(), Image: m.dir, Inputs: m.inputs, Seed: seed, Args: []string{"bash", "-ec", command},
		Limits: task.Limits{Work: 600e9, Memory: 2 << 30, Output: 16 << 20, Wall: 1_200_000},
	}
	if env != nil {
		request.Setup = &task.Setup{Env: env}
	}
	outcome, err := sandbox.Runner{Command: []string{self, "sandbox-child"}, Eager: true, Native: container.Runtime{}}.Run(t.Context(), request, nil)
	check(t, err)
	if outcome.Exit != 0 {
		t.Fatalf("%s, with seed %d: %s\n%s", command, seed, outcome.Exit, outcome.Diagnostic)
	}
	results := map[string]string{}
	for i, file := range outcome.Outputs {
		results[file.Name] = string(outcome.Contents[i])
	}
	return results
}

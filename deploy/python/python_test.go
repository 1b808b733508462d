// Package python_test tries python.wasm as scripts meet it in the sandbox: the program's own, or the one that
// $SHEAF_PYTHON names.
package python_test

import (
	"archive/zip"
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/sheafgrid/sheaf/addons/cpython"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/lab/slow"
	"github.com/sheafgrid/sheaf/task"
)

func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == "sandbox-child" {
		os.Exit(sandbox.Extensions{}.ChildMain(os.Stdin, os.Stdout))
	}
	os.Exit(m.Run())
}

// files are contents by name.
type files = map[string]string

// python runs scripts. It shares the machine code that sheaf keeps, since compiling takes longer than all tests.
type python struct {
	runner sandbox.Runner
	module []byte
	digest task.Digest
}

var load = sync.OnceValues(func() (python, error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return python{}, err
	}
	self, err := os.Executable()
	if err != nil {
		return python{}, err
	}
	code := sandbox.NewCodeCache(filepath.Join(cache, "sheaf", "code"), 1<<30)
	path, err := cpython.Tools{}.Runtime(context.Background())
	if err != nil {
		return python{}, err
	}
	module, err := os.ReadFile(path)
	return python{sandbox.Runner{Command: []string{self, "sandbox-child"}, Eager: true, Code: code}, module, task.Sum(module)}, err
})

// run runs a script as /in/model.py with the arguments --n 3, and returns its exit code and outputs.
func run(t *testing.T, script string, inputs files, seed uint64) (task.Exit, files) {
	t.Helper()
	slow.Test(t)
	p, err := load()
	if err != nil {
		t.Fatal(err)
	}
	q := sandbox.Request{
		Module: p.module, Digest: p.digest, Meter: wasm.MatrixMeter, Args: []string{"/in/model.py", "--n", "3"}, Seed: seed,
		Limits: task.Limits{Work: 1e11, Memory: 64 << 20, Output: 1 << 20, Wall: 600_000},
	}
	add := func(path, content string) {
		q.Inputs = append(q.Inputs, sandbox.InputFile{Path: path, Size: int64(len(content)), Content: strings.NewReader(content)})
	}
	add("model.py", script)
	for path, content := range inputs {
		add(path, content)
	}
	o, err := p.runner.Run(t.Context(), q, nil)
	if err != nil {
		t.Fatal(err)
	}
	outputs := files{}
	for i, f := range o.Outputs {
		outputs[f.Name] = string(o.Contents[i])
	}
	return o.Exit, outputs
}

func packages(t *testing.T, modules files) files {
	t.Helper()
	var b strings.Builder
	w := zip.NewWriter(&b)
	for name, source := range modules {
		f, err := w.Create(name)
		if err != nil {
			t.Fatal(err)
		}
		fmt.Fprint(f, source)
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return files{"packages.zip": b.String()}
}

func TestScriptsRunAsTheyAre(t *testing.T) {
	const generator = "def steps():\n print(1)\n yield 0.5\n print(2)\n"
	for _, c := range []struct {
		name, script string
		inputs       files
		exit         task.Exit
		stdout       string
		stderr       string // a pattern; none: it is empty
	}{
		{
			name: "main and arguments", stdout: "__main__ /in/model.py 3\n",
			script: "import argparse\np = argparse.ArgumentParser()\np.add_argument('--n')\nprint(__name__, __file__, p.parse_args().n)",
		},
		{
			name: "saved by Windows", script: "\ufeffprint('é')\r\nx = 1 / 0\r\n", exit: 1, stdout: "é\n",
			stderr: `^Traceback [^\n]*\n  File "/in/model.py", line 2, in <module>\n    x = 1 / 0\n.*ZeroDivisionError`,
		},
		{name: "UTF-16", script: "\xff\xfe1\x00", exit: 2, stderr: "save it as UTF-8"},
		{name: "syntax error", script: "x = 1\nif x\n", exit: 1, stderr: `line 2\n    if x\n.*SyntaxError`},
		{name: "exit", script: "print(1); exit(63)", exit: 63, stdout: "1\n"},
		{name: "high exit", script: "print(1); exit(200)", exit: 63, stdout: "1\n", stderr: "exit code 200"},
		{name: "negative exit", script: "import os; os._exit(-1)", exit: 63, stderr: "exit code -1"},
		{name: "no memory", script: "a = []\nwhile True: a = [a, 'x' * len(a) * 99]", exit: 1, stderr: `limits.memory.*line 2.*while True.*MemoryError`},
		{name: "a thread's data at the end", script: "import contextvars, threading\ncontextvars.ContextVar('v').set(threading.local())"},
		{name: "steps", script: generator, stdout: "1\n2\n"},
		{name: "steps that fail", script: generator + " 1 / 0", exit: 1, stdout: "1\n2\n", stderr: "line 5, in steps"},
		{name: "steps that the script takes", script: generator + "def main(): list(steps())\nmain()", stdout: "1\n2\n"},
		{name: "steps with arguments", script: "def steps(n): yield print(n)"},
		{name: "a number of steps", script: "steps = 3"},
		{name: "a function steps", script: "def steps(): print(1)"},
		{name: "left out", script: "import matplotlib.pyplot", exit: 1, stderr: "ModuleNotFoundError: No module named 'matplotlib'.*larger runtime"},
		{name: "network", script: "from urllib.request import urlopen\nurlopen('http://localhost')", exit: 1, stderr: "no network"},
		{name: "secure network", script: "from urllib.request import urlopen\nurlopen('https://localhost')", exit: 1, stderr: "no network"},
		{name: "huge array", script: "import numpy\nnumpy.zeros((30000, 30000))", exit: 1, stderr: "too big.*--requirements.*4 GiB"},
		{name: "not given", script: "import networkx", exit: 1, stderr: "ModuleNotFoundError.*`packages:`"},
		{name: "own module first", script: "import statistics", inputs: files{"statistics.py": "print('own')"}, stdout: "own\n"},
		{
			name: "source lines of packages", script: "import lib", exit: 1, stderr: `lib.py", line 1, in <module>\n    x = 1 / 0`,
			inputs: packages(t, files{"lib.py": "x = 1 / 0"}),
		},
		{
			name: "ctypes for sympy alone", script: "import sympy.external.gmpy\nimport ctypes", exit: 1, stdout: "4\n", stderr: "No module named 'ctypes'",
			inputs: packages(t, files{
				"sympy/__init__.py": "", "sympy/external/__init__.py": "",
				"sympy/external/gmpy.py": "from ctypes import c_long, sizeof\nprint(sizeof(c_long))",
			}),
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			exit, out := run(t, c.script, c.inputs, 0)
			said := regexp.MustCompile("(?s)"+c.stderr).MatchString(out["stderr"]) && (c.stderr != "" || out["stderr"] == "")
			if exit != c.exit || out["stdout"] != c.stdout || !said {
				t.Errorf("exit %d with %q, want %d with %q and %#q; stderr:\n%s", exit, out["stdout"], c.exit, c.stdout, c.stderr, out["stderr"])
			}
		})
	}
}

// check runs a script of testdata, which asserts for itself.
func check(t *testing.T, name string, inputs files) files {
	t.Helper()
	script, err := os.ReadFile(filepath.Join("testdata", name))
	if err != nil {
		t.Fatal(err)
	}
	exit, out := run(t, string(script), inputs, 0)
	if exit != 0 {
		t.Fatalf("exit %d\n%s", exit, out["stderr"])
	}
	return out
}

func TestInputsAndOutputsAreOneFolder(t *testing.T) {
	out := check(t, "folder.py", files{"data.csv": "1,2\n", "log": "a", "sub/x.csv": "x"})
	delete(out, "stdout")
	delete(out, "stderr")
	want := files{"out/log": "ab", "out/sub/y.csv": "y", "out/beside": "b", "out/unclosed": "u"}
	if fmt.Sprint(out) != fmt.Sprint(want) {
		t.Errorf("it left %q, want %q", out, want)
	}
}

func TestDeepRecursionRaises(t *testing.T) { t.Log(check(t, "recursion.py", nil)["stderr"]) }

func TestLoopForFloatsAgreesWithThePlainOne(t *testing.T) { check(t, "floats.py", nil) }

func TestOverwrittenIntsAgreeWithNewOnes(t *testing.T) { check(t, "integers.py", nil) }

// CPython reports a failed allocation in different ways, depending on the kind of object.
func TestAFullHeapLeavesRoomForTheTraceback(t *testing.T) {
	for _, value := range []string{"(a,)", "[a]", "{1: a}", "(a, bytes(400))", "lambda a=a: a"} {
		exit, outputs := run(t, "a = 0\nwhile True: a = "+value, nil, 0)
		if !strings.Contains(outputs["stderr"], "while True") {
			t.Errorf("%s: %v: %s", value, exit, outputs["stderr"])
		}
	}
}

func TestMatrixProductsAgreeWithPlainLoops(t *testing.T) { check(t, "products.py", nil) }

func TestFloatingPointErrorsAreReported(t *testing.T) { check(t, "errors.py", nil) }

func TestLongSumsDoNotDrift(t *testing.T) { check(t, "sums.py", nil) }

func TestNumbaRunsAsPlainPython(t *testing.T) { check(t, "jit.py", nil) }

func TestProfileFitsTheRuntime(t *testing.T) {
	run(t, "", nil, 0)
	p, _ := load()
	profile := wasm.ProfileOf(p.module)
	core := bytes.Count(profile, []byte{0})
	if core < 3000 || core > len(profile)/4 {
		t.Errorf("the core has %d of %d functions; renew the profile as docs/build/python.md describes", core, len(profile))
	}
}

func TestLibraries(t *testing.T) { check(t, "libraries.py", nil) }

func TestRandomNumbersFollowTheSeed(t *testing.T) {
	draw := func(seed uint64) []string {
		_, out := run(t, "import random, numpy.random as r\nprint(random.random(), r.rand(), r.default_rng().random())", nil, seed)
		numbers := strings.Fields(out["stdout"])
		if len(numbers) != 3 {
			t.Fatalf("it left %q", out)
		}
		return numbers
	}
	first, again, other := draw(1), draw(1), draw(2)
	for i := range first {
		if first[i] != again[i] || first[i] == other[i] {
			t.Errorf("generator %d gave %s and %s for one seed, and %s for another", i, first[i], again[i], other[i])
		}
	}
}

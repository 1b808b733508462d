package environments_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/sheafgrid/sheaf/addons/cpython"
	"github.com/sheafgrid/sheaf/addons/environments"
	"github.com/sheafgrid/sheaf/lab/wine"
	"github.com/sheafgrid/sheaf/publisher/software"
)

func read(t *testing.T, source string) *cpython.Script {
	wine.Lacks(t, "python3")
	s := &cpython.Script{Name: "a.py", Files: cpython.Files{"a.py": []byte(source)}}
	if err := (cpython.Tools{}).AddModules(t.Context(), s, nil, nil); err != nil || s.Unread != nil {
		t.Fatal(err, s.Unread)
	}
	return s
}

func TestLocalCodeIsNeverCalledAPublicPackage(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.CopyFS(".", fstest.MapFS{"models/sir.py": {}, "src/tools.py": {}, "yaml/a.yaml": {}}); err != nil {
		t.Fatal(err)
	}
	for module, want := range map[string]string{"models": "--package ./models,", "tools": "--package ./src/tools.py,", "yaml": "pyyaml"} {
		for _, advise := range []func(string) string{environments.Advice, environments.ResubmitAdvice} {
			if got := advise("No module named '" + module + "'"); !strings.Contains(got, want) {
				t.Errorf("%s: got %q, want %q in it", module, got, want)
			}
		}
	}
}

func TestFitsWebAssembly(t *testing.T) {
	for _, c := range []struct {
		script, file string
		want         bool
	}{
		{"import numpy as np, math", "numpy>=2\nscipy==1.11", true},
		{"import numpy", "numpy==2.2.6", true},
		{"import random  # import scipy", "numpy==1.26.4", true},
		{"import numpy", "numpy==1.26.4", false},
		{"import numpy", "dependencies: [numpy=1.26]", false},
		{"import numpy", "dependencies: [numpy=2.2, python=3.11]", true},
		{"import math", "dependencies: [python=3.12]", false},
		{"try:\n  import numba\nexcept ImportError: pass", "numba", false},
		{"def f():\n  from scipy import stats", "scipy", false},
		{"import pickle\npickle.load(f)", "scikit-learn", false},
		{"import numpy\nnumpy.seterr(over='raise')", "numpy", false},
		{"import numpy\nnumpy.seterr(over='ignore')", "numpy", true},
		{"import numpy\nnumpy.ones(3, 'longdouble')", "numpy", false},
		{"import multiprocessing as mp\nclass Worker(mp.Process): pass", "numpy", false},
		{"from os import system as run", "numpy", false},
		{"import os, pickle, json\nsystem = json.load(f)\npickle.dump(system, g)", "numpy", true},
		{"import subprocess", "numpy", false},
	} {
		file := filepath.Join(t.TempDir(), "needs")
		if err := os.WriteFile(file, []byte(c.file), 0o600); err != nil {
			t.Fatal(err)
		}
		spec, err := environments.RequirementsOf(t.Context(), &software.Job{Path: software.CommandLine, Requirements: software.Requirements{File: file}})
		if err != nil {
			t.Fatal(err)
		}
		script := read(t, c.script)
		if got := environments.FitsWebAssembly(spec, script); got != c.want {
			t.Errorf("%q with %q: got %v, want %v", c.script, c.file, got, c.want)
		}
	}
}

func TestReliesOnSteps(t *testing.T) {
	for source, want := range map[string]bool{
		"def steps():\n  yield  # steps()":          true,
		"def steps():\n  yield from model.steps(3)": true,
		"def steps():\n  yield\nlist(steps())":      false,
		"def steps(): return 3":                     false,
	} {
		script := read(t, source)
		got := strings.Contains(strings.Join(script.Warnings.Native, "\n"), "steps() is not run automatically")
		if got != want {
			t.Errorf("%q: got %v, want %v", source, got, want)
		}
	}
}

func TestAdviceNamesTheRemedy(t *testing.T) {
	for stderr, want := range map[string]string{
		"ModuleNotFoundError: No module named 'sklearn'":  "scikit-learn",
		"there is no package called ‘data.table’":         "r-data.table",
		"No module named 'sklearn.linear_model.logistic'": "another version of scikit-learn",
		"No module named 'pkg_resources'":                 "setuptools<80",
		"sh: line 1: make: command not found":             "gxx",
		"No such file or directory: 'g++'":                "gxx",
		"only 0-dimensional arrays can be converted":      "older numpy",
		"run.sh: line 2: bc: command not found":           "no command bc",
	} {
		if got := environments.Advice(stderr); !strings.Contains(got, want) {
			t.Errorf("%q: got %q, want %q in it", stderr, got, want)
		}
	}
}

func TestVersionAdvice(t *testing.T) {
	for stderr, want := range map[string]string{
		"ImportError: cannot import name 'simps' from 'scipy.integrate' (/site/scipy/integrate/__init__.pyc)": "has scipy 1.",
		"ModuleNotFoundError: No module named 'sklearn.cross_validation'":                                     "'scikit-learn==VERSION'",
		"ModuleNotFoundError: No module named 'scipy'":                                                        "",
		"AttributeError: 'DataFrame' object has no attribute 'append'":                                        "has pandas 3.",
		"AttributeError: module 'model' has no attribute 'run'":                                               "",
	} {
		got := environments.VersionAdvice(stderr)
		if !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%s: got %q, want %q", stderr, got, want)
		}
	}
}

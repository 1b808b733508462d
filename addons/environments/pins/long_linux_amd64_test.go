package pins_test

import (
	"flag"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/diff"

	"github.com/sheafgrid/sheaf/addons/environments/pins"
)

var (
	qemu   = flag.String("qemu", "", "the path of a static qemu-x86_64, version 10 or later")
	models = flag.String("models", "Haswell,Icelake-Server", "the processors to emulate")
)

const (
	science = "python=3.13, {pip: [numpy, scipy, pandas, scikit-learn, matplotlib, numba, h5py, tqdm]}"
	pytorch = "python=3.13, numpy, pytorch-cpu"
)

// checkRepeatable checks that a task's results repeat, and that no line starting with "own" occurs twice, either in
// that task or in one with another seed. It returns the results.
func (m *testImage) checkRepeatable(t *testing.T, command string) map[string]string {
	t.Helper()
	first, second := m.run(t, 1, command), m.run(t, 1, command)
	if !maps.Equal(first, second) {
		t.Errorf("%s gave different results with seed 1", command)
		for name := range first {
			t.Logf("%.2000s", diff.Diff(name, []byte(first[name]), name, []byte(second[name])))
		}
	}
	seen := map[string]bool{}
	for line := range strings.Lines(first["stdout"] + m.run(t, 2, command)["stdout"]) {
		if seen[line] {
			t.Errorf("%s printed %q twice with seeds 1 and 2", command, line)
		}
		if strings.HasPrefix(line, "own") {
			seen[line] = true
		}
	}
	if len(seen) == 0 {
		t.Errorf("%s printed no line of its own", command)
	}
	return first
}

// checkEmulated checks that a program prints the same on this processor and on emulated ones.
func (m *testImage) checkEmulated(t *testing.T, command string) {
	t.Run("emulated", func(t *testing.T) {
		if *qemu == "" {
			t.Skip("it needs -qemu PATH")
		}
		m.add(t, "qemu", *qemu)
		want := m.run(t, 1, command)["stdout"]
		for model := range strings.SplitSeq(*models, ",") {
			// Without address randomization, the program's heap would collide with qemu's unless -B moves it.
			got := m.run(t, 1, "/in/qemu -B 0x10000000000 -cpu "+model+" "+command)["stdout"]
			if got != want || want == "" {
				t.Errorf("%s printed other digests, or none:\n%s", command, diff.Diff("native", []byte(want), model, []byte(got)))
			}
		}
		t.Logf("compared %d digests", strings.Count(want, "\n"))
	})
}

func TestShellAndCompiledPrograms(t *testing.T) {
	m := build(t, "libgfortran5")
	const draw = "echo own $(head -c8 </dev/urandom | od -tx8); "
	m.checkRepeatable(t, draw+draw+"for i in 1 2; do date '+own %s'; echo own $RANDOM $SRANDOM $(mktemp); done; touch a; tar czf a.tgz a; time sleep 0.1")

	plain := m.run(t, 1, draw)
	if maps.Equal(plain, m.run(t, 1, draw+":")) || maps.Equal(plain, m.run(t, 1, draw, "BATCH=2")) {
		t.Error("random bytes do not depend on both the arguments and the environment")
	}
	m.run(t, 1, "grep -w avx2 /proc/cpuinfo; cat /proc/cpuinfo | grep -w fma; grep -w sse2 </proc/cpuinfo; ! grep avx512 /proc/cpuinfo")
	m.run(t, 1, "test $PPID = 1") // this is how the library recognizes the first process
	m.run(t, 1, "sleep 0.01; test $(date +%Y) -gt 2024", "SHEAF_CLOCK_STEP=real")
	m.run(t, 1, "test $((-EPOCHSECONDS + EPOCHSECONDS)) = 5", "SHEAF_CLOCK_STEP=5")
	m.run(t, 1, "SHEAF_CLOCK_STEP=1ms date 2>&1 | grep 'a number of seconds'")

	m.compile(t, "ordinary", "g++", "-std=c++20", "testdata/ordinary.cc")
	m.compile(t, "plugin.so", "g++", "-shared", "-fPIC", "testdata/plugin.cc")
	m.checkRepeatable(t, "/in/ordinary")
	m.compile(t, "matmul", "gfortran", "testdata/matmul.f90")
	m.run(t, 1, "/in/matmul")
	m.checkEmulated(t, "/in/matmul")
}

// Versions of Python differ in how they wait and start processes, and those of numpy in how they name CPU features.
func TestPython(t *testing.T) {
	for _, c := range []struct{ python, numpy string }{{"3.9", "1.23"}, {"3.12", "1.26"}, {"3.14", "2.3"}} {
		t.Run(c.python, func(t *testing.T) {
			m := build(t, fmt.Sprintf("python=%s, {pip: ['numpy==%s.*']}", c.python, c.numpy), "ordinary.py", "digests.py")
			m.checkRepeatable(t, "python ordinary.py")
			warnings := m.checkRepeatable(t, `for i in 1 2; do python -c 'import numpy; print("own", numpy.random.rand())'; done`)["stderr"]
			if warnings != "" {
				t.Errorf("numpy warned: %s", warnings)
			}
			m.checkEmulated(t, "/bin/python digests.py arrays")
		})
	}
}

func TestScientificPackages(t *testing.T) {
	m := build(t, science, "libraries.py", "digests.py")
	names := slices.Sorted(maps.Keys(m.checkRepeatable(t, "python libraries.py")))
	const want = "out/plot.eps out/plot.pdf out/plot.png out/plot.svg out/x.csv.gz out/x.h5 out/x.npz stderr stdout"
	if strings.Join(names, " ") != want {
		t.Errorf("the results are %s, want %s", names, want)
	}
	m.checkEmulated(t, "/bin/python digests.py arrays science compiled")
}

func TestPyTorch(t *testing.T) {
	m := build(t, pytorch, "digests.py")
	m.checkRepeatable(t, `python -c 'import torch; print("own", torch.rand(3))'`)
	m.checkEmulated(t, "/bin/python digests.py networks")
}

func TestR(t *testing.T) {
	m := build(t, "r-base", "ordinary.R", "digests.R")
	m.checkRepeatable(t, "Rscript ordinary.R; Rscript --vanilla -e 'cat(\"own\", runif(1), fill = TRUE)'")
	// qemu does not follow exec, so it must start R itself rather than R's shell script.
	m.Manifest.Environment = append(m.Manifest.Environment, "R_HOME=/opt/env/lib/R", "R_DEFAULT_PACKAGES=stats")
	m.checkEmulated(t, "/opt/env/lib/R/bin/exec/R --no-echo -f digests.R")
}

// BenchmarkCost reports the CPU time of several kinds of work with pins, divided by the time without them.
func BenchmarkCost(b *testing.B) {
	for _, c := range []struct{ name, dependencies string }{{"numpy", science}, {"torch", pytorch}} {
		b.Run(c.name, func(b *testing.B) {
			m := build(b, c.dependencies, "speed.py")
			command, unpin := "python speed.py "+c.name, "env "
			for _, variable := range pins.Variables(m.Lock) {
				name, _, _ := strings.Cut(variable, "=")
				if !strings.HasSuffix(name, "_THREADS") && name != "KMP_TOPOLOGY_METHOD" {
					unpin += "-u " + name + " "
				}
			}
			free, pinned := map[string]float64{}, map[string]float64{}
			for b.Loop() {
				m.measure(b, unpin+command, free)
				m.measure(b, command, pinned)
			}
			for name := range pinned {
				b.ReportMetric(pinned[name]/free[name], name)
			}
		})
	}
}

// measure updates the shortest time of each kind of work.
func (m *testImage) measure(b *testing.B, command string, best map[string]float64) {
	for line := range strings.Lines(m.run(b, 1, command)["stdout"]) {
		var name string
		var seconds float64
		_, err := fmt.Sscan(line, &name, &seconds)
		check(b, err)
		if best[name] == 0 || seconds < best[name] {
			best[name] = seconds
		}
	}
}

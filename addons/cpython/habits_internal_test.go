package cpython

import (
	"slices"
	"strings"
	"testing"
)

func TestLoopsThatRunForAGivenTimeAreFound(t *testing.T) {
	for script, want := range map[string]bool{
		"while time.time() - began < 2: n += 1":                            true,
		"spent = 0\nwhile spent < 60:\n  spent = perf_counter() - began":   true,
		"for x in xs:\n  if time.monotonic() > end: break":                 true,
		"while sim.time() < 100: sim.step()":                               false,
		"while time.time() < end: time.sleep(1)":                           false,
		"for x in xs:\n  if time.time() - shown > 5: print(x)":             false,
		"day = datetime.now()\nwhile day < end: day += timedelta(days=1)":  false,
		"def late():\n  if time.time() > end: return True\n  return False": false,
	} {
		if _, got := read(t, Files{"main.py": []byte(script)}).Hazards["budget"]; got != want {
			t.Errorf("%q: got %t, want %t", script, got, want)
		}
	}
}

func TestUnseededNumbersAreSaidToRepeat(t *testing.T) {
	for script, want := range map[string]bool{
		"from random import gauss\ngauss(0, 1)":                    true,
		"import numpy as np\nnp.random.default_rng().normal()":     true,
		"import numpy as np\nnp.random.default_rng(n).normal()":    false,
		"import numpy as np\nnp.random.seed(n)\nnp.random.rand(9)": false,
		"import random\nrandom.Random(n).random()":                 false,
	} {
		warnings := read(t, Files{"main.py": []byte(script)}).Warnings.WebAssembly
		if got := slices.ContainsFunc(warnings, func(w string) bool { return strings.Contains(w, "unseeded") }); got != want {
			t.Errorf("%q: got %q", script, warnings)
		}
	}
}

package cpython

import (
	"slices"
	"strings"
	"testing"
)

func TestLoopsThatRunForAGivenTimeAreFound(t *testing.T) {
	for script, want := range map[string]bool{
		"while time.time() - began < 2: n += 1":                                  true,
		"spent = 0\nwhile spent < 60:\n  spent = perf_counter() - began":         true,
		"for x in xs:\n  if time.monotonic() > end: break":                       false,
		"for x in count():\n  if time.monotonic() > end: break":                  true,
		"while 1:\n  for m in ms:\n    if m: break\n  if time.time() > e: break": true,
		"while now() < 100: step()":                                              false,
		"while sim.time() < 100: sim.step()":                                     false,
		"while time.time() < end: time.sleep(1)":                                 false,
		"for x in xs:\n  if time.time() - shown > 5: print(x)":                   false,
		"day = datetime.now()\nwhile day < end: day += timedelta(days=1)":        false,
		"def late():\n  if time.time() > end: return True\n  return False":       false,

		"while 1:\n if time.time() > end: break\n for x in xs:\n  if x: break\n else: continue\n break": false,
		"while 1:\n if time.time() > end: break\n for x in xs:\n  if x: break\n else: break":            false,
		"while 1:\n if time.time() > end: break\n try: return f()\n except E: pass":                     false,
		"while 1:\n if time.time() > end: break\n def f(): return 1":                                    true,
	} {
		if _, got := read(t, Files{"main.py": []byte(script)}).Hazards["budget"]; got != want {
			t.Errorf("%q: got %t, want %t", script, got, want)
		}
	}
}

func TestComputingWithTodaysDateIsFound(t *testing.T) {
	for script, want := range map[string]bool{
		"from datetime import date\nage = date.today().year - 1990":        true,
		"t = dt.date.today()\nlate = [d for d in due if d < t]":            true,
		"since = datetime.now() - timedelta(days=30)":                      true,
		"age = (pd.Timestamp.now() - born).days":                           true,
		"began = datetime.now()\nprint((datetime.now() - began).days)":     false,
		"def took(began): return (datetime.now() - began).total_seconds()": false,
		"name = datetime.now().strftime('%Y-%m-%d')":                       false,
		"print('started on', date.today())":                                false,
		"today = today or date.today()\nage = today.year - born":           true,
		"late = datetime.now() > datetime(2020, 1, 1)":                     true,
		"now = datetime.now()\nprint(f'started {now.day}/{now.month}')":    false,
		"year = sim.now().year":                                            false,
	} {
		if _, got := read(t, Files{"main.py": []byte(script)}).Hazards["date"]; got != want {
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

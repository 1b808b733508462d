package python_test

import (
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/addons/cpython"
)

// Sheaf chooses between the runtime and an environment by these facts, without starting the runtime.
func TestPublisherKnowsTheRuntime(t *testing.T) {
	script := "import " + strings.Join(cpython.Portable, ", ") + "\nprint(sys.version.split()[0], numpy.__version__)"
	exit, outputs := run(t, script, nil, 1)
	if want := cpython.PythonVersion + " " + cpython.NumpyVersion + "\n"; exit != 0 || outputs["stdout"] != want {
		t.Errorf("got %s and %q, want %q", exit, outputs, want)
	}
}

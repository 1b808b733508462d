package sandbox_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/internal/wasm"
)

func TestAnOldProgramRunsAsItIs(t *testing.T) {
	q := request(t, "b.txt")
	q.Module, q.Meter, q.Stdin = module(t, "ported"), wasm.FolderMeter, "b.txt"
	o := same(t, q)
	left := fmt.Sprintf("%v after %d instructions\n", o.Exit, o.Work)
	for i, f := range o.Outputs {
		left += fmt.Sprintf("== %s\n%s\n", f.Name, o.Contents[i])
	}
	golden(t, "ported", left)

	q.Meter = wasm.BaseMeter
	if o := run(t, runner(t), q); o.Exit != 3 || !strings.HasPrefix(output(t, o, "stdout"), "read one\n") {
		t.Errorf("under w1 it must read its standard input, and fail in freopen: %v, %q", o.Exit, output(t, o, "stdout"))
	}
	q.Stdin = "sub"
	if _, err := runner(t).Run(t.Context(), q, nil); !errors.Is(err, sandbox.ErrBadRequest) {
		t.Errorf("a folder as standard input: %v", err)
	}
}

package sandbox_test

import (
	"context"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/internal/sandbox/inputarchive"
	"github.com/sheafgrid/sheaf/task"
)

func TestNativeSetup(t *testing.T) {
	const script = `echo $GOMEMLIMIT $LANG; cat d/a d/b; echo >r/s/x && echo >/out/r/s/y && echo done`
	archive := string(inputarchive.Index([]inputarchive.File{{Path: "d/a", Size: 3}, {Path: "d/b", Size: 3}})) + "oldtwo"
	pieced := sandbox.InputFile{Path: "all", Size: int64(len(archive)), Piece: func(_ context.Context, _ int64, b []byte) error {
		copy(b, archive)
		return nil
	}}
	for _, in := range []sandbox.InputFile{input("all", archive), pieced} {
		q := imageVersion(1).command(t, "sh", "-c", script)
		q.Inputs = []sandbox.InputFile{in, input("d/a", "new")}
		// The launcher is a Go program, and would crash if it saw this GOMEMLIMIT.
		q.Setup = task.NewSetup([]string{"GOMEMLIMIT=invalid", "LANG=C"}, []string{"r/s", "d/e"}, "all")
		o, err := runNative(t, q)
		if err != nil || len(o.Outputs) != 3 || output(t, o, "stdout") != "invalid C\nnewtwodone\n" {
			t.Errorf("image: %v, %q", err, o.Contents)
		}

		q = nativeRequest(t, "look")
		q.Inputs, q.Setup = []sandbox.InputFile{in}, task.NewSetup([]string{"A=b c"}, []string{"r/s"}, "all")
		o, err = runNative(t, q)
		for _, want := range []string{`["SHEAF_SEED=7" "A=b c"]`, " in in/d in/d/a in/d/b out out/r out/r/s tmp"} {
			if err != nil || !strings.Contains(output(t, o, "stdout"), want) {
				t.Errorf("executable: %v, %q, want %s", err, o.Contents, want)
			}
		}
	}
}

package sandbox_test

import (
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"runtime"
	"slices"
	"testing"

	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/lab/wasmtest"
)

var arm64 = flag.Bool("arm64", false, "also run programs on an emulated arm64, which takes a minute")

// The same binary for another processor, in an emulator, gives the same bytes,
// exit and work. The parent is this one: the frames between them are the same,
// too.
func TestArm64Conforms(t *testing.T) {
	if !*arm64 {
		t.Skip("it takes a minute: run it with -args -arm64")
	}
	if runtime.GOARCH == "arm64" {
		t.Skip("needs another processor: on this one TestOutcomesOnRecord says it")
	}
	conform(t, emulated(t), compilers())
}

func TestArm64AgreesOnEdgePrograms(t *testing.T) {
	if !*arm64 {
		t.Skip("needs an emulator: run it with -args -arm64")
	}
	q, here, there := request(t), runner(t), emulated(t)
	q.Inputs, here.Code = nil, nil
	for i := range *edgePrograms {
		q.Module = wasmtest.EdgeProgram(*edgeSeed + i)
		if got, want := sameWith(t, there, compilers(), q), run(t, here, q); got.Exit != want.Exit || got.Work != want.Work || !reflect.DeepEqual(got.Contents, want.Contents) {
			t.Errorf("seed %d: got %+v on arm64, want %+v", *edgeSeed+i, got, want)
		}
	}
}

// emulated runs programs in this test, built for arm64.
func emulated(t *testing.T) sandbox.Runner {
	t.Helper()
	emulator, err := exec.LookPath("qemu-aarch64-static")
	if err != nil {
		t.Fatal("needs qemu-aarch64-static: apt-get install qemu-user-static")
	}
	binary := filepath.Join(t.TempDir(), "arm64.test")
	build := exec.CommandContext(t.Context(), "go", "test", "-c", "-o", binary, ".")
	build.Env = append(os.Environ(), "GOOS=linux", "GOARCH=arm64", "CGO_ENABLED=0")
	if slices.Contains(sandbox.Engines(), sandbox.EngineWasmtime) {
		build.Args = append(build.Args, "-tags=wasmtime,netgo,osusergo", "-ldflags=-linkmode external -extldflags -static")
		build.Env = append(build.Env, "CGO_ENABLED=1", "CC=aarch64-linux-gnu-gcc")
	}
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return sandbox.Runner{Command: []string{emulator, binary, "sandbox-emulated", t.Name()}}
}

package publisher

import (
	"io"
	"os"

	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/publisher/software"
	"github.com/sheafgrid/sheaf/task"
)

// DefaultWork is the limit on a program's counted instructions where nobody names one. Scripts and language models
// need far more, and get about the hour that a task may run.
func DefaultWork(program string) uint64 {
	if software.IsScript(program) || software.IsRequests(program) {
		return 20e12
	}
	return 1e12
}

// ReadRuntime is BuildProgram for Python's runtime. It leaves the check of the instructions, which takes a second, to
// the sandbox and to coordinators, and so does not know Program.Metered.
func ReadRuntime(path string) (*Program, error) {
	if info, err := os.Stat(path); err == nil && info.Mode().IsRegular() && info.Size() <= wasm.MaxLargeBytes {
		b, err := readLarge(path, info.Size())
		if err != nil {
			return nil, err
		}
		if info, err := wasm.Inspect(b); err == nil && len(info.Custom) == 0 {
			return &Program{Module: b, Meter: wasm.MeterForSize(info.Meter(), len(b)), Info: info, File: len(b)}, nil
		}
	}
	return BuildProgram(path, task.MaxMemory) // which strips it, or says what is wrong
}

func readLarge(path string, size int64) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	b := make([]byte, size)
	adviseHugePages(b)
	_, err = io.ReadFull(f, b)
	return b, err
}

// RuntimeOf returns what a job's tasks run in: "environment", "image", "native" or "webassembly".
func RuntimeOf(spec *task.JobSpec) string {
	switch {
	case spec.Lock() != nil:
		return "environment"
	case spec.Image != nil && !software.RunsExecutable(spec.Args):
		return "image"
	case task.PlatformOf(spec.Meter).Native():
		return "native"
	}
	return "webassembly"
}

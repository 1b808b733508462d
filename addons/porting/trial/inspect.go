package trial

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/sheafgrid/sheaf/addons/containers/image"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/local"
	"github.com/sheafgrid/sheaf/task"
)

// Build describes a compiled program. Its JSON form is the answer of sheaf app build.
type Build struct {
	OK           bool          `json:"ok"`
	Program      task.Digest   `json:"program"`    // of the bytes that are signed and shipped
	FileBytes    int           `json:"file_bytes"` // as compiled
	Bytes        int           `json:"bytes"`      // as shipped
	MeteredBytes int           `json:"metered_bytes"`
	Meter        uint16        `json:"meter"`
	Platform     string        `json:"platform,omitempty"` // set for a native program, to which the other details do not apply
	Contract     wasm.Contract `json:"contract,omitempty"`
	ContractWhy  string        `json:"contract_reason,omitempty"`
	Unserved     []string      `json:"unserved,omitempty"` // imported functions that fail with ENOSYS
	Functions    int           `json:"functions"`
	Imports      []string      `json:"imports"`
	MemoryMB     MiB           `json:"memory_mb"` // at the start
	Instructions int           `json:"instructions"`
	Vectors      int           `json:"vector_instructions"`
	FloatLoops   int           `json:"float_loops"`
	Saved        string        `json:"saved,omitempty"` // see SavedBy
	Advice       Remarks       `json:"advice"`
	Out          string        `json:"out,omitempty"` // where the caller saved the program

	heavyHint, unservedHint, stackHint, vectorHint string // the parts of Advice; each may be empty
}

// fewFloatLoops is the smallest number of scalar floating-point loops that deserves advice. Libraries contain such
// loops even if the program never runs them.
const fewFloatLoops = 2

// Inspect describes the program that was read from path, without running it.
func Inspect(path string, p *publisher.Program) (*Build, error) {
	b := &Build{
		OK: true, Program: task.Sum(p.Module), FileBytes: p.File, Bytes: len(p.Module), MeteredBytes: p.Metered, Meter: p.Meter, Platform: p.Platform().String(),
		Functions: p.Info.Functions, Imports: []string{}, MemoryMB: StartMemory(p), Saved: SavedBy(&p.Info), Advice: Remarks{},
		Contract: p.Contract(), ContractWhy: p.Why, Unserved: p.Contract().Unserved(p.Module, &p.Info),
	}
	if p.Platform().Native() {
		return b, nil
	}
	code, err := wasm.Look(p.Module)
	if err != nil {
		return nil, err
	}
	b.Instructions, b.Vectors, b.FloatLoops = code.Instructions, code.Vectors, code.FloatLoops
	for _, in := range p.Info.Imports {
		b.Imports = append(b.Imports, in.Name)
	}
	if heavy := local.HeavyFunction(path); heavy != "" {
		b.heavyHint = heavy + "."
	}
	if len(b.Unserved) > 0 {
		b.unservedHint = fmt.Sprintf("The program may call %s. Under the program's contract, such calls fail with ENOSYS (\"Function not implemented\"). "+
			"Make sure that it does not need them.", strings.Join(b.Unserved, ", "))
	}
	if code.StackAbove {
		b.stackHint = "If the program's stack overflows, it silently overwrites the program's data. " +
			"Link with -Wl,--stack-first, so that an overflow stops the program instead."
	}
	if b.Vectors == 0 && b.FloatLoops >= fewFloatLoops {
		b.vectorHint = fmt.Sprintf("The program has %d inner loops with scalar floating-point arithmetic, and no SIMD instructions. "+
			"With -O3 -msimd128 (C, C++) or -C target-feature=+simd128 (Rust), loops over arrays may process up to four values at a time; loops that compute sums "+
			"also need -ffast-math. Try it, and compare the instruction counts from sheaf task run.", b.FloatLoops)
	}
	b.Advice.add(b.heavyHint, b.unservedHint, b.stackHint, b.vectorHint)
	return b, nil
}

// StartMemory returns the memory that a program needs in order to start.
func StartMemory(p *publisher.Program) MiB { return ToMiB(uint64(p.Info.Memory.Min) * task.WasmPage) }

// SavedBy returns how a module's state can be saved: "steps", "checkpoints", or "" if it cannot be saved.
func SavedBy(info *wasm.Info) string {
	switch {
	case info.Steps:
		return "steps"
	case info.Checkpoints():
		return "checkpoints"
	}
	return ""
}

// DefinesSteps matches a script whose state can be saved. It is a guess for advice only; the runtime decides.
var DefinesSteps = regexp.MustCompile(`(?ms)^def\s+steps\s*\(.*\byield\b`)

// HowToSaveScript tells the author of a script how to make it resumable.
const HowToSaveScript = "move the main loop into a steps() function that yields periodically (docs/use/python.md, Long tasks)"

// ImageBuild is like Build, for a container image.
type ImageBuild struct {
	OK            bool        `json:"ok"`
	Program       task.Digest `json:"program"`
	Meter         uint16      `json:"meter"`
	Platform      string      `json:"platform"`
	Layers        int         `json:"layers"`
	Bytes         int64       `json:"bytes"` // as shipped
	UnpackedBytes int64       `json:"unpacked_bytes"`
	DiskBytes     int64       `json:"disk_bytes"` // the disk space that a volunteer must offer
	Files         int         `json:"files"`
	Command       []string    `json:"command"`
	Folder        string      `json:"folder"`
	Advice        []string    `json:"advice"`
}

// InspectImage describes a container image.
func InspectImage(saved *image.Saved) ImageBuild {
	r := ImageBuild{
		OK: true, Program: task.Sum(saved.Encode()), Meter: saved.Meter(), Platform: task.PlatformOf(saved.Meter()).String(),
		Layers: len(saved.Layers), UnpackedBytes: saved.Unpacked, DiskBytes: saved.Needs().Disk, Files: saved.Count,
		Command: append([]string{}, saved.Command(nil, strings.Clone)...), Folder: saved.Begins(), Advice: append([]string{}, saved.Remarks()...),
	}
	for _, l := range saved.Layers {
		r.Bytes += l.Size
	}
	return r
}

package task

import (
	"encoding/binary"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/internal/text/quantity"
)

// Limits of a task that has a Workspace.
const (
	MaxCores        = 256
	MaxNativeMemory = uint64(1) << 40 // bytes, in place of MaxMemory; also the limit of Workspace.Scratch
	MaxResults      = 64              // patterns
)

// Workspace gives a native program what long tasks need. Even an empty one lifts the limits on memory and inputs that
// WebAssembly has. Only clients that offer protocol.Exchange.Widest get such tasks.
type Workspace struct {
	Results    []string `msgpack:"r,omitempty" json:"results,omitempty" since:"4"`    // patterns for the outputs that count; see Counts
	Cores      uint16   `msgpack:"c,omitempty" json:"cores,omitempty" since:"4"`      // 0 means one
	Scratch    uint64   `msgpack:"s,omitempty" json:"scratch,omitempty" since:"4"`    // bytes of room under /out, in addition to Limits.Output
	Checkpoint bool     `msgpack:"k,omitempty" json:"checkpoint,omitempty" since:"4"` // the files under /out survive an interruption
	Progress   string   `msgpack:"p,omitempty" json:"progress,omitempty" since:"4"`   // a file there that ends with a number from 0 to 1
}

// Space returns a copy of the Setup's Workspace. Either may be nil.
func (s *Setup) Space() Workspace {
	if s == nil || s.Workspace == nil {
		return Workspace{}
	}
	return *s.Workspace
}

// HasWorkspace reports whether the Setup, which may be nil, has a Workspace.
func (s *Setup) HasWorkspace() bool { return s != nil && s.Workspace != nil }

// WithWorkspace returns a copy of the Setup with another Workspace. Either may be nil.
func (s *Setup) WithWorkspace(w *Workspace) *Setup {
	next := s.OrZero()
	if next.Workspace = w; next.isEmpty() {
		return nil
	}
	return &next
}

// WithMemory returns the Setup for a native task with a memory limit: s itself, which may be nil, unless that limit
// needs a Workspace that s lacks.
func (s *Setup) WithMemory(limit uint64) *Setup {
	if limit <= s.MemoryLimit() || s.HasWorkspace() {
		return s
	}
	return s.WithWorkspace(&Workspace{})
}

// Cores returns how many cores a task with the Setup uses. The Setup may be nil.
func (s *Setup) Cores() int { return max(1, int(s.Space().Cores)) }

// MemoryLimit returns the highest Limits.Memory for a task with the Setup, which may be nil.
func (s *Setup) MemoryLimit() uint64 {
	if s.HasWorkspace() {
		return MaxNativeMemory
	}
	return MaxMemory
}

// Counts reports whether an output is part of the result. name is as in an OutputList.
func (w Workspace) Counts(name string) bool {
	return len(w.Results) == 0 || slices.ContainsFunc(w.Results, func(pattern string) bool { return matchResult(pattern, name) })
}

// Unmatched returns the patterns of Results that name none of some outputs.
func (w Workspace) Unmatched(outputs OutputList) []string {
	return slices.DeleteFunc(slices.Clone(w.Results), func(pattern string) bool {
		return slices.ContainsFunc(outputs, func(f OutputFile) bool { return matchResult(pattern, f.Name) })
	})
}

// matchResult reports whether a pattern of Workspace.Results names an output, or a directory that contains it. Streams
// match only their own names.
func matchResult(pattern, name string) bool {
	file, isFile := strings.CutPrefix(name, OutputDir)
	if !isFile {
		return pattern == name
	}
	for ; file != "." && file != "/"; file = path.Dir(file) {
		if matches, _ := path.Match(pattern, file); matches { // check has refused malformed patterns
			return true
		}
	}
	return false
}

func (w *Workspace) check() error {
	switch {
	case w == nil:
		return nil
	case w.Cores > MaxCores:
		return fmt.Errorf("limits.cores: got %d; expected 1 to %d", w.Cores, MaxCores)
	case w.Scratch > MaxNativeMemory:
		return fmt.Errorf("limits.scratch: got %s", quantity.Excess(w.Scratch, MaxNativeMemory))
	case w.Progress != "" && !isRelative(w.Progress):
		return fmt.Errorf("progress: %q is not valid; expected a path in the working directory, such as progress.txt", clip(w.Progress))
	}
	return checkPatterns("results", w.Results)
}

func checkPatterns(field string, patterns []string) error {
	if len(patterns) > MaxResults {
		return fmt.Errorf("%s: got %d patterns, but the limit is %d; use * or name a directory", field, len(patterns), MaxResults)
	}
	for i, pattern := range patterns {
		_, err := path.Match(pattern, "")
		if err != nil || !isRelative(pattern) || strings.Contains(pattern, "**") {
			return fmt.Errorf("%s[%d]: %q is not valid; expected stdout, stderr, or a path in the working directory such as out.csv, plots or \"run-*/*.gro\"", field, i, clip(pattern))
		}
	}
	return nil
}

// isRelative reports whether name is a clean path below some directory.
func isRelative(name string) bool {
	top, _, _ := strings.Cut(name, "/")
	return len(name) <= MaxPathBytes && printable(name) && path.Clean(name) == name && top != "" && top != "." && top != ".."
}

// append appends the canonical encoding of a Workspace that is not nil.
func (w *Workspace) append(b []byte) []byte {
	b = binary.AppendUvarint(appendStrings(b, w.Results), uint64(w.Cores))
	b = append(binary.AppendUvarint(b, w.Scratch), 0)
	if w.Checkpoint {
		b[len(b)-1] = 1
	}
	return appendBytes(b, w.Progress)
}

// SetupOf returns the Setup of a level's tasks, with placeholders in its variables. It may be nil.
func (s *JobSpec) SetupOf(level uint8) *Setup {
	if level > 0 {
		return nil
	}
	return s.Setup
}

// MemoryOf returns the bytes of memory that a machine must offer to a task of a level. Scratch files are kept in memory.
func (s *JobSpec) MemoryOf(level uint8) uint64 {
	return s.LimitsOf(level).TotalMemory() + s.SetupOf(level).Space().Scratch
}

// Memory returns the bytes of memory that a machine must offer to the task.
func (t *Task) Memory() uint64 {
	return t.Limits.TotalMemory() + min(t.Setup.Space().Scratch, MaxNativeMemory)
}

func (s *JobSpec) validateWorkspace() error {
	switch w := s.Setup.Space(); {
	case !s.Setup.HasWorkspace():
	case !PlatformOf(s.Meter).Native() && s.Limits.Memory > MaxMemory:
		return s.Limits.validate("limits", s.Meter, MaxMemory)
	case !PlatformOf(s.Meter).Native():
		return refuse("program: results, checkpoint, progress, limits.cores and limits.scratch need a native program, an image or an environment, " +
			"but this job runs in WebAssembly; remove them, or for a script, add requirements: {native: true}")
	case s.Packed() && (len(w.Results) > 0 || w.Checkpoint):
		return refuse("chunksize: cannot be combined with results or checkpoint, which need one call per task")
	}
	return nil
}

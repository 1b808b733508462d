package task

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"path"
	"slices"
	"strings"
	"unicode/utf8"
)

// Limits of a Setup. Its variables have the same limits as arguments, counted separately.
const (
	MaxDirs         = 256    // including parent directories
	MaxArchiveFiles = 20_000 // files in its archive
)

// SetupSupport is what a client reports as its newest meter if it can run tasks that have a Setup. No program is
// published with this number, so the next real meter must be higher.
const SetupSupport uint16 = 5

// Setup extends a program's contract with things that the sandbox prepares before the program starts. A nil Setup
// prepares nothing. A Setup is shared between tasks, and must not be modified.
type Setup struct {
	Env     []string `msgpack:"e,omitempty" json:"env,omitempty"`     // NAME=value; in a JobSpec, values have {placeholders}
	Dirs    []string `msgpack:"d,omitempty" json:"mkdir,omitempty"`   // empty directories under /out, each after its parent
	Archive string   `msgpack:"a,omitempty" json:"archive,omitempty"` // the path of an input that is replaced by the files in it

	Workspace *Workspace `msgpack:"w,omitempty" json:"workspace,omitempty" since:"4"`
}

func (s *Setup) isEmpty() bool {
	return len(s.Env)+len(s.Dirs)+len(s.Archive) == 0 && s.Workspace == nil
}

// OrZero returns a copy of the Setup, which may be nil.
func (s *Setup) OrZero() Setup {
	if s == nil {
		return Setup{}
	}
	return *s
}

// NewSetup returns a Setup, or nil if there is nothing to prepare. It sorts the directories and adds their parents.
func NewSetup(env, dirs []string, archive string) *Setup {
	if len(env)+len(dirs)+len(archive) == 0 {
		return nil
	}
	var all []string
	for _, dir := range dirs {
		for dir = path.Clean(dir); path.Dir(dir) != "." && CheckPath(dir) == nil; dir = path.Dir(dir) {
			all = append(all, dir)
		}
		all = append(all, dir)
	}
	slices.Sort(all)
	return &Setup{Env: env, Dirs: slices.Compact(all), Archive: archive}
}

// Sets reports whether the Setup, which may be nil, has a variable.
func (s *Setup) Sets(name string) bool {
	return slices.ContainsFunc(s.OrZero().Env, func(variable string) bool { return strings.HasPrefix(variable, name+"=") })
}

// Check returns an error if any part of the Setup is invalid or too large.
func (s *Setup) Check() error {
	if s == nil {
		return nil
	}
	return cmp.Or(checkEnv(s.Env), checkDirs(s.Dirs), s.Workspace.check())
}

func checkEnv(env []string) error {
	if size := len(strings.Join(env, "")); len(env) > MaxArgs || size > MaxArgBytes {
		return fmt.Errorf("env: got %d variables and %d bytes, but the limit is %d variables and %d bytes; put long values into an input file", len(env), size, MaxArgs, MaxArgBytes)
	}
	seen := map[string]bool{}
	for _, variable := range env {
		name, value, hasValue := strings.Cut(variable, "=")
		switch {
		case !isVariableName(name):
			return fmt.Errorf("env: %q is not a valid name; use letters, digits and _, and do not start with a digit", clip(name))
		case !hasValue:
			return fmt.Errorf("env.%s: the value is missing; write %[1]s=VALUE, because your own environment is never sent", clip(name))
		case name == "PWD" || name == "SHEAF_SEED":
			return fmt.Errorf("env.%s: this variable is reserved for the sandbox; choose another name", name)
		case seen[name]:
			return fmt.Errorf("env.%s: the variable is set twice", clip(name))
		case !utf8.ValidString(value) || strings.ContainsRune(value, 0):
			return fmt.Errorf("env.%s: expected UTF-8 text with no NUL bytes", clip(name))
		}
		seen[name] = true
	}
	return nil
}

func isVariableName(name string) bool {
	return name != "" && name[0] > '9' && strings.Trim(name, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_") == ""
}

func checkDirs(dirs []string) error {
	if len(dirs) > MaxDirs {
		return fmt.Errorf("mkdir: got %d directories, but the limit is %d; make the program create the others", len(dirs), MaxDirs)
	}
	seen := map[string]string{".": "."}
	for _, dir := range dirs {
		if err := CheckPath(dir); err != nil {
			return fmt.Errorf("mkdir: %w", err)
		}
		switch parent, other := path.Dir(dir), seen[strings.ToLower(dir)]; {
		case other != "":
			return fmt.Errorf("mkdir: some file systems treat %q and %q as the same name; rename one of them", other, dir)
		case seen[strings.ToLower(parent)] != parent:
			return fmt.Errorf("mkdir: %q must be listed after its parent", dir)
		}
		seen[strings.ToLower(dir)] = dir
	}
	return nil
}

// Append appends the canonical encoding of a Setup that is not nil.
func (s *Setup) Append(b []byte) []byte {
	b = appendBytes(appendStrings(appendStrings(b, s.Env), s.Dirs), s.Archive)
	if s.Workspace != nil { // last, so that other tasks keep their checksums
		b = s.Workspace.append(b)
	}
	return b
}

func appendStrings(b []byte, list []string) []byte {
	b = binary.AppendUvarint(b, uint64(len(list)))
	for _, s := range list {
		b = appendBytes(b, s)
	}
	return b
}

// withEnv returns the Setup with its variables' placeholders filled in, as in env.
func (s *Setup) withEnv(env []string) *Setup {
	if s == nil || len(env) == 0 {
		return s
	}
	return &Setup{Env: env, Dirs: s.Dirs, Archive: s.Archive, Workspace: s.Workspace}
}

// validateSetup skips verification jobs, whose tasks bring their own variables and inputs.
func (s *JobSpec) validateSetup() error {
	if s.Setup == nil || s.Split.Kind == SplitExams {
		return nil
	}
	if err := s.Setup.Check(); err != nil {
		return refuse("%v", err)
	}
	switch archive := s.Setup.Archive; {
	case s.Setup.isEmpty():
		return refuse("setup: it is empty, so it must be omitted")
	case archive != "" && (archive == s.Stdin || !slices.ContainsFunc(s.Inputs, func(in Input) bool { return in.Path == archive }) &&
		!slices.ContainsFunc(s.Split.InputColumns(), func(c Column) bool { return s.Part > 0 && c.Input == archive })):
		return refuse("inputs: the archive %q must be an input other than stdin", clip(archive))
	}
	return validateArgs("env", s.Setup.Env, s.Split.placeholders())
}

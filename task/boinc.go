package task

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// BOINCApp lets BOINC clients compute a job's tasks with the project's own programs, outside the sandbox (the exception
// to V1). Sheaf's clients and referees still run the job's program. Results from all machines check each other.
type BOINCApp struct {
	Name string `msgpack:"n" json:"app"`            // of an application that the operator has signed for the project
	Work uint64 `msgpack:"w" json:"work"`           // what every result counts as, so that all machines earn the same
	Skip uint8  `msgpack:"s" json:"skip,omitempty"` // how many of a task's first arguments BOINC clients do not get
}

// BOINCOf returns the application for a level's tasks, or nil.
func (s *JobSpec) BOINCOf(level uint8) *BOINCApp {
	if level > 0 {
		return nil
	}
	return s.BOINC
}

// AnyClass reports whether machines of different classes may check each other's results of a level's native program.
func (s *JobSpec) AnyClass(level uint8) bool { return s.Compare != nil || s.BOINCOf(level) != nil }

// ResultFiles returns the file that each of Results names, in a job with a BOINCApp. Such a job has no patterns, except
// for [s], which tells a file called stdout from the stream.
func (w Workspace) ResultFiles() (names []string) {
	for _, pattern := range w.Results {
		names = append(names, strings.ReplaceAll(pattern, "[s]", "s"))
	}
	return names
}

func (s *JobSpec) validateBOINC() error {
	if s.BOINC == nil {
		return nil
	}
	w, setup := s.Setup.Space(), s.Setup.OrZero()
	var files OutputList
	for i, name := range w.ResultFiles() {
		if !slotName(name) || w.Results[i] == OutputStdout || w.Results[i] == OutputStderr {
			return refuse("results[%d]: BOINC clients cannot return %q; name a single file, without wildcards. %s", i, clip(w.Results[i]), slotNames)
		}
		files = append(files, OutputFile{Name: OutputDir + name})
	}
	files.Sort()
	switch err := files.Check(); {
	case len(files) == 0:
		return refuse("boinc: BOINC clients return only the files under results; list them there")
	case err != nil:
		return refuse("results: %v", err)
	case s.BOINC.Name == "" || len(s.BOINC.Name) > MaxNameBytes || !printable(s.BOINC.Name):
		return refuse("boinc.app: expected the name of one of the project's applications")
	case s.BOINC.Work == 0 || s.BOINC.Work > MaxWork:
		return refuse("boinc.work: got %d; expected the operations of a typical task, such as 3600G", s.BOINC.Work)
	case s.Meter == MeterPinnedAMD64 || s.Packed() || int(s.BOINC.Skip) > len(s.Args):
		return refuse("boinc: the job must run the application's own Linux program; write it with sheaf import boinc")
	case s.Stdin != "" || len(setup.Env) > 0 || setup.Archive != "":
		return refuse("boinc: BOINC clients do not support stdin, env or more than %d inputs", MaxInputs)
	}
	for _, path := range slices.Concat(s.InputPaths(), setup.Dirs) {
		if !slotName(path) {
			return refuse("inputs or mkdir: BOINC clients cannot take %q; rename it. %s", clip(path), slotNames)
		}
	}
	err := checkBOINCArgs(s.Args[s.BOINC.Skip:])
	for _, axis := range s.Split.Grid {
		for _, value := range axis.Values {
			err = cmp.Or(err, checkBOINCArgs([]string{value}))
		}
	}
	if err != nil {
		return refuse("args: %v", err)
	}
	return nil
}

const slotNames = "A name may have ASCII letters, digits, spaces and _.+=@-, and must not be one of the client's own files"

// slotName reports whether a job may use a path in a BOINC client's working directory. The client keeps its own files
// there, and one of them holds the account key. Windows ignores case, and a final dot or space.
func slotName(path string) bool {
	const allowed = "abcdefghijklmnopqrstuvwxyz0123456789_.+=@- /"
	name := strings.TrimRight(strings.Map(lowerASCII, path), ". ")
	return len(name) == len(path) && strings.Trim(name, allowed) == "" && !strings.Contains(name, "..") &&
		name != "init_data.xml" && name != "stderr.txt" && !strings.HasPrefix(name, "boinc_")
}

func lowerASCII(r rune) rune {
	if 'A' <= r && r <= 'Z' {
		return r + 'a' - 'A'
	}
	return r
}

// checkBOINCArgs refuses arguments that would not reach a program unchanged on every system. The client also writes them
// into its state file without escaping them, where markup could add unsigned programs.
func checkBOINCArgs(args []string) error {
	const mostArgs, mostBytes = 90, 4000 // the client has fixed buffers
	for _, arg := range args {
		if arg == "" || strings.ContainsAny(arg, `<&"\`) || !printable(arg) {
			return fmt.Errorf(`BOINC clients cannot take the argument %q; it must be printable, not empty, and without <, &, " and \`, clip(arg))
		}
	}
	if len(args) > mostArgs || len(strings.Join(args, " ")) > mostBytes {
		return fmt.Errorf("BOINC clients take at most %d arguments, with %d bytes in all; move the rest to an input file", mostArgs, mostBytes)
	}
	return nil
}

// CheckPage is Table.CheckPage, and also refuses rows whose tasks BOINC clients could not be given.
func (s *JobSpec) CheckPage(n uint64, page []byte) error {
	if err := s.Split.Table.CheckPage(n, page); err != nil || s.BOINC == nil {
		return err
	}
	for line := range bytes.Lines(page) {
		row, _ := s.Split.Table.decodeRow(line)
		value := func(name string) argValue { return s.Split.value(name, 0, row) }
		if err := checkBOINCArgs(expandArgs(s.Args[s.BOINC.Skip:], value)); err != nil {
			return err
		}
	}
	return nil
}

// InputPaths returns the paths of the files that the tasks of level 0 read.
func (s *JobSpec) InputPaths() []string {
	paths := s.Split.paths()
	for _, in := range slices.Concat(s.Inputs, s.Results) {
		paths = append(paths, in.Path)
	}
	return paths
}

package cpython

import (
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
)

// The versions in the runtime that Sheaf ships.
const (
	PythonVersion = "3.11.2"
	NumpyVersion  = "2.2.6"
)

// Portable lists the modules that work in the runtime. It omits those that can be imported but barely used, such as
// subprocess.
var Portable = strings.Fields(`__future__ abc argparse array ast atexit base64 binascii bisect builtins bz2 calendar
	cmath cmd codecs collections colorsys concurrent configparser contextlib contextvars copy copyreg csv dataclasses
	datetime decimal difflib dis doctest email encodings enum errno filecmp fileinput fnmatch fractions functools gc
	getopt getpass gettext glob graphlib gzip hashlib heapq hmac html inspect io ipaddress itertools json keyword
	linecache locale logging marshal math mimetypes multiprocessing numbers numpy operator optparse os pathlib pdb pickle
	platform posixpath pprint queue random re reprlib secrets shlex shutil stat statistics string struct sys tarfile
	tempfile textwrap time timeit token tokenize tomllib traceback types typing unicodedata unittest uuid warnings wave
	weakref xml zipfile zlib`)

// Import is a script's use of a top-level module that is not among its own files.
type Import struct {
	Module  string
	Certain bool // every run executes the statement
}

// Imports returns the imports of the script and its modules, with repeats.
func (s *Script) Imports() (found []Import) {
	own := map[string]bool{}
	for name := range s.Files {
		own[TopModule(name)] = true
	}
	add := func(module string, certain bool) {
		if top := TopModule(module); !own[top] && top != "*" {
			found = append(found, Import{top, certain})
		}
	}
	reached := []string{s.Name}
	for i := 0; i < len(reached); i++ {
		for _, module := range imports(unindented(s.Files[reached[i]]), path.Dir(reached[i])) {
			add(module, true)
			for ; module != "."; module = path.Dir(module) {
				for _, name := range []string{module + ".py", module + "/__init__.py"} {
					if s.Files[name] != nil && !slices.Contains(reached, name) {
						reached = append(reached, name)
					}
				}
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(s.Files)) {
		for _, module := range imports(s.Files[name], path.Dir(name)) {
			add(module, false)
		}
	}
	return found
}

// NeedsNumba reports whether every run imports numba, for which the runtime has only a stand-in.
func (s *Script) NeedsNumba() bool {
	return slices.ContainsFunc(s.Imports(), func(i Import) bool { return i.Module == "numba" && (i.Certain || s.plainImports()[i.Module]) })
}

// unindented returns the import statements that are outside any block.
func unindented(source []byte) []byte {
	statements := regexp.MustCompile(`(?m)^(?:import|from)\b[^(\n]*(?:\([^)]*\))?`).FindAllString(code(source), -1)
	return []byte(strings.Join(statements, "\n"))
}

// code returns a source without its comments and strings.
func code(source []byte) string {
	text := strings.ReplaceAll(strings.TrimPrefix(string(source), "\ufeff"), "\r\n", "\n")
	return noCode.ReplaceAllString(text, " ")
}

// Find returns the first match of a regular expression in the code of the script and its modules, or "".
func (s *Script) Find(pattern string) string {
	compiled := regexp.MustCompile(pattern)
	for _, name := range slices.Sorted(maps.Keys(s.Files)) {
		if match := compiled.FindString(code(s.Files[name])); match != "" {
			return match
		}
	}
	return ""
}

// ReliesOnSteps reports whether the script seems to define a steps() generator, and to leave calling it to the runtime.
func (s *Script) ReliesOnSteps() bool {
	text := code(s.Files[s.Name])
	mentions := regexp.MustCompile(`(^|[^.\w])steps\(`).FindAllString(text, 2)
	return len(mentions) == 1 && regexp.MustCompile(`(?ms)^def steps\(.*\byield\b`).MatchString(text)
}

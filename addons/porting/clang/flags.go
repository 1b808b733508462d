package clang

import (
	"path/filepath"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/internal/text/lazyregexp"
)

// emulated are the parts of POSIX that wasi-libc imitates when it is asked to.
var emulated = []string{"signal", "mman", "process-clocks", "getpid"}

// tolerated is what gcc took for decades, and clang refuses.
var tolerated = []string{
	"implicit-function-declaration", "implicit-int", "int-conversion", "incompatible-function-pointer-types", "return-type",
	"register", "dynamic-exception-spec", "c++11-narrowing", "reserved-user-defined-literal",
}

// removed is what C++17 took out of its library, and gcc's still has.
var removed = []string{"AUTO_PTR", "BINDERS", "RANDOM_SHUFFLE", "UNARY_BINARY_FUNCTION", "UNEXPECTED_FUNCTIONS"}

// boincFlag makes all of BOINC's headers visible. That is not the default, because names such as config.h and util.h
// would mislead configure scripts, and conceal that a program's own header is missing.
const boincFlag = "--boinc"

// compileFlags go before the user's, who can override them.
func (t *Toolchain) compileFlags(language Language, s support, boinc bool) []string {
	flags := []string{"--target=" + t.target, "--sysroot=" + t.sysroot, "-isystem", s.path("include"), "-DSHEAF_ONE_THREAD"}
	if language == CPlusPlus {
		flags = append(flags, "--driver-mode=g++")
	}
	if t.shared { // or configure would find the headers of this machine's libraries
		flags = append(flags, "-nostdlibinc")
		for _, folder := range glob(t.root, "include/wasm32-wasi*/c++/v1") {
			flags = append(flags, "-cxx-isystem", folder)
		}
		flags = append(flags, "-idirafter", filepath.Join(t.sysroot, "include", t.target))
	}
	flags = append(flags, "-idirafter", s.path("fallback")) // searched last, so that a program's own headers win
	if boinc {
		flags = append(flags, "-idirafter", s.path("fallback/boinc"))
	}
	for _, part := range emulated {
		flags = append(flags, "-D_WASI_EMULATED_"+strings.ToUpper(strings.ReplaceAll(part, "-", "_")))
	}
	for _, warning := range tolerated {
		flags = append(flags, "-Wno-error="+warning)
	}
	for _, part := range removed {
		flags = append(flags, "-D_LIBCPP_ENABLE_CXX17_REMOVED_"+part)
	}
	// wasi-libc calls tmpfile deprecated, which posix.c has, and clang 22 the name of Debian's target.
	flags = append(flags, "-Wno-deprecated")
	flags = append(flags, t.exceptionFlags()...)
	// Clang would warn of those that a step has no use for, and -Werror would make that an error.
	return slices.Concat([]string{"--start-no-unused-arguments"}, flags, []string{"--end-no-unused-arguments"})
}

// linkFlags go before the user's. The stack has Linux's 8 MiB, and lies first, so that an overflow ends the program.
func (t *Toolchain) linkFlags() []string {
	flags := append(t.exceptionLinkFlags(), "-Wl,--stack-first", "-Wl,-z,stack-size=8388608")
	for _, folder := range glob(t.root, "lib/wasm32-wasi*") {
		flags = append(flags, "-L"+folder)
	}
	return flags
}

// libraries go behind the user's.
func libraries() []string {
	flags := []string{"-lc-printscan-long-double"} // without it, %Lf aborts
	for _, part := range emulated {
		flags = append(flags, "-lwasi-emulated-"+part)
	}
	return flags
}

// foreign matches flags for other processors, threads and ELF files. None of them changes what a correct program
// computes in one thread, and clang or its linker would refuse them, or build what the sandbox refuses.
var foreign = lazyregexp.New(`^(-m(arch|tune|fpmath|cmodel)=.*|-m(32|64|mmx|popcnt|fma|s?sse.*|avx.*)|-ffloat-store|--?save-temps.*|` +
	`-pthread|-fopenmp|-f(pic|PIC|pie|PIE)|-(no-)?pie|-rdynamic|-fstack-(protector.*|clash-protection)|-fcf-protection.*|` +
	`-Wl,(-z,(relro|now|noexecstack)|--(no-)?as-needed|--(start|end)-group|-E|--?export-dynamic|-rpath[,=].*))$`)

// withoutForeign returns the arguments that mean something for WebAssembly.
func withoutForeign(args []string) []string {
	return slices.DeleteFunc(slices.Clone(args), foreign.MatchString)
}

// stopsEarly reports whether a flag keeps clang from making a program.
func stopsEarly(flag string) bool {
	return slices.Contains([]string{"-c", "-S", "-E", "-M", "-MM", "-r", "-fsyntax-only"}, flag)
}

// links reports whether a command line makes a program. One without files only asks something, such as the version.
func links(args []string) bool {
	isFile := func(arg string) bool { return arg == "-" || !strings.HasPrefix(arg, "-") }
	return !slices.ContainsFunc(args, stopsEarly) && slices.ContainsFunc(args, isFile)
}

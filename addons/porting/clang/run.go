package clang

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"time"
)

// ErrFailed says that the compiler ended with an error, and has told why itself.
var ErrFailed = errors.New("the compiler failed")

var errShared = errors.New("the sandbox has no shared libraries; build static ones " +
	"(configure: --disable-shared; CMake: -DBUILD_SHARED_LIBS=OFF)")

// Command is one call of cc or c++.
type Command struct {
	Language Language
	Args     []string // as for gcc
	Cache    string   // the folder that keeps Sheaf's headers and objects

	Stdin          io.Reader
	Stdout, Stderr io.Writer
}

// Run compiles or links. Where the compiler fails, the error is ErrFailed itself, or wraps it and adds advice.
func (t *Toolchain) Run(ctx context.Context, c Command) error {
	if slices.Contains(c.Args, "-shared") {
		return errShared
	}
	support, err := t.support(ctx, c.Cache)
	if err != nil {
		return err
	}
	args := slices.DeleteFunc(withoutForeign(c.Args), func(arg string) bool { return arg == boincFlag })
	if links(args) {
		scratch, err := os.MkdirTemp("", "sheaf-cc-")
		if err != nil {
			return err
		}
		defer os.RemoveAll(scratch)
		if args, err = t.indexArchives(ctx, args, scratch); err != nil {
			return err
		}
		args = slices.Concat(t.linkFlags(), support.withoutWasmOpt(), support.addTo(args, c.Language), libraries())
	}
	flags := t.compileFlags(c.Language, support, slices.Contains(c.Args, boincFlag))
	said, err := t.clang(ctx, c, slices.Concat(flags, args))
	if err != nil && failedOnJumps(said) && !slices.Contains(args, "-") {
		fmt.Fprintln(c.Stderr, "sheaf: warning: clang cannot translate this use of setjmp or longjmp. Compiling again, so that a jump ends the program.")
		said, err = t.clang(ctx, c, slices.Concat(withoutJumps(flags), args))
	}
	var exit *exec.ExitError
	switch {
	case err != nil && ctx.Err() != nil:
		return ctx.Err()
	case errors.As(err, &exit) && exit.Exited():
		return explain(said)
	case err != nil:
		return fmt.Errorf("%s: %w", t.Clang, err)
	}
	refusal := ""
	if links(args) {
		refusal, err = lower(outputOf(withResponseFiles(args)))
		if err != nil {
			return err
		}
	}
	_, err = io.WriteString(c.Stderr, warnings(said)+refusal)
	return err
}

func (t *Toolchain) clang(ctx context.Context, c Command, args []string) (said beginning, err error) {
	clang := exec.CommandContext(ctx, t.Clang, args...)
	clang.Stdin, clang.Stdout, clang.Stderr = c.Stdin, c.Stdout, io.MultiWriter(c.Stderr, &said)
	clang.Cancel = func() error { return clang.Process.Signal(os.Interrupt) } // so that it removes what is half written
	clang.WaitDelay = time.Second
	err = clang.Run()
	return said, err
}

// quietly runs a tool in a folder, and shows what it said only if it fails.
func quietly(ctx context.Context, folder, tool string, args ...string) error {
	cmd := exec.CommandContext(ctx, tool, args...)
	cmd.Dir = folder
	if said, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", cmp.Or(ctx.Err(), err), bytes.TrimSpace(said))
	}
	return nil
}

// beginning keeps the first MiB of what is written to it.
type beginning []byte

func (b *beginning) Write(p []byte) (int, error) {
	*b = append(*b, p[:min(len(p), 1<<20-len(*b))]...)
	return len(p), nil
}

// hazards are the compiler's warnings that are harmless in a native build, but not in the sandbox.
var hazards = []struct{ sign, advice string }{
	{`function signature mismatch`, "the program will stop with exit code 128 if it calls a function with a mismatched signature. " +
		"Make the declaration of each function listed above match its definition. main must return int and take zero or two arguments."},
	{`format specifies type '(unsigned )?long( \*)?' but .*long long|-Wshift-count-overflow`, "this code seems to expect a 64-bit long, " +
		"but long has 32 bits in the sandbox, so the program may print wrong numbers. Fix the -Wformat and -Wshift-count-overflow warnings above."},
}

func warnings(said []byte) (text string) {
	for _, h := range hazards {
		if regexp.MustCompile(h.sign).Match(said) {
			text += "sheaf: warning: " + h.advice + "\n"
		}
	}
	return text
}

const otherwise = " Build the program without that part, or run it in a container (docs/use/porting.md)."

// obstacles are failures that come from the sandbox, of which the compiler's own words say nothing.
var obstacles = []struct{ sign, advice string }{
	{`'omp\.h' file not found|(undefined symbol: |undeclared identifier ')(pthread_|omp_|sem_|std::.*(thread|mutex|future|promise|atomic))`, "The sandbox has no threads." + otherwise},
	{`(?s)(filesys|boinc_api)\.h:.*'grp\.h' file not found`, "BOINC's own headers do not work in the sandbox. Remove their directories from the -I flags, and add --boinc."},
	{`'(str_util|filesys|mfile|diagnostics|graphics2)\.h' file not found`, "If this is a BOINC application, add the flag --boinc."},
	{`(undefined symbol: |undeclared identifier ')boinc_`, "Sheaf has only BOINC's common calls (docs/reference/programs.md)." + otherwise},
	{`'(sys/wait|spawn)\.h' file not found|(undefined symbol: |undeclared identifier ')(v?fork|exec[lv]p?e?|wait(pid)?|pipe|kill)\b`, "The sandbox cannot start other programs." + otherwise},
	{`'netdb\.h' file not found|(undefined symbol: |undeclared identifier ')(socket|connect|bind)\b`, "The sandbox has no network." + otherwise},
	{`undefined symbol: std::.*filesystem::`, "This C++ library has no std::filesystem. Use <fstream>, <dirent.h> and <sys/stat.h>."},
	{`unable to find library|unknown file type|neither Wasm object file`, "Native libraries and object files do not work in the sandbox. Run make clean, and rebuild each library with sheaf cc."},
	{`common symbols are not yet implemented|duplicate symbol`, "WebAssembly has no -fcommon. If several files define one variable, write extern before all definitions but one."},
}

func explain(said []byte) error {
	for _, o := range obstacles {
		if regexp.MustCompile(o.sign).Match(said) {
			return fmt.Errorf("%w. %s", ErrFailed, o.advice)
		}
	}
	return ErrFailed
}

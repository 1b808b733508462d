package main

import (
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/alecthomas/kong"

	"github.com/sheafgrid/sheaf/internal/quantity"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/task"
)

// workFlag is counted instructions, written as in a job file: 1000000, 20M, 1G.
type workFlag uint64

// UnmarshalText reads the flag's value.
func (w *workFlag) UnmarshalText(b []byte) error {
	n, err := publisher.ParseWork(string(b))
	*w = workFlag(n)
	return err
}

// readBytes reads a flag of the type "bytes" into an integer: a size with a unit, or a plain number of bytes.
func readBytes(ctx *kong.DecodeContext, target reflect.Value) error {
	var text string
	if err := ctx.Scan.PopValueInto("size", &text); err != nil {
		return err
	}
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		var size uint64
		if size, err = publisher.ParseBytes(text); err != nil {
			return err
		}
		if n = int64(size); n < 0 {
			return fmt.Errorf("%s is out of range", text)
		}
	}
	target.SetInt(n)
	return nil
}

// readTime reads a flag that is a time as job files spell it, or Go: 90min, 2d, 1h30m0.5s.
func readTime(ctx *kong.DecodeContext, target reflect.Value) error {
	var text string
	if err := ctx.Scan.PopValueInto("time", &text); err != nil {
		return err
	}
	d, err := time.ParseDuration(text)
	if err != nil {
		if d, err = quantity.Duration(text); err != nil {
			return fmt.Errorf("want a time, such as 10m, 1h30m or 2d: %w", err)
		}
	}
	target.SetInt(int64(d))
	return nil
}

// joinNegative makes "--limit=-1" of "--limit -1", whose number would be taken for another flag. What is behind "--"
// belongs to somebody else.
func joinNegative(args []string) (out []string) {
	for i, arg := range args {
		if arg == "--" {
			return append(out, args[i:]...)
		}
		n := len(out) - 1
		if n >= 0 && strings.HasPrefix(out[n], "--") && !strings.Contains(out[n], "=") && len(arg) > 1 && arg[0] == '-' && arg[1] >= '0' && arg[1] <= '9' {
			out[n] += "=" + arg
			continue
		}
		out = append(out, arg)
	}
	return out
}

// shieldKeys puts a space before each public key that begins with "-", as one in 64 does, and would be taken for a
// flag. It leaves alone the commands that pass arguments on to programs.
func shieldKeys(args []string) []string {
	first := slices.IndexFunc(args, func(arg string) bool { return !strings.HasPrefix(arg, "-") })
	if first < 0 || !slices.Contains([]string{"operator", "vouch", "coordinator"}, args[first]) {
		return args
	}
	out := slices.Clone(args)
	for i, arg := range out {
		if _, err := task.ParseKey(arg); err == nil && arg[0] == '-' {
			out[i] = " " + arg
		}
	}
	return out
}

// readKey reads a public key, also one that shieldKeys has changed.
func readKey(ctx *kong.DecodeContext, target reflect.Value) error {
	var text string
	if err := ctx.Scan.PopValueInto("key", &text); err != nil {
		return err
	}
	key, err := task.ParseKey(strings.TrimSpace(text))
	target.Set(reflect.ValueOf(key))
	return err
}

// sizeFlag is bytes, written as in a job file, such as 64MiB; a plain number is MiB.
type sizeFlag uint64

// UnmarshalText reads the flag's value.
func (f *sizeFlag) UnmarshalText(b []byte) (err error) {
	var n uint64
	if mib, plain := strconv.ParseUint(string(b), 10, 64); plain == nil {
		if n = mib << 20; n>>20 != mib {
			return fmt.Errorf("%s MiB is out of range", b)
		}
	} else if n, err = publisher.ParseBytes(string(b)); err != nil {
		return err
	}
	*f = sizeFlag(n)
	return nil
}

// String is the size as the flag takes it, in the unit that makes it shortest.
func (f sizeFlag) String() string {
	n := uint64(f)
	if n%(1<<20) == 0 {
		return strconv.FormatUint(n>>20, 10)
	}
	text := strconv.FormatUint(n, 10) + "B"
	for _, unit := range []struct {
		name string
		size uint64
	}{{"kB", 1e3}, {"MB", 1e6}, {"GB", 1e9}, {"KiB", 1 << 10}} {
		if t := strconv.FormatUint(n/unit.size, 10) + unit.name; n%unit.size == 0 && len(t) < len(text) {
			text = t
		}
	}
	return text
}

// checkMemory rounds memory up to whole pages, and refuses what no task may have.
func (f *sizeFlag) checkMemory() error {
	if *f == 0 || uint64(*f) > task.MaxMemory {
		return terminal.Usagef("--memory %s: want 1 to %d MiB, or a size with its unit", f, task.MaxMemory>>20)
	}
	*f = (*f + task.WasmPage - 1) / task.WasmPage * task.WasmPage
	return nil
}

package main

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/alecthomas/kong"

	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/task"
)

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
			return fmt.Errorf("expected a duration, such as 10m, 1h30m or 2d: %w", err)
		}
	}
	target.SetInt(int64(d))
	return nil
}

// readNumber replaces the parser's own readers, whose errors speak of Go's types.
func readNumber(ctx *kong.DecodeContext, target reflect.Value) error {
	var text string
	err := ctx.Scan.PopValueInto("number", &text)
	if err != nil {
		return err
	}
	expected := "a whole number"
	switch bits := target.Type().Bits(); {
	case target.CanInt():
		var n int64
		n, err = strconv.ParseInt(text, 0, bits)
		target.SetInt(n)
	case target.CanUint():
		var n uint64
		n, err = strconv.ParseUint(text, 0, bits)
		target.SetUint(n)
		expected += " that is not negative"
	default:
		var n float64
		n, err = strconv.ParseFloat(text, bits)
		target.SetFloat(n)
		expected = "a number, such as 0.5 or 1e-3"
	}
	if errors.Is(err, strconv.ErrRange) {
		return fmt.Errorf("%s is out of range", text)
	} else if err != nil {
		return fmt.Errorf("expected %s, but got %q", expected, text)
	}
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
// flag. It leaves alone the arguments that are passed on to programs.
func shieldKeys(args []string) []string {
	first := slices.IndexFunc(args, func(arg string) bool { return !strings.HasPrefix(arg, "-") })
	if first < 0 || !slices.Contains([]string{"operator", "vouch", "coordinator", "job"}, args[first]) {
		return args
	}
	out := slices.Clone(args)
	for i, arg := range out {
		if arg == "--" && args[first] == "job" {
			break
		}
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

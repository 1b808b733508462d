package main

import (
	"reflect"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/sheafgrid/sheaf/task"
)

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

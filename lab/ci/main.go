//go:build linux

// Command ci is the program behind .ci/run. It runs the checks that the files in .ci/parts declare, reuses those that have
// passed with the same inputs, and gives one verdict for the checkout. See docs/build/ci.md.
//
// Each check runs in a process group of its own, which is killed when the check ends or the run is interrupted. A check
// is recorded only after it has passed, so an interrupted run resumes where it stopped.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"syscall"
)

const usage = `usage: .ci/run [FLAG...] [all | PART | PART:short | PART:long | PART:CHECK]...

Without a name, it runs the short checks of every part.
`

// options are what a run is asked to do.
type options struct {
	names []string
	cache string // the directory for records and logs
	lanes int    // how many checks run at a time; 0 lets the machine's load decide
	fresh bool
	list  bool
	stale bool
}

var (
	errUsage  = errors.New("to see the checks, run: .ci/run --list all")
	errFailed = errors.New("the verdict is not a pass")
)

func main() {
	o := options{cache: os.Getenv("CI_CACHE")}
	flag.BoolVar(&o.fresh, "fresh", false, "reuse no result")
	flag.BoolVar(&o.list, "list", false, "only say which checks would run")
	flag.BoolVar(&o.stale, "stale", false, "only name the checks whose committed records are stale, and fail if there are any")
	flag.IntVar(&o.lanes, "jobs", 0, "how many checks run at a time (default: one for every two cores, at least two, and another while cores are idle)")
	flag.Usage = func() {
		fmt.Fprint(os.Stderr, usage)
		flag.PrintDefaults()
	}
	flag.Parse()
	for flag.NArg() > 0 { // flags may follow names
		o.names = append(o.names, flag.Arg(0))
		_ = flag.CommandLine.Parse(flag.Args()[1:]) // it exits after an error
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGPIPE)
	defer stop()
	err := run(ctx, o, os.Stdout)
	if err != nil && err != errFailed {
		fmt.Fprintln(os.Stderr, ".ci/run:", err)
	}
	switch {
	case ctx.Err() != nil:
		os.Exit(130)
	case errors.Is(err, errUsage):
		os.Exit(2)
	case err != nil:
		os.Exit(1)
	}
}

// run works in the current directory, which must be the root of a checkout.
func run(ctx context.Context, o options, out io.Writer) error {
	checks, err := loadChecks(o.names)
	if err != nil {
		return err
	}
	tree, err := readTree()
	if err != nil {
		return err
	}
	r := &runner{options: o, tree: tree, out: out}
	if o.stale {
		found, err := r.reportStale(out)
		if found {
			return errFailed
		}
		return err
	}
	if err := r.plan(checks); err != nil {
		return err
	}
	if o.list {
		printChecks(out, checks)
		return nil
	}
	if err := r.runAll(ctx, checks); err != nil {
		return err
	}
	return r.verdict(checks, slices.Contains(o.names, "all"))
}

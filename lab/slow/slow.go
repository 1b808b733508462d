// Package slow keeps tests that take several seconds out of a plain
// "go test". CI runs them on every commit. It also says how long a test waits
// on a slow machine.
package slow

import (
	"flag"
	"strings"
	"testing"
	"time"
)

// Patience is for deadlines in real time that only keep a test from hanging. It
// allows for the race detector on a busy machine. A passing test never waits it out.
const Patience = 5 * time.Minute

// Wanted reports whether slow tests are to run: tests were selected with -run,
// or one of the package's own flags is set, such as -long or -update.
// go test -run . ./... runs them all.
func Wanted() (wanted bool) {
	flag.Visit(func(f *flag.Flag) {
		wanted = wanted || f.Name == "test.run" || !strings.HasPrefix(f.Name, "test.")
	})
	return wanted
}

// Test marks t as slow, and skips it unless slow tests are wanted. CI finds
// these tests by looking for the call in their first line.
func Test(t *testing.T) {
	t.Helper()
	if !Wanted() {
		t.Skip("slow: select it with -run")
	}
}

// Package slow keeps tests that take several seconds out of a plain
// go test ./..., which must finish in four minutes on two cores. CI runs them
// on every commit.
package slow

import (
	"flag"
	"testing"
)

// Wanted reports whether slow tests are to run: tests were selected with -run,
// or the package's -long flag is set. go test -run . ./... runs them all.
func Wanted() bool {
	long := flag.Lookup("long")
	return flag.Lookup("test.run").Value.String() != "" || long != nil && long.Value.String() == "true"
}

// Test marks t as slow, and skips it unless slow tests are wanted. CI finds
// these tests by looking for the call in their first line.
func Test(t *testing.T) {
	t.Helper()
	if !Wanted() {
		t.Skip("slow: select it with -run")
	}
}

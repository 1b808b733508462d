// Package sources tells Go's test cache about code that a test compiles or analyses through the go command. The cache sees
// only the files that the test's own process opens, and would otherwise reuse the result after that code has changed.
package sources

import (
	"os"
	"os/exec"
	"strings"
	"testing"
)

// Track makes the test's result depend on some packages, and on all that they import from this module.
func Track(tb testing.TB, packages ...string) {
	tb.Helper()
	list := exec.Command("go", append([]string{"list", "-e", "-deps", "-f", "{{if not .Standard}}{{.Dir}}{{end}}"}, packages...)...)
	dirs, err := list.Output()
	if err != nil {
		tb.Fatalf("%s: %v", list, err)
	}
	for dir := range strings.Lines(string(dirs)) {
		if _, err := os.ReadDir(strings.TrimSpace(dir)); err != nil { // the cache notes each entry's size and time
			tb.Fatal(err)
		}
	}
}

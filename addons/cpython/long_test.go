package cpython

import (
	"flag"
	"testing"
)

var long = flag.Bool("long", false, "also pack packages with a real pip")

func needsLong(t *testing.T) {
	if !*long {
		t.Skip("it takes seconds: run it with -args -long")
	}
}

package tests

import (
	"flag"
	"testing"
)

var long = flag.Bool("long", false, "also train each example with other matrix kernels")

func needsLong(t *testing.T) {
	if !*long {
		t.Skip("it takes seconds: run it with -args -long")
	}
}

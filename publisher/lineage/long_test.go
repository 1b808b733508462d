package lineage_test

import (
	"flag"
	"testing"
)

var long = flag.Bool("long", false, "also run the precise simulations")

func needsLong(t *testing.T) {
	if !*long {
		t.Skip("it takes seconds: run it with -args -long")
	}
}

package jobs

import (
	"flag"
	"testing"
)

var long = flag.Bool("long", false, "also hold the estimate against simulated liars")

func needsLong(t *testing.T) {
	if !*long {
		t.Skip("it takes seconds: run it with -args -long")
	}
}

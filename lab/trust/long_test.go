package trust

import (
	"flag"
	"testing"
)

var long = flag.Bool("long", false, "also play thousands of random jobs")

func needsLong(t *testing.T) {
	if !*long {
		t.Skip("it takes seconds: run it with -args -long")
	}
}

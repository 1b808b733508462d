package trust

import (
	"flag"
	"testing"
)

var long = flag.Bool("long", false, "also play 100 random jobs")

func needsLong(t *testing.T) {
	if !*long {
		t.Skip("it takes seconds: run it with -args -long")
	}
}

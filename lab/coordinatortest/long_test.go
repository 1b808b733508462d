package coordinatortest_test

import (
	"flag"
	"testing"
)

var long = flag.Bool("long", false, "also run the stories that take several chunks of tasks")

func needsLong(t *testing.T) {
	if !*long {
		t.Skip("it takes seconds: run it with -args -long")
	}
}

package volunteers

import (
	"flag"
	"testing"
)

var long = flag.Bool("long", false, "also compare a fortnight in clean hours with one in all hours")

func needsLong(t *testing.T) {
	if !*long {
		t.Skip("it takes seconds: run it with -args -long")
	}
}

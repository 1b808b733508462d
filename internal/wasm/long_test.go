package wasm_test

import (
	"flag"
	"testing"
)

var long = flag.Bool("long", false, "also compare the validator with the engine on every instruction")

func needsLong(t *testing.T) {
	if !*long {
		t.Skip("it takes seconds: run it with -args -long")
	}
}

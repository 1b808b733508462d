package cli_test

import (
	"testing"

	"github.com/sheafgrid/sheaf/cmd/sheaf/cli"
)

func TestSizeFlag(t *testing.T) {
	for text, want := range map[string]cli.Size{"0": 0, "64": 64 << 20, "64MiB": 64 << 20, "1GiB": 1 << 30, "10kB": 10_000, "128KiB": 128 << 10} {
		var f cli.Size
		if err := f.UnmarshalText([]byte(text)); err != nil || f != want {
			t.Errorf("%s: got %d, %v, want %d", text, uint64(f), err, uint64(want))
		}
		var again cli.Size
		if err := again.UnmarshalText([]byte(f.String())); err != nil || again != f {
			t.Errorf("%s is written as %s, which reads %d, %v", text, f, uint64(again), err)
		}
	}
	for _, text := range []string{"100kB", "64KiB", "100MB", "10GB", "1001B", "1024"} {
		var f cli.Size
		if err := f.UnmarshalText([]byte(text)); err != nil || f.String() != text {
			t.Errorf("%s is written as %s, %v", text, f, err)
		}
	}
	for _, text := range []string{"", "-3", "64M", "18446744073709551615", "x"} {
		var f cli.Size
		if err := f.UnmarshalText([]byte(text)); err == nil {
			t.Errorf("%q: got %d, want an error", text, uint64(f))
		}
	}
}

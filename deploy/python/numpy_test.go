package python_test

import (
	"os"
	"slices"
	"strings"
	"testing"
)

func TestNumpyIndicesHave64Bits(t *testing.T) { check(t, "indices.py", nil) }

func TestNumpyReturnsNativeIntegers(t *testing.T) {
	native, err := os.ReadFile("testdata/numpy_api.txt")
	if err != nil {
		t.Fatal(err)
	}
	want := strings.Split(string(native), "\n")
	got := strings.Split(check(t, "numpy_api.py", nil)["stdout"], "\n")
	for _, line := range want {
		if !slices.Contains(got, line) {
			t.Errorf("only in native numpy: %s", line)
		}
	}
	for _, line := range got {
		if !slices.Contains(want, line) {
			t.Errorf("only in the sandbox: %s", line)
		}
	}
}

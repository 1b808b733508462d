package kernels_test

import (
	"io/fs"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/lab/kernels"
)

// Every kernel has its module and its source, small enough to be carried in
// every binary.
func TestKernelsAreThere(t *testing.T) {
	size := len(kernels.Guest()) + len(kernels.State())
	for _, k := range kernels.All() {
		size += len(k.Module())
		command := k.Compile(".", "program")
		for _, word := range command {
			if !strings.HasSuffix(word, ".c") {
				continue
			}
			if _, err := fs.Stat(kernels.Sources(), word); err != nil {
				t.Errorf("%s: %v", k.Name, err)
			}
		}
	}
	if size > 512<<10 {
		t.Errorf("the modules have %d bytes together, at most 512 KiB are wanted", size)
	}
}

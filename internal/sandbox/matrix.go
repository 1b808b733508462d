package sandbox

import (
	"cmp"
	"os"

	"github.com/sheafgrid/sheaf/internal/matrix"
)

// KernelsVariable is the variable in the environment that names the kernels for matrix products, to try a slower
// processor's on a faster one.
const KernelsVariable = "SHEAF_KERNELS"

// MatrixKernels is what the runner's programs multiply with on the processor.
func (r Runner) MatrixKernels() (matrix.Kernels, error) { return matrix.Named(r.kernelsName()) }

func (r Runner) kernelsName() string { return cmp.Or(r.Kernels, os.Getenv(KernelsVariable)) }

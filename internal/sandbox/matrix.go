package sandbox

import (
	"cmp"
	"fmt"
	"os"

	"github.com/sheafgrid/sheaf/internal/matrix"
)

// KernelsVariable is the variable in the environment that names the kernels for matrix products, to try a slower
// processor's on a faster one.
const KernelsVariable = "SHEAF_KERNELS"

// MatrixKernels is what the runner's programs multiply with on the processor.
func (r Runner) MatrixKernels() (matrix.Kernels, error) { return matrix.Named(r.kernelsName()) }

func (r Runner) kernelsName() string { return cmp.Or(r.Kernels, os.Getenv(KernelsVariable)) }

// multiplier is what computes a child's products. It must be made before the walls go up.
func (s *session) multiplier() (_ func(matrix.Product), err error) {
	s.kernels, err = matrix.Named(os.Getenv(KernelsVariable))
	if err != nil {
		return nil, fmt.Errorf("%w: %s: %w", ErrEngine, KernelsVariable, err)
	}
	return s.withCard(matrix.NewProcessor(s.kernels).Multiply)
}

//go:build !amd64

package tensor

import "github.com/sheafgrid/sheaf/internal/matrix"

func vectorsFor(matrix.Kernels) *vectors { return &plain }

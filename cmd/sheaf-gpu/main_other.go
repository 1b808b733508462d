//go:build !linux || !(amd64 || arm64)

// Command sheaf-gpu multiplies matrices on a graphics card for sheaf, on Linux alone.
package main

import (
	"fmt"
	"os"

	"github.com/sheafgrid/sheaf/addons/gpu"
)

func main() {
	fmt.Fprintln(os.Stderr, gpu.ErrorPrefix+gpu.ErrSystem.Error())
	os.Exit(1)
}

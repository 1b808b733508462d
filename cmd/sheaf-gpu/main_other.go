//go:build !(linux || windows) || !(amd64 || arm64)

// Command sheaf-gpu runs operations on tensors on a graphics card for sheaf, on Linux and Windows alone.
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

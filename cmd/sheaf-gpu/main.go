//go:build linux && (amd64 || arm64)

// Command sheaf-gpu multiplies matrices on a graphics card for sheaf, which starts it (package gpu).
//
// It is a program of its own because it loads the card's driver: sheaf stays static, and outlives a driver's crash.
package main

import (
	"fmt"
	"os"
	"runtime"

	"golang.org/x/sys/unix"

	"github.com/sheafgrid/sheaf/addons/gpu"
	"github.com/sheafgrid/sheaf/addons/gpu/cuda"
	"github.com/sheafgrid/sheaf/addons/gpu/driver"
	"github.com/sheafgrid/sheaf/addons/gpu/vulkan"
)

// The main thread has the signal that ends this process with its parent, and CUDA's context belongs to one thread.
func init() { runtime.LockOSThread() }

func main() {
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, gpu.ErrorPrefix+err.Error())
		os.Exit(1)
	}
}

func run() error {
	if err := driver.Confine(); err != nil {
		return err
	}
	// Drivers print what they like, so the replies move out of their way.
	replies, err := unix.Dup(unix.Stdout)
	if err == nil {
		err = unix.Dup3(unix.Stderr, unix.Stdout, 0)
	}
	if err != nil {
		return fmt.Errorf("moving standard output: %w", err)
	}
	apis := map[string]driver.API{"vulkan": &vulkan.API{TryFloats: os.Getenv(gpu.TryFloatsVariable) != ""}, "cuda": &cuda.API{}}
	return driver.Run(apis, os.Args[1:], os.Stdin, os.NewFile(uintptr(replies), "replies"))
}

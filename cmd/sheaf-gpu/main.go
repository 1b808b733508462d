//go:build (linux || windows) && (amd64 || arm64)

// Command sheaf-gpu runs operations on tensors on a graphics card for sheaf, which starts it (package gpu).
//
// It is a program of its own because it loads the card's driver: sheaf stays static, and outlives a driver's crash.
package main

import (
	"cmp"
	"fmt"
	"math"
	"os"
	"runtime"
	"slices"

	"github.com/sheafgrid/sheaf/addons/gpu"
	"github.com/sheafgrid/sheaf/addons/gpu/driver"
	"github.com/sheafgrid/sheaf/addons/gpu/vulkan"
	"github.com/sheafgrid/sheaf/internal/sandbox/offload"
)

// The main thread has the signal that ends this process with its parent.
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
	replies, err := driver.TakeOutput()
	if err != nil {
		return fmt.Errorf("moving standard output: %w", err)
	}
	return driver.Run(open, os.Args[1:], os.Stdin, replies)
}

// overhead is the bytes that a card needs for its scratch buffers and its self-test.
const overhead = 256 << 20

func open(o gpu.Options) (driver.Card, error) {
	adapters, err := vulkan.Adapters()
	if err != nil {
		return driver.Card{}, err
	}
	a, err := choose(adapters, o)
	if err != nil {
		return driver.Card{}, err
	}
	info := offload.Info{Name: a.Name, Driver: a.Driver, Memory: room(a, o), Shared: a.Integrated || a.Software}
	card, err := a.Open(info.Memory + overhead)
	if err == nil {
		info.Speed, err = card.Tune()
	}
	if err != nil {
		return driver.Card{}, fmt.Errorf("%s cannot be used: %w", a.Name, err)
	}
	info.Variant = card.Variant()
	return driver.Card{Info: info, Full: vulkan.ErrFull, Begin: func(t offload.Task) driver.Device {
		var files []vulkan.File
		for _, f := range t.Files {
			files = append(files, vulkan.File{Key: f.Key, Content: f.Content})
		}
		return card.Begin(t.Room, files)
	}}, nil
}

// choose prefers a usable card with memory of its own, and among equals the one with the most.
func choose(adapters []vulkan.Adapter, o gpu.Options) (vulkan.Adapter, error) {
	adapters = slices.DeleteFunc(adapters, func(a vulkan.Adapter) bool { return a.Software && !o.Software })
	if len(adapters) == 0 {
		return vulkan.Adapter{}, gpu.ErrNoCard
	}
	for i, a := range adapters {
		if a.Refusal == "" && room(a, o) == 0 {
			adapters[i].Refusal = "it has too little memory"
		}
	}
	rank := func(a vulkan.Adapter) int {
		return slices.Index([]bool{a.Refusal != "", a.Software, a.Integrated, true}, true)
	}
	return slices.MaxFunc(adapters, func(a, b vulkan.Adapter) int {
		return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(a.Memory, b.Memory))
	}), nil
}

// room returns the bytes that tasks' tensors may take. The desktop keeps a tenth of a card's memory, or half of what is
// also the machine's, and at least 512 MiB.
func room(a vulkan.Adapter, o gpu.Options) uint64 {
	desktop, limit := a.Memory/10, uint64(math.MaxUint64)
	if a.Integrated || a.Software {
		desktop = a.Memory / 2
		limit = cmp.Or(o.Shared, limit)
	}
	return min(a.Memory-min(a.Memory, max(desktop, 512<<20)+overhead), limit)
}

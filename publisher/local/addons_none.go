//go:build noaddons

package local

import (
	"context"

	"github.com/sheafgrid/sheaf/internal/sandbox"
)

// Without add-ons, only WebAssembly runs. See addons.go.

func extensions() sandbox.Extensions { return sandbox.Extensions{} }

func addNative(*sandbox.Runner, func(string, ...any)) {}

func tryNative(context.Context, sandbox.Runner, uint16) error { return sandbox.ErrNoRuntime }

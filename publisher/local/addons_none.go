//go:build noaddons

package local

import (
	"context"

	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/cpython"
)

// Without add-ons, only WebAssembly runs. See addons.go.

func extensions() sandbox.Extensions { return sandbox.Extensions{} }

func addNative(*sandbox.Runner, func(string, ...any)) {}

func tryNative(context.Context, sandbox.Runner, uint16) error { return sandbox.ErrNoRuntime }

func tryEnvironments(try publisher.TryTask, _ func(string, ...any)) publisher.TryTask { return try }

func PythonTools(func(string, ...any)) cpython.Tools { return cpython.Tools{} }

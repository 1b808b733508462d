//go:build (linux || windows) && (amd64 || arm64)

// Package library calls the system's shared libraries without cgo.
//
// A program that imports it is linked dynamically, so only sheaf-gpu may. It starts no goroutine, and never unloads a
// library.
package library

import (
	"errors"
	"fmt"
	"reflect"

	"github.com/ebitengine/purego"
)

// ErrMissing is wrapped where a library cannot be loaded.
var ErrMissing = errors.New("library cannot be loaded")

// Bind loads a library, and sets each field of the struct that functions points to. A field stands for the function
// whose name is the prefix and the field's name.
func Bind(name, prefix string, functions any) error {
	handle, err := open(name)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrMissing, err)
	}
	for field, value := range reflect.ValueOf(functions).Elem().Fields() {
		address, err := find(handle, prefix+field.Name)
		if err != nil {
			return fmt.Errorf("%s is too old; install a newer driver: %w", name, err)
		}
		BindAddress(value.Addr().Interface(), address)
	}
	return nil
}

// BindAddress sets the variable that function points to, so that it calls the C function at an address.
func BindAddress(function any, address uintptr) { purego.RegisterFunc(function, address) }

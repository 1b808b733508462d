//go:build amd64 || arm64

package library

import "github.com/ebitengine/purego"

func open(name string) (uintptr, error) { return purego.Dlopen(name, purego.RTLD_NOW) }

func find(library uintptr, name string) (uintptr, error) { return purego.Dlsym(library, name) }

package main

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
)

const goIntroduction = `Sheaf is free software under the Apache License 2.0. Its programs contain the
software listed below; some of it is used on certain systems only. The source
code of each part is available at the address beside its name. That includes the
parts under the Mozilla Public License, which Sheaf uses unmodified.
`

// builds are the programs of a release, with the environment that each is built in.
var builds = map[string][]string{
	"GOOS=linux GOARCH=amd64 CGO_ENABLED=1":   {"-tags=wasmtime", "./cmd/sheaf"},
	"GOOS=linux GOARCH=amd64 CGO_ENABLED=0":   {"./cmd/sheaf", "./cmd/sheaf-gpu"},
	"GOOS=linux GOARCH=arm64 CGO_ENABLED=0":   {"./cmd/sheaf", "./cmd/sheaf-gpu"},
	"GOOS=darwin GOARCH=arm64 CGO_ENABLED=0":  {"./cmd/sheaf"},
	"GOOS=darwin GOARCH=amd64 CGO_ENABLED=0":  {"./cmd/sheaf"},
	"GOOS=windows GOARCH=amd64 CGO_ENABLED=1": {"-tags=wasmtime", "./cmd/sheaf"},
	"GOOS=windows GOARCH=amd64 CGO_ENABLED=0": {"./cmd/sheaf", "./cmd/sheaf-gpu", "./cmd/sheaf-tray"},
	"GOOS=js GOARCH=wasm CGO_ENABLED=0":       {"./addons/site/sheaf-tab"},
}

func writeGoNotices(path string) error {
	root, err := output(nil, "go", "env", "GOROOT")
	if err != nil {
		return err
	}
	modules, err := linkedModules()
	if err != nil {
		return err
	}
	return write(path, goIntroduction, slices.Concat([]component{
		{"Sheaf, https://github.com/sheafgrid/sheaf", []string{"LICENSE"}},
		{"Go's runtime and standard library, https://go.dev", noticesIn(root)},
	}, modules, []component{
		{"wasi-libc, in the embedded WebAssembly programs, https://github.com/WebAssembly/wasi-libc", []string{"/usr/share/doc/wasi-libc/copyright"}},
		{"The digits data set, in the examples", []string{"examples/digits/ATTRIBUTION.md"}},
	}))
}

// linkedModules returns the modules in any of the builds, with the notices from each linked package up to its module's root.
func linkedModules() (modules []component, err error) {
	const format = "{{if and .Module (not .Module.Main)}}{{.Module.Path}}\t{{.Module.Version}}\t{{.Module.Dir}}\t{{.Dir}}{{end}}"
	files := map[string][]string{}
	for env, args := range builds {
		list, err := output(strings.Fields(env), append([]string{"go", "list", "-deps", "-f", format}, args...)...)
		if err != nil {
			return nil, err
		}
		for line := range strings.Lines(list) {
			f := strings.Split(strings.TrimSpace(line), "\t")
			name := fmt.Sprintf("%s %s, https://pkg.go.dev/%[1]s@%[2]s", f[0], f[1])
			for dir := f[3]; strings.HasPrefix(dir, f[2]); dir = filepath.Dir(dir) {
				files[name] = append(files[name], noticesIn(dir)...)
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(files)) {
		slices.Sort(files[name])
		modules = append(modules, component{name, slices.Compact(files[name])})
	}
	return modules, nil
}

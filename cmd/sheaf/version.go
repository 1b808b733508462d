package main

import (
	"runtime"

	"github.com/sheafgrid/sheaf/cmd/sheaf/internal/cli"
	"github.com/sheafgrid/sheaf/internal/wasm"
)

// Releases set these with -ldflags "-X main.version=… -X main.releaseKey=RW… -X main.releaseFrom=https://…".
var version, releaseKey, releaseFrom string

type versionCommand struct{}

func (*versionCommand) Run(a *app) error {
	a.Print(struct {
		Arch    string `json:"arch"`
		Go      string `json:"go"`
		Meter   uint16 `json:"meter"`
		OS      string `json:"os"`
		Version string `json:"version"`
	}{runtime.GOARCH, runtime.Version(), wasm.NewestMeter, runtime.GOOS, cli.Version})
	a.Say("sheaf %s (%s, %s/%s)", cli.Version, runtime.Version(), runtime.GOOS, runtime.GOARCH)
	return nil
}

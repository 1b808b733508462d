package main

import (
	"os"
	"runtime"
	"runtime/debug"

	"github.com/sheafgrid/sheaf/cmd/sheaf/cli"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/task"
)

// Releases set these with -ldflags "-X main.version=… -X main.releaseKey=RW… -X main.releaseFrom=https://…".
var version, releaseKey, releaseFrom string

type versionCommand struct{}

func (*versionCommand) Run(a *app) error {
	source, suffix := "", ""
	if version == "" {
		source = sourceBuild()
		suffix = ", built from later source: " + source
	}
	a.Print(struct {
		Arch    string `json:"arch"`
		Go      string `json:"go"`
		Meter   uint16 `json:"meter"`
		OS      string `json:"os"`
		Source  string `json:"source,omitempty"`
		Version string `json:"version"`
	}{runtime.GOARCH, runtime.Version(), wasm.NewestMeter, runtime.GOOS, source, cli.Version})
	a.Say("sheaf %s (%s, %s/%s)%s", cli.Version, runtime.Version(), runtime.GOOS, runtime.GOARCH, suffix)
	return nil
}

// sourceBuild identifies a build that is no release. Go's version of the module names the commit, but only if Go could
// ask git, so the program's digest follows.
func sourceBuild() string {
	info, _ := debug.ReadBuildInfo()
	path, _ := os.Executable()
	program, err := os.ReadFile(path)
	if err != nil {
		return info.Main.Version
	}
	return info.Main.Version + " sha256:" + task.Sum(program).Short()
}

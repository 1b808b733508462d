// Package pins provides the files and variables that make an environment compute the same bytes on every x86-64 machine
// of level 3 or higher. They are part of the image, so changing them affects only images built afterwards.
//
// docs/trust/pins.md describes what is pinned and what is not.
package pins

import (
	_ "embed"

	"github.com/sheafgrid/sheaf/addons/environments/lock"
	"github.com/sheafgrid/sheaf/task"
)

const (
	libraryPath = "opt/sheaf/libpins.so"
	profilePath = "opt/sheaf/Rprofile"
	cpuInfoPath = "opt/sheaf/cpuinfo" // see preload/machine.c
)

var (
	//go:embed preload/libpins.so
	library string // built by preload/build.sh
	//go:embed startup/Rprofile
	profile string
	//go:embed startup/_sheaf_pins/__init__.py
	pythonHook string
	//go:embed startup/_sheaf_pins/pools.py
	pythonPools string
)

// Files returns the files to add to an image, by their paths relative to its root. site is Python's site-packages.
func Files(l *lock.Lock, site string) map[string][]byte {
	files := map[string][]byte{libraryPath: []byte(library), profilePath: []byte(profile)}
	files[cpuInfoPath] = []byte(task.CPUInfo(1, "amd64", 3))
	major, minor := release(l.Python)
	if major == 3 && minor >= 7 {
		files[site+"/_sheaf_pins.pth"] = []byte("import _sheaf_pins\n")
		files[site+"/_sheaf_pins/__init__.py"] = []byte(pythonHook)
		files[site+"/_sheaf_pins/pools.py"] = []byte(pythonPools)
	}
	return files
}

package update

import (
	"errors"
	"os"
	"path/filepath"
	"slices"

	"github.com/sheafgrid/sheaf/addons/desktop/supervise"
	"github.com/sheafgrid/sheaf/internal/fsutil"
)

// The names under which companions are installed.
const (
	Licenses  = "sheaf-licenses.txt"
	GPUHelper = "sheaf-gpu"
	Tray      = supervise.TrayProgram
)

// Companion is a file that is installed with the program, and updated with it. Its Platform is empty if it works everywhere.
type Companion struct {
	File
	InstalledAs string `json:"installed_as"`
}

// part is an installed file together with its replacement in a release.
type part struct {
	Program
	file File
}

// companions returns the companions that this installation has. An update adds none.
func (p Program) companions() (installed []Program) {
	dir := filepath.Dir(p.path)
	for _, dir := range []string{dir, filepath.Join(dir, "..", "share", "sheaf")} {
		for _, name := range []string{Licenses, GPUHelper, GPUHelper + ".exe", Tray} {
			path := filepath.Join(dir, name)
			if info, err := os.Lstat(path); err == nil && info.Mode().IsRegular() { // a link leads to another installation
				installed = append(installed, Program{path})
			}
		}
	}
	return installed
}

// partsOf returns what a release replaces on a platform. The program comes last: until it is replaced, an interrupted
// update is found again and repeated.
func (p Program) partsOf(m *Manifest, platform string) (parts []part, err error) {
	for _, installed := range p.companions() {
		i := slices.IndexFunc(m.Companions, func(c Companion) bool {
			return c.InstalledAs == installed.name() && (c.Platform == "" || c.Platform == platform)
		})
		if i >= 0 {
			parts = append(parts, part{installed, m.Companions[i].File})
		}
	}
	file, err := m.For(platform)
	return append(parts, part{p, file}), err
}

func (p Program) name() string { return filepath.Base(p.path) }

// replaceAll moves the staged files into place. If that fails, it restores those that it has replaced.
func replaceAll(parts []part) error {
	for i, p := range parts {
		if err := p.replace(); err != nil {
			for _, done := range parts[:i] {
				err = errors.Join(err, fsutil.Rename(done.Before(), done.path))
			}
			return err
		}
	}
	for _, p := range parts {
		if err := fsutil.SyncDir(filepath.Dir(p.path)); err != nil {
			return err
		}
	}
	return nil
}

// Package lock describes the exact packages of an environment. The same lock always gives the same image.
package lock

import "slices"

// Lock lists every package of an environment, for Linux on x86-64.
type Lock struct {
	Python string    `json:"python,omitempty"` // the full version, or "" in an environment without Python
	Conda  []Package `json:"conda"`            // sorted by name
	Wheels []Package `json:"wheels,omitempty"` // sorted by name
}

// Package is one conda package or wheel.
type Package struct {
	Name    string `json:"name"`
	Version string `json:"version"`
	File    string `json:"file"` // the archive's base name, which includes its build or tags
	SHA256  string `json:"sha256"`
	Size    int64  `json:"size,omitempty"` // of the archive, if the index reports it

	// URL is the public address of the archive, or of its source if Sheaf built it. Private packages have none.
	URL string `json:"url,omitempty"`
	// Source is set for a wheel that Sheaf built from a source archive.
	Source Source `json:"source,omitzero"`
	// Replaces names a conda package that has another version of this wheel's modules.
	Replaces string `json:"replaces,omitempty"`

	// Location is the URL or local path from which this machine gets the archive. It is never published.
	Location string `json:"-"`
	// Private names the private index or local directory that the package comes from, or is "" for a public package.
	Private string `json:"-"`
}

// Source describes how to build a wheel again.
type Source struct {
	File    string `json:"file"`
	SHA256  string `json:"sha256"`
	Backend string `json:"backend,omitempty"` // the build backend, such as setuptools==80.9.0
}

// All returns pointers to the conda packages, followed by the wheels.
func (l *Lock) All() []*Package {
	var all []*Package
	for _, list := range [][]Package{l.Conda, l.Wheels} {
		for i := range list {
			all = append(all, &list[i])
		}
	}
	return all
}

// Private returns the packages that must not be published without the user's consent.
func (l *Lock) Private() []Package {
	return slices.DeleteFunc(slices.Concat(l.Conda, l.Wheels), func(p Package) bool { return p.Private == "" })
}

package main

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

const wasmtimeModule = "github.com/bytecodealliance/wasmtime-go/v48"

const wasmtimeIntroduction = `This build also contains wasmtime %s with the Rust crates below.

Releases for Linux are linked statically with the GNU C Library, which is
Copyright (C) Free Software Foundation, Inc. and others, and is covered by the
GNU Lesser General Public License, version 2.1 or later. You may modify the
library, relink this program with it, and reverse engineer the program to debug
your changes. The release's file sources.tar, offered beside this program, has
the exact source code of the library and of Sheaf. Its page
docs/build/releases.md says how to relink.

Releases for Windows are linked statically with the MinGW-w64 runtime.
`

const commonLicenses = "/usr/share/common-licenses/"

// writeWasmtimeNotices lists the crates in wasmtime's precompiled library, unless the file is for this version already.
func writeWasmtimeNotices(path string) error {
	text, err := output(nil, "go", "mod", "download", "-json", wasmtimeModule)
	if err != nil {
		return err
	}
	var module struct{ Version, Dir string }
	if err := json.Unmarshal([]byte(text), &module); err != nil {
		return err
	}
	introduction := fmt.Sprintf(wasmtimeIntroduction, module.Version)
	if old, _ := os.ReadFile(path); !bytes.HasPrefix(old, []byte(introduction)) {
		crates, err := wasmtimeCrates(strings.TrimPrefix(module.Version, "v"))
		if err != nil {
			return err
		}
		err = write(path, introduction, append([]component{
			{"The GNU C Library, https://www.gnu.org/software/libc", []string{commonLicenses + "LGPL-2.1", "/usr/share/doc/libc6/copyright"}},
			{"The MinGW-w64 runtime, https://www.mingw-w64.org", []string{"/usr/share/doc/mingw-w64-common/copyright"}},
			{"Rust's standard library, Copyright (c) The Rust Project Contributors, https://github.com/rust-lang/rust", []string{commonLicenses + "Apache-2.0"}},
		}, crates...))
		if err != nil {
			return err
		}
	}
	for _, platform := range []string{"linux-x86_64", "windows-x86_64"} {
		if err := checkCrates(path, filepath.Join(module.Dir, "build", platform, "libwasmtime.a")); err != nil {
			return err
		}
	}
	return nil
}

// checkCrates checks the notices against the library itself, whose panic messages name the crates' source files.
func checkCrates(path, library string) error {
	notices, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	code, err := os.ReadFile(library)
	if err != nil {
		return err
	}
	for _, m := range regexp.MustCompile(`crates\.io-[0-9a-f]{16}[/\\]([\w-]+?)-(\d+\.\d+\.\d+)`).FindAllSubmatch(code, -1) {
		if !bytes.Contains(notices, fmt.Appendf(nil, "\n%s %s", m[1], m[2])) {
			return fmt.Errorf("%s contains the crate %s %s, which %s does not list", library, m[1], m[2], path)
		}
	}
	return nil
}

type crate struct {
	Name, Version, License, Repository string
	Manifest                           string `json:"manifest_path"`
}

func cargoMetadata(args ...string) ([]crate, error) {
	args = append(args, "--filter-platform=x86_64-unknown-linux-gnu", "--filter-platform=x86_64-pc-windows-gnu")
	text, err := output(nil, append([]string{"cargo", "metadata", "--quiet", "--format-version=1"}, args...)...)
	if err != nil {
		return nil, err
	}
	var metadata struct{ Packages []crate }
	err = json.Unmarshal([]byte(text), &metadata)
	return metadata.Packages, err
}

// wasmtimeCrates returns the dependencies of wasmtime's C API, at the versions in its lock file.
func wasmtimeCrates(version string) (components []component, err error) {
	const root = "wasmtime-c-api-impl"
	if _, err := output(nil, "cargo", "info", "--quiet", root+"@"+version); err != nil { // downloads it
		return nil, err
	}
	home := cmp.Or(os.Getenv("CARGO_HOME"), filepath.Join(os.Getenv("HOME"), ".cargo"))
	manifests, _ := filepath.Glob(filepath.Join(home, "registry", "src", "*", root+"-"+version, "Cargo.toml"))
	if len(manifests) == 0 {
		return nil, fmt.Errorf("cargo did not unpack %s in %s", root, home)
	}
	crates, err := cargoMetadata("--locked", "--all-features", "--manifest-path", manifests[0])
	for _, c := range crates {
		components = append(components, c.component())
	}
	return components, err
}

// otherNotices are the files of crates that bundle a C library, relative to the crate's directory.
var otherNotices = map[string][]string{
	"ittapi":     {"../ittapi-sys-VERSION/LICENSES/BSD-3-Clause.txt"},
	"ittapi-sys": {"LICENSES/BSD-3-Clause.txt"},
	"zstd-sys":   {"zstd/LICENSE"},
}

func (c crate) component() component {
	dir := filepath.Dir(c.Manifest)
	out := component{fmt.Sprintf("%s %s (%s), %s", c.Name, c.Version, c.License, c.Repository), noticesIn(dir)}
	for _, file := range otherNotices[c.Name] {
		out.files = append(out.files, filepath.Join(dir, strings.ReplaceAll(file, "VERSION", c.Version)))
	}
	hasMIT := slices.ContainsFunc(out.files, func(f string) bool { return strings.HasSuffix(f, "LICENSE-MIT") })
	switch {
	case hasMIT && !strings.Contains(c.License, " AND "): // one of the alternatives is enough
		out.files = slices.DeleteFunc(out.files, func(f string) bool { return strings.Contains(strings.ToUpper(filepath.Base(f)), "APACHE") })
	case len(out.files) == 0 && strings.Contains(c.License, "Apache-2.0"):
		out.files = []string{commonLicenses + "Apache-2.0"}
	}
	return out
}

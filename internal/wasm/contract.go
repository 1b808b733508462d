package wasm

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/sheafgrid/sheaf/task"
)

// Contract is what a program sees of the system. One that was released never changes. The version of the meter names
// it, and so it is signed with the program and part of each task's checksum.
type Contract string

// The contracts. W2 is W1 with a current folder, /tmp, fd_renumber and path_readlink.
const (
	W1 Contract = "w1"
	W2 Contract = "w2"
)

// UnmarshalText reads the name of a contract.
func (c *Contract) UnmarshalText(b []byte) error {
	if *c = Contract(b); *c != W1 && *c != W2 {
		return fmt.Errorf("unknown contract %q; expected %s or %s", clip(string(b)), W1, W2)
	}
	return nil
}

// ContractOf is the contract that a version of the meter stands for; "" where it is none for WebAssembly.
func ContractOf(version uint16) Contract {
	if m, err := findMeter(version); err == nil {
		return m.contract
	}
	return ""
}

// Multiplies reports whether a version of the meter is that of programs with matrix products.
func Multiplies(version uint16) bool {
	return version == MatrixMeter || version == FolderMatrixMeter || Large(version) || task.UsesTensors(version)
}

// Large reports whether a version of the meter allows modules of more than MaxBytes.
func Large(version uint16) bool { return version == LargeMeter || version == FolderLargeMeter }

// MeterForSize returns the version that a module of a given size needs in place of another version.
func MeterForSize(version uint16, size int) uint16 {
	if size > MaxBytes {
		return MeterUnder(ContractOf(version), LargeMeter)
	}
	return version
}

// MeterUnder is the version of the meter that counts as another one does, under a contract.
func MeterUnder(c Contract, version uint16) uint16 {
	switch {
	case c == W2 && task.UsesTensors(version):
		return FolderTensorMeter
	case task.UsesTensors(version):
		return TensorMeter
	case c == W2 && Large(version):
		return FolderLargeMeter
	case Large(version):
		return LargeMeter
	case c == W2 && Multiplies(version):
		return FolderMatrixMeter
	case c == W2:
		return FolderMeter
	case Multiplies(version):
		return MatrixMeter
	}
	return BaseMeter
}

// ChooseContract says which contract suits a module, and why, for people. That is W1, which every client knows, unless
// the program may need more. Which paths it opens shows only when it runs; one that has Sheaf's folders among its
// texts is taken to be written for them.
func ChooseContract(module []byte, info *Info) (c Contract, why string) {
	switch {
	case info.imports("fd_renumber"):
		return W2, "it calls freopen"
	case info.imports("path_readlink") && !info.imports("path_symlink") && !builtByGo(module):
		return W2, "it calls realpath or readlink" // runtimes of languages have all such calls, used or not
	case !slices.ContainsFunc(info.Imports, func(in Import) bool { return slices.Contains(pathImports, in.Name) }):
		return W1, "it does not open files by name"
	case slices.ContainsFunc(ownFolders, func(text string) bool { return bytes.Contains(module, []byte(text)) }):
		return W1, "it uses absolute paths under /in, /out or /ckpt"
	}
	return W2, "it opens files, possibly by relative path"
}

var (
	pathImports = []string{"path_open", "path_filestat_get", "path_create_directory", "path_rename", "path_unlink_file"}
	ownFolders  = []string{"/in/", "/out/", "/ckpt/", "\x00/in\x00"}
)

func (i *Info) imports(name string) bool {
	return slices.ContainsFunc(i.Imports, func(in Import) bool { return in.Name == name })
}

// builtByGo goes by the table of function names, which Go's runtime needs, and so no stripping removes.
func builtByGo(module []byte) bool { return bytes.Contains(module, []byte("runtime.goexit")) }

// unserved are the calls that answer ENOSYS, with the functions of C that make them.
var unserved = map[string]struct {
	known string
	until Contract // the first that serves it; "": none does
}{
	"fd_renumber":             {"freopen", W2},
	"path_readlink":           {"realpath, readlink", W2},
	"fd_allocate":             {known: "posix_fallocate"},
	"fd_fdstat_set_rights":    {known: "fd_fdstat_set_rights"},
	"fd_filestat_set_times":   {known: "futimens"},
	"path_filestat_set_times": {known: "utime, utimes"},
	"path_link":               {known: "link"},
	"path_symlink":            {known: "symlink"},
	"proc_raise":              {known: "raise"},
	"sock_accept":             {known: "accept"},
	"sock_recv":               {known: "recv"},
	"sock_send":               {known: "send"},
	"sock_shutdown":           {known: "shutdown"},
}

// Serves reports whether a call of the system does something under the contract. Others answer ENOSYS.
func (c Contract) Serves(name string) bool {
	u, listed := unserved[name]
	return !listed || u.until == c
}

// goImports are calls that Go links into programs that use files, whether they make them or not.
var goImports = []string{"path_readlink", "sock_accept", "sock_shutdown"}

// Unserved lists what a module may call and the contract answers with ENOSYS, by the names that C has for it.
func (c Contract) Unserved(module []byte, info *Info) (functions []string) {
	for _, in := range info.Imports {
		if !c.Serves(in.Name) && (!slices.Contains(goImports, in.Name) || !builtByGo(module)) {
			functions = append(functions, unserved[in.Name].known)
		}
	}
	slices.Sort(functions)
	return slices.Compact(functions)
}

package clang

import (
	"context"
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/internal/fsutil"
)

// indexArchives replaces each library that has no index of its symbols by a copy in scratch that has one. GNU ar cannot
// read WebAssembly objects, so it writes none, and older linkers insist on it.
func (t *Toolchain) indexArchives(ctx context.Context, args []string, scratch string) ([]string, error) {
	args = slices.Clone(args)
	folders := libraryFolders(args)
	for i, arg := range args {
		archive := archiveOf(arg, folders)
		if archive == "" || !lacksIndex(archive) {
			continue
		}
		args[i] = filepath.Join(scratch, fmt.Sprint(i, "-", filepath.Base(archive)))
		// L adds the members of an archive, and not the archive itself.
		if err := quietly(ctx, "", filepath.Join(t.root, "bin", "llvm-ar"), "qcsL", args[i], archive); err != nil {
			return nil, fmt.Errorf("indexing %s: %w", archive, err)
		}
	}
	return args, nil
}

// libraryFolders are those that -L names.
func libraryFolders(args []string) (folders []string) {
	for i, arg := range args {
		if folder, ok := strings.CutPrefix(arg, "-L"); ok && folder != "" {
			folders = append(folders, folder)
		} else if ok && i+1 < len(args) {
			folders = append(folders, args[i+1])
		}
	}
	return folders
}

// archiveOf is the library that an argument names by its path or with -l, or "".
func archiveOf(arg string, folders []string) string {
	if name, ok := strings.CutPrefix(arg, "-l"); ok {
		for _, folder := range folders {
			path := filepath.Join(folder, "lib"+name+".a")
			if fsutil.Exists(path) {
				return path
			}
		}
	}
	if strings.HasPrefix(arg, "-") || filepath.Ext(arg) != ".a" {
		return ""
	}
	return arg
}

// lacksIndex reports whether a file is an archive whose first member is no index, or an empty one. The linker tells
// what is wrong with other files.
func lacksIndex(path string) bool {
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer f.Close()
	var head struct {
		Magic   [8]byte
		Name    [16]byte
		_       [44]byte // the rest of the member's header
		Symbols uint32
	}
	if binary.Read(f, binary.BigEndian, &head) != nil || string(head.Magic[:]) != "!<arch>\n" {
		return false
	}
	return strings.TrimSpace(string(head.Name[:])) != "/" || head.Symbols == 0
}

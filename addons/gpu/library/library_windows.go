//go:build amd64 || arm64

package library

import "golang.org/x/sys/windows"

// open looks only in the system's directory, where no download can put a file of that name.
func open(name string) (windows.Handle, error) {
	return windows.LoadLibraryEx(name, 0, windows.LOAD_LIBRARY_SEARCH_SYSTEM32)
}

func find(library windows.Handle, name string) (uintptr, error) {
	return windows.GetProcAddress(library, name)
}

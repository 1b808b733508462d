//go:build !windows

package fsutil

// IsBusy reports whether err says that another program has a file open. Only Windows has such errors.
func IsBusy(error) bool { return false }

func mayBeBusy(error) bool { return false }

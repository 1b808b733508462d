// Package userdir names the directories in which Sheaf keeps a user's files.
package userdir

import (
	"cmp"
	"os"
	"path/filepath"
)

// Data returns the directory for keys and other files that must not be lost.
func Data() string {
	if dir := os.Getenv("XDG_DATA_HOME"); dir != "" {
		return filepath.Join(dir, "sheaf")
	}
	home, err := os.UserHomeDir()
	if err != nil {
		return "sheaf-data"
	}
	return filepath.Join(home, ".local", "share", "sheaf")
}

// AccountFile returns the default path of the account key.
func AccountFile() string { return filepath.Join(Data(), "account.key") }

// Cache returns the directory for files that can be made again, or "" if the user has no cache directory.
func Cache() string {
	dir, err := os.UserCacheDir()
	if err != nil {
		return ""
	}
	return filepath.Join(dir, "sheaf")
}

// Work returns a named directory for large working files. It is in the cache if there is a cache.
func Work(name string) string {
	return filepath.Join(cmp.Or(Cache(), filepath.Join(Data(), "sheaf")), name)
}

// CodeCacheSize limits the cache of compiled code, in bytes. It fits a few builds of Python for each engine, and
// hundreds of C programs.
const CodeCacheSize = 1 << 30

// Package userdir names the directories in which Sheaf keeps a user's files, and limits the size of the caches among
// them. Several processes share a cache, and an entry's modification time records its last use. A failure to prune only
// costs disk space or a rebuild, so it is ignored.
package userdir

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
)

// Data returns the directory for keys and other files that must not be lost.
func Data() string {
	if dir := os.Getenv("XDG_DATA_HOME"); dir != "" {
		return filepath.Join(dir, "sheaf")
	}
	dir := "sheaf-data"
	if home, err := os.UserHomeDir(); err == nil {
		dir = filepath.Join(home, ".local", "share", "sheaf")
	}
	// Earlier releases used the Unix location on Windows too. Data that is already there stays in use.
	if local := localAppData(); local != "" && (missing(dir) || !missing(filepath.Join(local, accountName))) {
		return local
	}
	return dir
}

// localAppData returns Sheaf's directory on Windows, and "" elsewhere.
func localAppData() string {
	if dir := os.Getenv("LOCALAPPDATA"); dir != "" && runtime.GOOS == "windows" {
		return filepath.Join(dir, "Sheaf")
	}
	return ""
}

func missing(path string) bool {
	_, err := os.Stat(path)
	return errors.Is(err, fs.ErrNotExist)
}

// Client returns the default data directory of the user's client.
func Client() string { return filepath.Join(Data(), "client") }

const accountName = "account.key"

// AccountFile returns the default path of the account key.
func AccountFile() string { return filepath.Join(Data(), accountName) }

// Cache returns the directory for files that can be made again, or "" if the user has no cache directory.
func Cache() string {
	if dir := os.Getenv("XDG_CACHE_HOME"); dir != "" && runtime.GOOS == "windows" {
		return filepath.Join(dir, "sheaf")
	}
	if local := localAppData(); local != "" {
		return filepath.Join(local, "cache") // os.UserCacheDir would mix the cache with the keys
	}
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

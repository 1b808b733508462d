// Package manage works on a client's data directory on behalf of its owner. It remembers the owner's choices between
// starts, answers for a client that is not running, and speaks to the client's clusters in the owner's name. A running
// client is reached through package control.
package manage

import (
	"cmp"
	"crypto/ed25519"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"

	"github.com/sheafgrid/sheaf/addons/commons/power"
	"github.com/sheafgrid/sheaf/addons/desktop/diary"
	"github.com/sheafgrid/sheaf/addons/desktop/partners"
	"github.com/sheafgrid/sheaf/addons/desktop/rules"
	"github.com/sheafgrid/sheaf/addons/desktop/steer"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/fsutil/userdir"
	"github.com/sheafgrid/sheaf/internal/integrity/identity"
)

// Files in the data directory.
const (
	accountPathFile = "account.path" // where the account key is, unless it is in the default location
	nameFile        = "name.txt"     // the public name that the owner chose
	secretFile      = "page.secret"  // keeps browsers logged in to the client's page
	hostKeyFile     = "host.key"
	journalFile     = "journal.db"
)

// clientFiles lists what a client keeps in its data directory. The host key is last, so that an interrupted deletion
// leaves a directory that is still recognized as a client's.
var clientFiles = []string{
	steer.Folder, partners.Folder, steer.NoNotices, steer.MembershipFile, "cache", "code", "checkpoints", "states", "outputs", rules.FileName, rules.Aside(rules.FileName),
	diary.FileName, diary.FileName + ".damaged", diary.FileName + ".next", power.KeyFile, power.CacheFile, secretFile, "update.json", "updated.json",
	accountPathFile, nameFile, flagsFile, "control.sock", "control.pipe", "lock", journalFile, hostKeyFile,
}

// RulesFile returns the path of the owner's rules.
func RulesFile(dir string) string { return filepath.Join(dir, rules.FileName) }

// HostKeyFile returns the path of the machine's key.
func HostKeyFile(dir string) string { return filepath.Join(dir, hostKeyFile) }

// HasRun reports whether a client has been started with this data directory, and has created its key.
func HasRun(dir string) bool { return fsutil.Exists(HostKeyFile(dir)) }

// AccountFile returns the path of the client's account key. If given is the default path, the path that the client was
// last started with takes precedence.
func AccountFile(dir, given string) string {
	if given != userdir.AccountFile() {
		return given
	}
	path, _ := readLine(dir, accountPathFile) // usually missing
	return cmp.Or(path, given)
}

// LoadAccount reads the account key from the path that AccountFile returns.
func LoadAccount(dir, given string) (ed25519.PrivateKey, error) {
	key, err := identity.Load(AccountFile(dir, given), identity.Account)
	if err != nil {
		return nil, fmt.Errorf("loading the client's account key: %w. Specify the key file with --account", err)
	}
	return key, nil
}

// Name returns the public name that the client was last started with, or "" if the owner never chose a name.
func Name(dir string) string {
	name, _ := readLine(dir, nameFile)
	return name
}

// Remember saves the path of the account key and the public name, so that later commands need no flags for them.
func Remember(dir, accountFile, name string) (err error) {
	if AccountFile(dir, userdir.AccountFile()) != accountFile {
		err = writeLine(dir, accountPathFile, accountFile)
	}
	if Name(dir) != name {
		err = errors.Join(err, writeLine(dir, nameFile, name))
	}
	return err
}

// PageSecret returns the secret that keeps browsers logged in. It creates a new secret if the file is missing or too
// short.
func PageSecret(dir string) (string, error) {
	fresh := rand.Text()
	secret, err := readLine(dir, secretFile)
	if len(secret) >= len(fresh) || err != nil && !errors.Is(err, fs.ErrNotExist) {
		return secret, err
	}
	return fresh, writeLine(dir, secretFile, fresh)
}

func readLine(dir, name string) (string, error) {
	b, err := fsutil.ReadFile(filepath.Join(dir, name))
	return strings.TrimSpace(string(b)), err
}

func writeLine(dir, name, line string) error {
	return fsutil.WriteFileAtomic(filepath.Join(dir, name), []byte(line+"\n"), 0o600)
}

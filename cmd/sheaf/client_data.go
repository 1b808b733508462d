package main

import (
	"os"
	"path/filepath"
	"strings"

	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/client/rules"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/terminal"
)

// accountMark is the file in a client's data folder that says where its account's key is, if that is not the usual
// place.
const accountMark = "account.path"

// keyOf is where the key of a client's account is: where the command line says, or else where it was the last time.
func keyOf(data, said string) string {
	if said == accountFile() {
		if b, err := os.ReadFile(filepath.Join(data, accountMark)); err == nil && len(b) > 0 {
			return strings.TrimSpace(string(b))
		}
	}
	return said
}

// keepKeyOf has the next commands find the key without being told.
func keepKeyOf(data, path string) error {
	if keyOf(data, accountFile()) == path {
		return nil
	}
	return fsutil.WriteFileAtomic(filepath.Join(data, accountMark), []byte(path+"\n"), 0o600)
}

// nameMark is the file in a client's data folder with the name that its owner chose.
const nameMark = "name.txt"

// nameOf is what a client is called: as the command line says, or else as it was the last time; "" is a name drawn from
// its keys.
func nameOf(data, said string) string {
	if said == "" {
		b, _ := os.ReadFile(filepath.Join(data, nameMark)) // there is none where nobody chose one
		return strings.TrimSpace(string(b))
	}
	return said
}

func keepNameOf(data, name string) error {
	if nameOf(data, "") == name {
		return nil
	}
	return fsutil.WriteFileAtomic(filepath.Join(data, nameMark), []byte(name+"\n"), 0o600)
}

func rulesPath(dir string) string { return filepath.Join(dir, rules.FileName) }

// ownRules are those that the command line names, and for the rest those that are kept in a data folder. The caller
// keeps them there, once the folder is its own. The first time, who names no cores has the standard preset.
func (c *clientCommand) ownRules(m *plan.Machine) (plan.Rules, error) {
	named, err := c.rules()
	if err != nil {
		return named, terminal.WithExit(err, terminal.ExitUsage)
	}
	path := rulesPath(c.Data)
	kept, err := rules.Load(path, m)
	switch {
	case rules.Missing(err):
		kept = named
		if c.Cores == 0 && c.RefereeFor == "" {
			kept.When, kept.Cores = plan.Usual(m).When, plan.Usual(m).Cores
		}
	case err != nil:
		return kept, terminal.Usagef("%w\nCorrect the file, or delete it and use --allow and --cores", err)
	default:
		if len(c.Allow) > 0 || c.RefereeFor != "" {
			kept.AllowAll, kept.Allow, kept.Native = named.AllowAll, named.Allow, named.Native
			kept.DropWeights()
		}
		for _, p := range c.AllowNative { // it adds a right, and takes none away
			if !kept.Allows(p) {
				kept.Allow = append(kept.Allow, p)
			}
			if !kept.AllowsNative(p) {
				kept.Native = append(kept.Native, p)
			}
		}
		if c.Cores > 0 {
			kept.Cores = named.Cores
		}
		if c.Memory != nil {
			kept.Memory = named.Memory
		}
		kept.Finishing = false // who starts it wants it to compute
	}
	kept.When.Card.Allowed = kept.When.Card.Allowed || c.GPU
	return kept, nil
}

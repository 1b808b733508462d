package doctor

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/sheafgrid/sheaf/addons/desktop/machine"
	"github.com/sheafgrid/sheaf/addons/desktop/manage"
	"github.com/sheafgrid/sheaf/addons/desktop/rules"
	"github.com/sheafgrid/sheaf/addons/desktop/steer"
	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/integrity/identity"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/protocol"
)

// minFreeSpace is enough disk space, in bytes, for a typical program with its inputs and outputs.
const minFreeSpace = 1 << 30

// checkDirectory checks that the data directory is writable and has enough free space.
func checkDirectory(dir string) Finding {
	probe, err := os.CreateTemp(dir, "doctor-*")
	if err != nil {
		return failed("data folder", err, "Change the directory's permissions, or choose another directory with --data.")
	}
	_ = errors.Join(probe.Close(), os.Remove(probe.Name())) // an empty file does no harm
	free, _, err := fsutil.Space(dir)
	if err == nil && free < minFreeSpace {
		return failed("data folder", fmt.Errorf("the disk that holds %s has only %s free", dir, quantity.BytesText(free)), "Free some space: a gigabyte is enough for most programs.")
	}
	return passed("data folder", "%s, with %s free", dir, quantity.BytesText(free))
}

// checkRules checks that the rules are valid, allow a project, and need only what this machine can measure.
func (d Doctor) checkRules() Finding {
	here := machine.Here()
	r, err := rules.Load(manage.RulesFile(d.Dir), here)
	view := steer.View(r, here)
	unmeasurable := r.When.Missing(here.Senses.Known) | r.When.Needs()&^here.Senses.Known&plan.SenseNetwork
	switch {
	case rules.Missing(err) && d.fresh:
		return passed("rules", "will be created at the first start")
	case err != nil:
		return failed("rules", err, "Fix the file, or delete it and start with: sheaf client --allow PROJECT")
	case !view.All && len(view.Projects) == 0 && !d.fresh:
		return failed("rules", errors.New("no projects are allowed"), "Allow one: sheaf client allow PROJECT")
	case unmeasurable&plan.SenseClock != 0:
		return failed("rules", errors.New("hours is set, but TZ is not a valid time zone"), "Set TZ in the client's environment, for example TZ=Europe/Berlin, or unset it.")
	case unmeasurable != 0:
		view.Missing = unmeasurable.String()
		return failed("rules", errors.New(view.MissingText()), "Remove that setting: sheaf client set lists the settings, and sheaf client preset standard resets them.")
	}
	f := passed("rules", "%s at once; projects: %s", terminal.Plural(r.Cores, "task"), view.ProjectsText())
	f.Remedy = strings.Join(d.Warnings(r, here), " ")
	return f
}

// checkMachineKey checks this machine's key at the first cluster that the owner has not left. Each cluster has its own.
func (d Doctor) checkMachineKey(r *plan.Rules) Finding {
	dir := d.Dir
	if r.Left && len(r.Clusters) > 0 {
		dir = filepath.Join(dir, steer.Folder, r.Clusters[0].ID.String())
		d.fresh = !fsutil.Exists(filepath.Join(dir, "journal.db"))
	}
	return d.checkKey("machine key", manage.HostKeyFile(dir), identity.Host)
}

// checkKey checks that a key file can be read.
func (d Doctor) checkKey(name, path string, kind identity.Kind) Finding {
	key, err := identity.Load(path, kind)
	if errors.Is(err, fs.ErrNotExist) && d.fresh {
		return passed(name, "will be created at the first start")
	}
	if err != nil {
		return failed(name, err, "Restore the file from a backup. Without it, the client creates a new key at its next start, which gives it a new identity.")
	}
	return passed(name, "%s", identity.Name(protocol.PublicKey(key)))
}

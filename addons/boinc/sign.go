package boinc

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/sheafgrid/sheaf/addons/boinc/formats"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
)

const maxKeyFile = 1 << 20 // bytes

type keyFlag struct {
	Key string `help:"File with the code-signing key." default:"${dataHome}/boinc.key" type:"path" placeholder:"FILE"`
}

func (f *keyFlag) load(a *app) (formats.Keys, error) {
	b, err := fsutil.ReadSmall(a.Context, f.Key, maxKeyFile)
	if err != nil {
		return nil, fmt.Errorf("%w; specify the code-signing key file with --key", err)
	}
	keys, err := formats.DecodeKeys(b)
	if err != nil {
		return nil, fmt.Errorf("%s is not a code-signing key (%w); specify the correct file with --key", f.Key, err)
	}
	return keys, nil
}

// extend creates a key, and saves it in front of the earlier keys.
func (f *keyFlag) extend(earlier formats.Keys) (formats.Keys, error) {
	key, err := formats.NewKey()
	if err != nil {
		return nil, err
	}
	keys := slices.Concat(formats.Keys{key}, earlier[:min(len(earlier), formats.MaxKeys-1)])
	if err := fsutil.MkdirAllSync(filepath.Dir(f.Key), 0o700); err != nil {
		return nil, err
	}
	return keys, fsutil.WriteFileAtomic(fsutil.Follow(f.Key), keys.Encode(), 0o600)
}

func (f *keyFlag) create(a *app) (formats.Keys, error) {
	keys, err := f.extend(nil)
	if err == nil {
		a.Say("Created key %s in %s. Keep a copy, and keep it secret.", keys[0].Public().Fingerprint(), f.Key)
		a.Say("It uses 1,024-bit RSA with MD5. That is weak, but BOINC clients accept nothing else.")
	}
	return keys, err
}

// keysFor loads the keys for signing a directory. It creates a key only if the directory was never signed, because
// clients would not trust a second key.
func (f *keyFlag) keysFor(a *app, dir string) (formats.Keys, error) {
	if info, err := os.Stat(dir); err == nil && !info.IsDir() {
		return nil, fmt.Errorf("%s is a file; specify a directory for the signed programs, and pass the key with --key", dir)
	}
	if below, err := filepath.Rel(dir, f.Key); err == nil && filepath.IsLocal(below) {
		return nil, fmt.Errorf("the key %s must not be inside %s, which is sent to every coordinator; keep the key elsewhere and pass it with --key", f.Key, dir)
	}
	keys, err := f.load(a)
	switch {
	case !errors.Is(err, fs.ErrNotExist):
		return keys, err
	case fsutil.Exists(filepath.Join(dir, formats.ListName)):
		return nil, fmt.Errorf("there is no key in %s; use --key to specify the key that signed %s", f.Key, dir)
	}
	return f.create(a)
}

type keyCommand struct{ keyFlag }

func (c *keyCommand) Run(a *app) error {
	keys, err := c.load(a)
	existed := err == nil
	if errors.Is(err, fs.ErrNotExist) {
		keys, err = c.create(a)
	}
	if err != nil {
		return err
	}
	public := keys[0].Public()
	a.Print(struct {
		Existed     bool              `json:"existed"`
		File        string            `json:"file"`
		Fingerprint string            `json:"fingerprint"`
		Key         formats.PublicKey `json:"key"`
	}{existed, c.Key, public.Fingerprint(), public})
	if existed {
		a.Say("Key %s already exists in %s.", public.Fingerprint(), c.Key)
	}
	return nil
}

type signCommand struct {
	dirArgument
	Release string `help:"Sign the programs in this directory, which must hold a release of this version. Default: sign this program." type:"path" placeholder:"DIR"`
	appsFlags
	keyFlag
}

func (c *signCommand) Run(a *app) error {
	programs, err := readPrograms(a.Context, c.Release)
	if err != nil {
		return err
	}
	apps, err := c.read(a)
	if err != nil {
		return err
	}
	keys, err := c.keysFor(a, c.Dir)
	if err != nil {
		return err
	}
	return c.sign(a, keys, programs, apps...)
}

type dirArgument struct {
	Dir string `arg:"" optional:"" help:"Directory for the signed programs." default:"${dataHome}/boinc" type:"path"`
}

func (f *dirArgument) sign(a *app, keys formats.Keys, programs []formats.Program, apps ...formats.App) error {
	signed, err := formats.Sign(a.Context, f.Dir, keys, programs, apps...)
	if errors.Is(err, formats.ErrOtherKey) {
		return fmt.Errorf("%w; specify that key with --key. If the key is lost, sign into a new directory; every volunteer must then attach again", err)
	}
	if err != nil {
		return err
	}
	a.Print(struct {
		Fingerprint string            `json:"fingerprint"`
		Folder      string            `json:"folder"`
		Versions    []formats.Version `json:"versions"`
	}{signed.Key.Fingerprint(), f.Dir, signed.Versions})
	a.Say("Signed with key %s, in %s:", signed.Key.Fingerprint(), f.Dir)
	showVersions(a, signed)
	a.Say("Publish it with: sheaf operator boinc enable %s", terminal.ShellWord(f.Dir))
	return nil
}

func showVersions(a *app, signed *formats.Application) {
	var rows [][]string
	for _, v := range signed.Versions {
		rows = append(rows, []string{string(v.Platform), v.Label(), terminal.Printable(v.Sheaf), quantity.BytesText(v.Size)})
	}
	a.Say("")
	a.Table([]string{"PLATFORM", "VERSION IN BOINC", "SHEAF", "SIZE"}, rows)
	a.Say("")
	showApps(a, signed.Apps)
}

type rotateCommand struct {
	dirArgument
	keyFlag
}

func (c *rotateCommand) Run(a *app) error {
	signed, err := formats.OpenApplication(a.Context, c.Dir)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) {
		return fmt.Errorf("%s contains no signed programs; specify the directory created by sheaf operator boinc sign", c.Dir)
	}
	if err != nil {
		return err
	}
	keys, err := c.keysFor(a, c.Dir)
	if err != nil {
		return err
	}
	// If the directory is not signed with the newest key, either a rotation was interrupted or the keys are wrong.
	// sign finishes the rotation, or reports the error.
	if keys[0].Public() == signed.Key {
		if keys, err = c.extend(keys); err != nil {
			return err
		}
		a.Say("Key %s replaces key %s in %s. Update your backup of that file.", keys[0].Public().Fingerprint(), signed.Key.Fingerprint(), c.Key)
	}
	return c.sign(a, keys, nil)
}

package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/sheafgrid/sheaf/internal/boinc"
	"github.com/sheafgrid/sheaf/internal/download"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/quantity"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/task"
)

type operatorBOINCCommand struct {
	Enable  operatorBOINCEnableCommand  `cmd:"" help:"Turn BOINC on for the whole cluster, or give its volunteers a new version."`
	Disable operatorBOINCDisableCommand `cmd:"" help:"Turn BOINC clients away. Their accounts stay."`
	Key     operatorBOINCKeyCommand     `cmd:"" help:"Make the code-signing key."`
	Sign    operatorBOINCSignCommand    `cmd:"" help:"Sign this program, or a release, for coordinators to serve."`
	Rotate  operatorBOINCRotateCommand  `cmd:"" help:"Replace the code-signing key. Clients follow by themselves."`
}

type boincKeyFlag struct {
	Key string `help:"File with the code-signing key." default:"${dataHome}/boinc.key" type:"path" placeholder:"FILE"`
}

type boincFolder struct {
	Dir string `arg:"" optional:"" help:"Folder for the signed programs." default:"${dataHome}/boinc" type:"path"`
}

const maxBOINCText = 1 << 20 // bytes of a key file, or of a list of digests

func (f *boincKeyFlag) load(a *app) (boinc.Keys, error) {
	b, err := fsutil.ReadSmall(a.Context, f.Key, maxBOINCText)
	if err != nil {
		return nil, fmt.Errorf("%w; name the file with the code-signing key with --key", err)
	}
	keys, err := boinc.DecodeKeys(b)
	if err != nil {
		return nil, fmt.Errorf("%s is no code-signing key (%w); name the right file with --key", f.Key, err)
	}
	return keys, nil
}

// extend puts a new key in front of the earlier ones.
func (f *boincKeyFlag) extend(earlier boinc.Keys) (boinc.Keys, error) {
	key, err := boinc.NewKey()
	if err != nil {
		return nil, err
	}
	keys := slices.Concat(boinc.Keys{key}, earlier[:min(len(earlier), boinc.MaxKeys-1)])
	if err := fsutil.MkdirAllSync(filepath.Dir(f.Key), 0o700); err != nil {
		return nil, err
	}
	return keys, fsutil.WriteFileAtomic(fsutil.Follow(f.Key), keys.Encode(), 0o600)
}

func (f *boincKeyFlag) create(a *app) (boinc.Keys, error) {
	keys, err := f.extend(nil)
	if err == nil {
		a.Say("Created key %s in %s. Keep a copy, and keep it secret.", keys[0].Public().Fingerprint(), f.Key)
		a.Say("It is RSA of 1,024 bits over MD5. That is weak, and BOINC clients accept nothing else.")
	}
	return keys, err
}

// keysFor loads the keys of a folder. Only for one that was never signed it makes a key: clients trust no second one.
func (f *boincKeyFlag) keysFor(a *app, dir string) (boinc.Keys, error) {
	if info, err := os.Stat(dir); err == nil && !info.IsDir() {
		return nil, fmt.Errorf("%s is a file; name a folder for the signed programs, and the key with --key", dir)
	}
	if below, err := filepath.Rel(dir, f.Key); err == nil && filepath.IsLocal(below) {
		return nil, fmt.Errorf("the key %s must not lie in %s, which every coordinator gets; keep it elsewhere, and name it with --key", f.Key, dir)
	}
	keys, err := f.load(a)
	switch {
	case !errors.Is(err, fs.ErrNotExist):
		return keys, err
	case isThere(filepath.Join(dir, boinc.ListName)):
		return nil, fmt.Errorf("there is no key in %s; name the one that signed %s with --key", f.Key, dir)
	}
	return f.create(a)
}

type operatorBOINCKeyCommand struct{ boincKeyFlag }

func (c *operatorBOINCKeyCommand) Run(a *app) error {
	keys, err := c.load(a)
	existed := err == nil
	if errors.Is(err, fs.ErrNotExist) {
		keys, err = c.create(a)
	}
	if err != nil {
		return err
	}
	public := keys[0].Public()
	a.Print(map[string]any{"key": public, "fingerprint": public.Fingerprint(), "file": c.Key, "existed": existed})
	if existed {
		a.Say("Key %s is in %s already.", public.Fingerprint(), c.Key)
	}
	return nil
}

type operatorBOINCSignCommand struct {
	boincFolder
	Release string `help:"Folder with a release of this version, whose programs to sign. Default: this program." type:"path" placeholder:"DIR"`
	boincKeyFlag
}

func (c *operatorBOINCSignCommand) Run(a *app) error {
	programs, err := c.programs(a)
	if err != nil {
		return err
	}
	keys, err := c.keysFor(a, c.Dir)
	if err != nil {
		return err
	}
	return c.sign(a, keys, programs)
}

// programs reads what is to be signed.
func (c *operatorBOINCSignCommand) programs(a *app) (programs []boinc.Program, err error) {
	offer, err := c.offer(a)
	if err != nil {
		return nil, err
	}
	defer offer.Close()
	catalog, err := offer.Catalog()
	if err != nil {
		return nil, err
	}
	for _, f := range catalog.Files {
		platform := boinc.PlatformOf(task.Platform{OS: f.OS, Arch: f.Arch})
		content, ok := offer.Open(f.Name)
		if !ok || f.Kind != download.Program || platform == "" {
			continue
		}
		p := boinc.Program{Platform: platform, Sheaf: version, Meter: wasm.NewestMeter, Bytes: make([]byte, content.Size())}
		if _, err := io.ReadFull(content, p.Bytes); err != nil {
			return nil, err
		}
		if task.Sum(p.Bytes) != f.SHA256 {
			return nil, fmt.Errorf("%s has changed while it was read; run the command again", f.Name)
		}
		if !bytes.Contains(p.Bytes, []byte(boinc.Command)) {
			return nil, fmt.Errorf("%s is too old to run under BOINC; sign a newer release", f.Name)
		}
		programs = append(programs, p)
	}
	if len(programs) == 0 {
		return nil, errors.New("there is no program for a system that BOINC runs on; name a whole release with --release")
	}
	return programs, nil
}

// offer opens this program, or a release of its version: only of that one it knows which tasks it can run.
func (c *operatorBOINCSignCommand) offer(a *app) (*download.Offer, error) {
	if c.Release == "" {
		return download.Running()
	}
	sums, err := fsutil.ReadSmall(a.Context, filepath.Join(c.Release, download.SumsName), maxBOINCText)
	if err != nil {
		return nil, fmt.Errorf("%s is no release (%v); name a folder with the release's SHA256SUMS and programs, such as sheaf-windows-amd64.exe", c.Release, err)
	}
	if !bytes.Contains(sums, []byte("sheaf-"+version+"-")) {
		return nil, fmt.Errorf("the release in %s is not of version %s, as this sheaf is; sign it with its own sheaf", c.Release, version)
	}
	return download.OpenRelease(c.Release)
}

func (f *boincFolder) sign(a *app, keys boinc.Keys, programs []boinc.Program) error {
	signed, err := boinc.Sign(a.Context, f.Dir, keys, programs)
	if errors.Is(err, boinc.ErrOtherKey) {
		return fmt.Errorf("%w; name that key with --key. If it is lost, sign into a new folder; every volunteer must then attach again", err)
	}
	if err != nil {
		return err
	}
	a.Print(map[string]any{"folder": f.Dir, "fingerprint": signed.Key.Fingerprint(), "versions": signed.Versions})
	a.Say("Signed with key %s, in %s:", signed.Key.Fingerprint(), f.Dir)
	a.Say("")
	showBOINCVersions(a, signed)
	a.Say("")
	a.Say("Publish it with: sheaf operator boinc enable %s", terminal.ShellWord(f.Dir))
	a.Say("Older coordinators each need a copy instead: sheaf coordinator --boinc --boinc-application %s", terminal.ShellWord(f.Dir))
	return nil
}

func showBOINCVersions(a *app, signed *boinc.Application) {
	var rows [][]string
	for _, v := range signed.Versions {
		rows = append(rows, []string{string(v.Platform), v.Label(), terminal.Printable(v.Sheaf), quantity.BytesText(v.Size)})
	}
	a.Table([]string{"PLATFORM", "VERSION IN BOINC", "SHEAF", "SIZE"}, rows)
}

type operatorBOINCRotateCommand struct {
	boincFolder
	boincKeyFlag
}

func (c *operatorBOINCRotateCommand) Run(a *app) error {
	signed, err := boinc.OpenApplication(a.Context, c.Dir)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) {
		return fmt.Errorf("nothing is signed in %s; name the folder that sheaf operator boinc sign made", c.Dir)
	}
	if err != nil {
		return err
	}
	keys, err := c.keysFor(a, c.Dir)
	if err != nil {
		return err
	}
	// A folder that is not at the newest key is of a rotation that was cut short, or of other keys: sign tells which.
	if keys[0].Public() == signed.Key {
		if keys, err = c.extend(keys); err != nil {
			return err
		}
		a.Say("Key %s replaces key %s in %s. Renew your copy of that file.", keys[0].Public().Fingerprint(), signed.Key.Fingerprint(), c.Key)
	}
	return c.sign(a, keys, nil)
}

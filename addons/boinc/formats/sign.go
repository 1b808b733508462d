package formats

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/task"
)

// Program is sheaf for one platform, to be signed.
type Program struct {
	Platform Platform
	Sheaf    string // its version
	Meter    uint16 // the newest that it knows
	Bytes    []byte
}

// ErrOtherKey says that a folder was signed with a key that the signer does not have.
var ErrOtherKey = errors.New("it was signed with another key")

// Has reports whether a public key belongs to one of the keys.
func (keys Keys) Has(public PublicKey) bool {
	return slices.ContainsFunc(keys, func(k PrivateKey) bool { return k.Public() == public })
}

// firstNumber is shown by BOINC as version 1.00.
const firstNumber = 100

// Sign adds programs to a folder, which it makes if need be, and signs all that the folder lists with the first of the
// keys. A program replaces that of its platform; the files of replaced ones stay, for clients that were told of them.
// apps replace those of their projects. The list is replaced last and as a whole, so the folder is good at every moment.
func Sign(ctx context.Context, dir string, keys Keys, programs []Program, apps ...App) (*Application, error) {
	a, err := OpenApplication(ctx, dir)
	switch {
	case errors.Is(err, fs.ErrNotExist) && len(programs) > 0:
		a = &Application{Format: listFormat, dir: dir}
	case err != nil:
		return nil, err
	case !keys.Has(a.Key):
		return nil, fmt.Errorf("%s: %w, %s", dir, ErrOtherKey, a.Key.Fingerprint())
	}
	if err := fsutil.MkdirAllSync(dir, 0o755); err != nil {
		return nil, err
	}
	number := firstNumber
	for _, v := range a.Versions {
		number = max(number, v.Number+1)
	}
	for _, p := range programs {
		if err := a.add(p, number); err != nil {
			return nil, err
		}
	}
	if err := cmp.Or(a.addApps(apps), a.sign(keys)); err != nil {
		return nil, err
	}
	return a, fsutil.WriteFileAtomic(filepath.Join(dir, ListName), a.List(), 0o644)
}

// CatchUp copies an application into a folder that lacks it or has an earlier version of it. Signing can then continue
// with its version numbers. fetch returns the content of a program.
func CatchUp(ctx context.Context, dir string, a *Application, fetch func(*Signed) ([]byte, error)) error {
	local, err := readList(ctx, dir)
	switch {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		return err
	case local.CheckReplaces(a) == nil:
		return nil
	case errors.Is(a.CheckReplaces(local), ErrOtherKey):
		return fmt.Errorf("%s: %w", dir, local.CheckReplaces(a))
	}
	if err := fsutil.MkdirAllSync(dir, 0o755); err != nil {
		return err
	}
	for _, v := range a.Files() {
		b, err := fetch(v)
		if err != nil {
			return err
		}
		if task.Sum(b) != v.SHA256 {
			return fmt.Errorf("checksum mismatch in the download of %s; try again", v.File)
		}
		if err := fsutil.WriteFileAtomic(filepath.Join(dir, v.File), b, 0o644); err != nil {
			return err
		}
	}
	return fsutil.WriteFileAtomic(filepath.Join(dir, ListName), a.List(), 0o644)
}

// add copies a program into the folder and lists it, unless it is listed.
func (a *Application) add(p Program, number int) error {
	if !p.Platform.System().Native() {
		return fmt.Errorf("unknown platform %q", p.Platform)
	}
	sum := task.Sum(p.Bytes)
	if v := a.For(p.Platform); v != nil && v.SHA256 == sum {
		return nil
	}
	name := fmt.Sprintf("sheaf_%d_%s_%s", number, sum.Short(), p.Platform)
	if p.Platform.System().OS == "windows" {
		name += ".exe"
	}
	path := filepath.Join(a.dir, name)
	if err := fsutil.WriteFileAtomic(path, p.Bytes, 0o644); err != nil {
		return err
	}
	file, err := Measure(path)
	if err != nil {
		return err
	}
	v := Version{Platform: p.Platform, Number: number, Sheaf: p.Sheaf, Meter: p.Meter, Signed: file}
	a.Versions = append(slices.DeleteFunc(a.Versions, func(old Version) bool { return old.Platform == p.Platform }), v)
	slices.SortFunc(a.Versions, func(v, w Version) int { return strings.Compare(string(v.Platform), string(w.Platform)) })
	return nil
}

// addApps copies applications into the folder and lists them.
func (a *Application) addApps(apps []App) error {
	old := *a
	old.Apps = slices.Clone(a.Apps)
	a.SetApps(apps)
	if err := cmp.Or(a.checkApps(), a.checkReplacesApps(&old)); err != nil {
		return err
	}
	for _, f := range (&Application{Apps: apps}).Files() {
		b, err := fsutil.ReadRegular(f.Path, f.Size)
		if err != nil || task.Sum(b) != f.SHA256 {
			return cmp.Or(err, fmt.Errorf("%s changed while it was being read; run the command again", f.Path))
		}
		if err := fsutil.WriteFileAtomic(filepath.Join(a.dir, f.File), b, 0o644); err != nil {
			return err
		}
	}
	return nil
}

func (a *Application) sign(keys Keys) (err error) {
	a.Key, a.Earlier = keys[0].Public(), nil
	for _, k := range keys[1:] {
		e := Endorsement{Key: k.Public()}
		if e.Signature, err = k.Sign(a.Key.MD5()); err != nil {
			return err
		}
		a.Earlier = append(a.Earlier, e)
	}
	for _, f := range a.Files() {
		if f.Signature, err = keys[0].Sign(f.MD5); err != nil {
			return err
		}
	}
	return nil
}

package boinc

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"

	"github.com/sheafgrid/sheaf/addons/boinc/formats"
	"github.com/sheafgrid/sheaf/addons/site/download"
	"github.com/sheafgrid/sheaf/cmd/sheaf/cli"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/task"
)

// readPrograms reads the programs to sign from a release directory, or reads the running program if release is empty.
func readPrograms(ctx context.Context, release string) (programs []formats.Program, err error) {
	offer, err := openRelease(ctx, release)
	if err != nil {
		return nil, err
	}
	defer offer.Close()
	catalog, err := offer.Catalog()
	if err != nil {
		return nil, err
	}
	for _, f := range catalog.Files {
		platform := formats.PlatformOf(task.Platform{OS: f.OS, Arch: f.Arch})
		content, ok := offer.Open(f.Name)
		if !ok || f.Kind != download.Program || platform == "" {
			continue
		}
		p := formats.Program{Platform: platform, Sheaf: cli.Version, Meter: wasm.NewestMeter, Bytes: make([]byte, content.Size())}
		if _, err := io.ReadFull(content, p.Bytes); err != nil {
			return nil, err
		}
		if task.Sum(p.Bytes) != f.SHA256 {
			return nil, fmt.Errorf("%s changed while it was being read; run the command again", f.Name)
		}
		if !bytes.Contains(p.Bytes, []byte(formats.Command)) {
			return nil, fmt.Errorf("%s is too old to run under BOINC; sign a newer release", f.Name)
		}
		programs = append(programs, p)
	}
	if len(programs) == 0 {
		return nil, errors.New("found no executable for a platform that BOINC supports; specify a complete release with --release")
	}
	return programs, nil
}

const maxChecksums = 1 << 20 // bytes in a release's list of checksums

// openRelease opens a release, or the running program. It rejects other versions, because this program does not know
// which tasks they can run.
func openRelease(ctx context.Context, dir string) (*download.Offer, error) {
	if dir == "" {
		return download.Running()
	}
	sums, err := fsutil.ReadSmall(ctx, filepath.Join(dir, download.SumsName), maxChecksums)
	if err != nil {
		return nil, fmt.Errorf("%s is not a release (%v); specify a directory with the release's SHA256SUMS and executables, such as sheaf-windows-amd64.exe", dir, err)
	}
	if !bytes.Contains(sums, []byte("sheaf-"+cli.Version+"-")) {
		return nil, fmt.Errorf("the release in %s does not match this sheaf's version, %s; sign it with the sheaf from that release", dir, cli.Version)
	}
	return download.OpenRelease(dir)
}

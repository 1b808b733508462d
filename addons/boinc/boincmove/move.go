// Package boincmove prepares a BOINC project's applications, accounts, teams and credit for a cluster that replaces its server.
//
// It reads the project's directory and a dump of its database, and changes neither. Email addresses, password hashes
// and account keys stay in this process: the parts that it returns hold only what is derived from them. The same data
// always gives the same parts, so an import can be repeated.
package boincmove

import (
	"bufio"
	"cmp"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/addons/boinc/boincimport"
	"github.com/sheafgrid/sheaf/addons/boinc/gateway"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/internal/integrity/hashing"
	"github.com/sheafgrid/sheaf/internal/text/textfile"
	"github.com/sheafgrid/sheaf/internal/wire"
)

// Progress is told how much of a step is done.
type Progress func(step string, done, all int64)

// Move is a project that is ready to be imported.
type Move struct {
	Report
	origin   state.BoincOrigin
	teams    []state.ImportedTeam
	accounts []state.ImportedAccount
	hosts    []state.ImportedHost
}

// Read reads a project's directory and a dump of its database, which may be compressed with gzip.
func Read(ctx context.Context, dir, dump string, progress Progress) (*Move, error) {
	site, err := boincimport.ReadSite(ctx, dir)
	if err != nil {
		return nil, err
	}
	m := &Move{Report: Report{Name: gateway.UserName(site.Name), Addresses: append([]string{site.MasterURL, site.UploadURL}, site.Schedulers...), Key: site.CodeKey.Fingerprint()}}
	m.origin = state.BoincOrigin{Name: m.Name, CodeKey: string(site.CodeKey)}
	if err := m.addAddresses(); err != nil {
		return nil, fmt.Errorf("%s: %w", dir, err)
	}
	d, err := readDump(ctx, dump, progress)
	if err == nil {
		err = m.convert(ctx, d, progress)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", dump, err)
	}
	if err := m.readApps(ctx, dir, &site, d); err != nil {
		return nil, err
	}
	m.origin.At, m.origin.LastAccount, m.origin.LastHost = millis(d.latest), d.lastUser, d.lastHost
	m.Unsettled = d.unsettled
	m.noteTables(d)
	sum := hashing.New()
	for _, p := range m.Parts("") {
		_, _ = sum.Write(wire.Marshal(&p)) // a hash never fails
	}
	m.origin.Digest = sum.Digest()
	return m, nil
}

func (m *Move) addAddresses() error {
	for i, address := range m.Addresses {
		u, err := url.Parse(address)
		switch {
		case err != nil || u.Host == "":
			return fmt.Errorf("%.100q is not a valid URL; correct it in config.xml or schedulers.txt", address)
		case i == 0:
			m.origin.Host, m.origin.Path = u.Host, strings.TrimSuffix(u.Path, "/")+"/"
		case i == 1:
			m.origin.Upload = u.Path
		case !slices.Contains(m.origin.Schedulers, u.Path):
			m.origin.Schedulers = append(m.origin.Schedulers, u.Path)
		}
		m.Unencrypted = m.Unencrypted || u.Scheme == "http" && gateway.CheckAddress("http://"+u.Host) != nil
	}
	return gateway.CheckPart(&state.BoincPart{Origin: m.origin})
}

func readDump(ctx context.Context, path string, progress Progress) (*database, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, errors.Unwrap(err) // the caller names the file
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	in := bufio.NewReader(&watched{ctx: ctx, in: f, size: info.Size(), progress: progress})
	head, _ := in.Peek(textfile.Head) // an error comes again when the dump is read
	if strings.HasPrefix(string(head), "\x1f\x8b") {
		unpacked, err := gzip.NewReader(in)
		if err != nil {
			return nil, err
		}
		return readDatabase(unpacked)
	}
	if kind, other := textfile.KindOf(head); other {
		return nil, fmt.Errorf("it is %s; %s", kind.Is, kind.Remedy(path))
	}
	return readDatabase(in)
}

// watched reports how much of a file has been read, and stops when its context is cancelled.
type watched struct {
	ctx        context.Context
	in         io.Reader
	read, size int64
	progress   Progress
}

func (w *watched) Read(b []byte) (int, error) {
	n, err := w.in.Read(b)
	w.read += int64(n)
	w.progress("Reading the dump", w.read, w.size)
	return n, cmp.Or(w.ctx.Err(), err)
}

// Parts returns what to send to the cluster, in order. The accounts will allow the given project.
func (m *Move) Parts(project string) (parts []state.BoincPart) {
	origin := m.origin
	origin.Project = project
	for teams := range slices.Chunk(m.teams, gateway.MaxPart) {
		parts = append(parts, state.BoincPart{Origin: origin, Teams: teams})
	}
	for accounts := range slices.Chunk(m.accounts, gateway.MaxPart) {
		parts = append(parts, state.BoincPart{Origin: origin, Accounts: accounts})
	}
	for hosts := range slices.Chunk(m.hosts, gateway.MaxPart) {
		parts = append(parts, state.BoincPart{Origin: origin, Hosts: hosts})
	}
	origin.Complete = true
	return append(parts, state.BoincPart{Origin: origin})
}

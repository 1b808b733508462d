package directory

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/protocol"
)

// Read reads a list from a file if there is one at path, and otherwise calls Fetch. A file may have come from anywhere,
// so it can only point to the Internet.
func Read(ctx context.Context, cfg remote.Config, path string) (*List, error) {
	if strings.Contains(path, "://") || startsWithHost(path) && !fsutil.Exists(path) {
		return Fetch(ctx, cfg, path)
	}
	file, err := fsutil.ReadSmall(ctx, path, maxBytes)
	if err != nil {
		return nil, err
	}
	list, err := Parse(file, remote.Internet)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return list, nil
}

// startsWithHost tells an address without a scheme from the path of a missing file.
func startsWithHost(text string) bool {
	host, _, _ := strings.Cut(text, "/")
	if strings.Contains(host, `\`) || strings.HasSuffix(host, ".txt") || strings.HasSuffix(host, ".json") {
		return false
	}
	return host == "localhost" || strings.ContainsAny(strings.Trim(host, ".:"), ".:")
}

// AllowLocal lets the list point to this machine and its network. Link-local addresses are still refused.
func (l *List) AllowLocal() {
	for i, e := range l.Entries {
		l.Entries[i].Referrer = remote.LocalNetwork
		if remote.IsLoopback(e.URLs[0]) {
			l.Entries[i].Referrer = remote.ThisMachine
		}
	}
}

// Fetch reads the list at an address that the owner typed: that of a cluster, of a page on its site, or of a file on
// any web server. Here and elsewhere in this package, cfg holds the owner's network settings.
func Fetch(ctx context.Context, cfg remote.Config, address string) (*List, error) {
	guesses, _, err := Guess(address)
	if err != nil {
		guesses = []string{address} // a file's address may have characters that a cluster's may not
	}
	for _, guess := range guesses {
		var list *List
		list, err = fetchAt(ctx, cfg, guess)
		if err == nil {
			return list, nil
		}
	}
	return nil, printable{err}
}

func fetchAt(ctx context.Context, cfg remote.Config, address string) (*List, error) {
	r, err := open(cfg, address) // checks the address against cfg
	if err != nil {
		return nil, err
	}
	r.Close()
	at, _ := protocol.ParseAddress(address)
	ctx, cancel := context.WithTimeout(ctx, Patience)
	defer cancel()
	list, failure := fetchFile(ctx, at, "")
	if failure == nil || errors.Is(failure, remote.ErrUnreachable) {
		return list, failure
	}
	at.Base = strings.TrimSuffix(at.Base, "/partners")
	list, err = fetchFile(ctx, at, protocol.PathPartners)
	if err == nil {
		own := &list.Entries[0] // the cluster itself, which may not announce the address that the owner typed
		if !own.Has(at.Base) {
			own.URLs = slices.Insert(own.URLs, 0, at.String())
		}
		return list, nil
	}
	alone := Entry{URLs: []string{at.String()}} // a cluster without the add-on for partners
	conn, err := alone.Connect(ctx, cfg)
	if err != nil {
		return nil, failure
	}
	conn.Close()
	return &List{Entries: []Entry{alone}}, nil
}

func fetchFile(ctx context.Context, at protocol.Address, path string) (*List, error) {
	at.Base += path
	file, from, err := remote.Fetch(ctx, at, maxBytes)
	if err != nil {
		return nil, err
	}
	list, err := Parse(file, from)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", at.Base, err)
	}
	return list, nil
}

func open(cfg remote.Config, address string) (*remote.Remote, error) {
	cfg.URLs, cfg.Random, cfg.Logger = []string{address}, remote.NewRandom(), slog.New(slog.DiscardHandler)
	return remote.Open(cfg)
}

// printable is an error whose text is safe to show, even if it quotes a server.
type printable struct{ error }

func (p printable) Error() string { return problem(p.error) }
func (p printable) Unwrap() error { return p.error }

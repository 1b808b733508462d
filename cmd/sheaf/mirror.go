package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/storage/mirror"
	"github.com/sheafgrid/sheaf/task"
)

type mirrorCommand struct {
	Of          []string `help:"URL of any coordinator of the cluster, or several, separated by commas." required:"" placeholder:"URL"`
	Region      string   `help:"The region that it serves: a country such as DE, or a part of one such as DE-BY. Default: everybody." placeholder:"REGION"`
	Data        string   `help:"Folder for the copies." default:"sheaf-mirror" type:"path" placeholder:"DIR"`
	Space       int64    `help:"Space for the copies, such as 50GiB. When it is full, those that nobody reads are deleted." default:"20GiB" type:"bytes" placeholder:"SIZE"`
	Listen      string   `help:"Address to listen on." default:"127.0.0.1:7740" placeholder:"HOST:PORT"`
	Certificate string   `help:"File with a certificate, for HTTPS." type:"path" placeholder:"FILE"`
	Key         string   `help:"File with the certificate's key." type:"path" placeholder:"FILE"`
	plainFlag
}

// mirrored is the cluster that a mirror reads from. Downloads are spread over all its members.
type mirrored struct {
	*remote.Remote
	downloader *remote.Downloader
}

func newMirrored(r *remote.Remote) mirrored { return mirrored{r, remote.NewDownloader(r)} }

func (m mirrored) Size(ctx context.Context, blob task.Digest) (int64, error) {
	return m.downloader.FromCoordinators(blob).Size(ctx)
}

func (m mirrored) Fetch(ctx context.Context, blob task.Digest, offset, length int64, w io.Writer) error {
	return m.downloader.FromCoordinators(blob).Fetch(ctx, offset, length, w)
}

// followMembers keeps the list of members current, until ctx ends.
func (m mirrored) followMembers(ctx context.Context) {
	for tick := time.Tick(5 * time.Minute); ctx.Err() == nil; {
		select {
		case <-tick:
			_, _ = m.Cluster(ctx) // on failure the last list stays
		case <-ctx.Done():
		}
	}
}

// Run serves until it is interrupted.
func (c *mirrorCommand) Run(a *app) (err error) {
	terminal.OutliveReaders()
	if err := task.Region(c.Region).Check(); err != nil {
		return terminal.Usagef("--region: %w", err)
	}
	if (c.Certificate == "") != (c.Key == "") {
		return terminal.Usagef("--certificate and --key belong together")
	}
	log := terminal.Logger(a.Stderr, slog.LevelInfo)
	r, err := remote.Open(remote.Config{URLs: c.Of, PlainHTTP: c.PlainHTTP, Patience: 10 * time.Second, Random: newRandom(), Logger: log})
	if err != nil {
		return terminal.WithExit(err, terminal.ExitUsage)
	}
	defer r.Close()
	if _, err := r.Cluster(a.Context); err != nil {
		return err
	}
	source := newMirrored(r)
	m, err := mirror.Open(mirror.Config{Dir: c.Data, Space: c.Space, Of: c.Of[0], Region: task.Region(c.Region), Source: source, Logger: log})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, m.Close()) }()
	pruning, endPruning := context.WithCancel(a.Context)
	var pruner sync.WaitGroup
	pruner.Go(func() { m.Run(pruning) })
	pruner.Go(func() { source.followMembers(pruning) })
	defer pruner.Wait()
	defer endPruning()
	listener, err := net.Listen("tcp", c.Listen)
	if err != nil {
		return fmt.Errorf("mirror: %w; choose another address with --listen", err)
	}
	server := &http.Server{Handler: m, ReadHeaderTimeout: 10 * time.Second, IdleTimeout: 2 * time.Minute, MaxHeaderBytes: 16 << 10, ErrorLog: slog.NewLogLogger(slog.DiscardHandler, slog.LevelError)}
	stop := context.AfterFunc(a.Context, func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(a.Context), 5*time.Second)
		defer cancel()
		if server.Shutdown(ctx) != nil {
			server.Close()
		}
	})
	defer stop()
	scheme := "http"
	if c.Key != "" {
		scheme = "https"
	}
	a.Say("Mirror of %s for %s at %s://%s", c.Of[0], cmp.Or(c.Region, "everybody"), scheme, listener.Addr())
	if c.Key != "" {
		err = server.ServeTLS(listener, c.Certificate, c.Key)
	} else {
		err = server.Serve(listener)
	}
	if !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	s, err := m.Status()
	a.Say("%s from here, %s brought from the cluster.", terminal.Plural(s.Served, "read"), terminal.Plural(s.Fetched, "blob"))
	return err
}

type operatorMirrorCommand struct {
	URL    string `arg:"" help:"Its address, as volunteers reach it." placeholder:"URL"`
	Region string `help:"The region that it serves: a country such as DE, or a part of one. Default: everybody." placeholder:"REGION"`
	Remove bool   `help:"Remove the mirror from the list."`
	serverFlags
}

func (c *operatorMirrorCommand) Run(a *app) error {
	m := protocol.Mirror{URL: c.URL, Region: task.Region(c.Region)}
	action := protocol.ActionMirror
	if c.Remove {
		action, m.Region = protocol.ActionForget, ""
	} else if err := m.Check(); err != nil {
		return terminal.WithExit(err, terminal.ExitUsage)
	}
	s, err := c.operator(a)
	if err != nil {
		return err
	}
	if _, err := s.Call(a.Context, protocol.PurposeOperate, protocol.Operate{Action: action, Mirror: m}); err != nil {
		return err
	}
	a.Print(m)
	switch {
	case c.Remove:
		a.Say("Removed %s. Machines stop using it within an hour.", m.URL)
		return nil
	case m.Region == "":
		a.Say("All machines hear of %s within an hour.", m.URL)
	default:
		a.Say("Machines in %s hear of %s within an hour.", m.Region.Country(), m.URL)
	}
	if !strings.HasPrefix(m.URL, "https://") && !remote.IsLoopback(m.URL) {
		a.Say("Only clients started with --plain-http will use it. Give it an https:// address to serve the others too.")
		if !c.PlainHTTP {
			return nil // without that flag, this command does not call such an address either
		}
	}
	if err := remote.CheckCache(a.Context, m.URL); err != nil {
		fmt.Fprintf(a.Stderr, "sheaf: warning: the mirror does not answer properly: %v. Check the address and that the mirror is running; machines use other sources meanwhile.\n", err)
	}
	return nil
}

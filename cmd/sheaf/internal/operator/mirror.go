package operator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/sheafgrid/sheaf/addons/mirror"
	"github.com/sheafgrid/sheaf/cmd/sheaf/cli"
	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// MirrorCommand is sheaf mirror.
type MirrorCommand struct {
	Of          []string    `help:"URL of any coordinator of the cluster, or several, separated by commas." required:"" placeholder:"URL"`
	Region      task.Region `help:"The region that the mirror serves: a country such as DE, or a subdivision such as DE-BY. Default: all regions." placeholder:"REGION"`
	Data        string      `help:"Directory for cached files." default:"sheaf-mirror" type:"path" placeholder:"DIR"`
	Space       int64       `help:"Cache size, such as 50GiB. When the cache is full, unused files are evicted." default:"20GiB" type:"bytes" placeholder:"SIZE"`
	Listen      string      `help:"Address to listen on." default:"127.0.0.1:7740" placeholder:"HOST:PORT"`
	Certificate string      `help:"File with a certificate, for HTTPS." type:"path" placeholder:"FILE"`
	Key         string      `help:"File with the certificate's key." type:"path" placeholder:"FILE"`
	cli.PlainFlag
}

// Run serves until it is interrupted.
func (c *MirrorCommand) Run(a *app) (err error) {
	terminal.OutliveReaders()
	a.IgnoreWriteErrors()
	if err := c.Region.Check(); err != nil {
		return terminal.Usagef("--region: %w", err)
	}
	if (c.Certificate == "") != (c.Key == "") {
		return terminal.Usagef("--certificate and --key must be used together")
	}
	log := terminal.Logger(a.Stderr, slog.LevelInfo)
	r, err := remote.Open(remote.Config{URLs: c.Of, PlainHTTP: c.PlainHTTP, Patience: 10 * time.Second, Random: remote.NewRandom(), Logger: log})
	if err != nil {
		return terminal.WithExit(err, terminal.ExitUsage)
	}
	defer r.Close()
	if _, err := r.Cluster(a.Context); err != nil {
		return err
	}
	source := mirror.NewCluster(r)
	m, err := mirror.Open(mirror.Config{Dir: c.Data, Space: c.Space, Of: c.Of[0], Region: c.Region, Source: source, Logger: log})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, m.Close()) }()
	ctx, cancel := context.WithCancel(a.Context)
	var background sync.WaitGroup
	background.Go(func() { m.Run(ctx) })
	background.Go(func() { source.FollowMembers(ctx) })
	defer background.Wait()
	defer cancel()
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
	a.Say("%s served, %s fetched from the cluster.", terminal.Plural(s.Served, "read"), terminal.Plural(s.Fetched, "blob"))
	return err
}

type announceMirrorCommand struct {
	URL    string      `arg:"" help:"The URL at which volunteers reach the mirror." placeholder:"URL"`
	Region task.Region `help:"The region that the mirror serves: a country such as DE, or a subdivision of one. Default: all regions." placeholder:"REGION"`
	Remove bool        `help:"Remove the mirror from the list."`
	operatorFlags
}

func (c *announceMirrorCommand) Run(a *app) error {
	m := protocol.Mirror{URL: c.URL, Region: c.Region}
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
		a.Say("All machines will learn about %s within an hour.", m.URL)
	default:
		a.Say("Machines in %s will learn about %s within an hour.", m.Region.Country(), m.URL)
	}
	if !strings.HasPrefix(m.URL, "https://") && !remote.IsLoopback(m.URL) {
		a.Say("Only clients started with --plain-http will use this mirror. Give it an https:// address to serve other clients too.")
		if !c.PlainHTTP {
			return nil // without that flag, this command does not call such an address either
		}
	}
	if err := remote.CheckCache(a.Context, m.URL); err != nil {
		a.Warn("warning: the mirror does not answer properly: %v. Check the address and that the mirror is running; machines use other sources meanwhile.", err)
	}
	return nil
}

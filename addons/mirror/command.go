package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/sheafgrid/sheaf/cmd/sheaf/cli"
	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/task"
)

// Command is sheaf mirror.
type Command struct {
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
func (c *Command) Run(a *terminal.Terminal) (err error) {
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
	source := NewCluster(r)
	m, err := Open(Config{Dir: c.Data, Space: c.Space, Of: c.Of[0], Region: c.Region, Source: source, Logger: log})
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
	stop := context.AfterFunc(a.Context, func() { server.Close() }) // readers resume elsewhere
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

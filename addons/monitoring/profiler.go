package monitoring

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/pprof"
	"time"

	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/internal/terminal"
)

// Profiler serves Go's profiler to users of this machine.
type Profiler struct {
	listener net.Listener
	server   *http.Server
}

// NewProfiler listens on a loopback address. It rejects other addresses, because profiles reveal memory and cost CPU
// time. It returns nil if the address is empty.
func NewProfiler(address string) (*Profiler, error) {
	if address == "" {
		return nil, nil
	}
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return nil, terminal.Usagef("--debug-addr %q: expected HOST:PORT, such as 127.0.0.1:6060", address)
	}
	if !net.ParseIP(host).IsLoopback() {
		return nil, terminal.Usagef("--debug-addr %q: profiles expose memory contents, so only a loopback address is allowed, such as 127.0.0.1:6060", address)
	}
	l, err := net.Listen("tcp", address)
	if err != nil {
		return nil, fmt.Errorf("listening for profilers on %s: %w; choose another address with --debug-addr", address, err)
	}
	mux := http.NewServeMux()
	mux.HandleFunc("/debug/pprof/", pprof.Index)
	mux.HandleFunc("/debug/pprof/cmdline", pprof.Cmdline)
	mux.HandleFunc("/debug/pprof/profile", pprof.Profile)
	mux.HandleFunc("/debug/pprof/symbol", pprof.Symbol)
	mux.HandleFunc("/debug/pprof/trace", pprof.Trace)
	return &Profiler{listener: l, server: &http.Server{Handler: mux, ReadHeaderTimeout: 10 * time.Second}}, nil
}

// ServeDuring serves profiles until run returns.
func (p *Profiler) ServeDuring(ctx context.Context, run func(context.Context) error) error {
	if p == nil {
		return run(ctx)
	}
	serve := func(context.Context) error {
		if err := p.server.Serve(p.listener); !errors.Is(err, http.ErrServerClosed) {
			return fmt.Errorf("profiler: %w", err)
		}
		return nil
	}
	return pace.Together(ctx, serve, func(ctx context.Context) error {
		defer p.server.Close()
		return run(ctx)
	})
}

// Package tabtest lets a test on this machine run programs in a real browser. A sandbox.Runner starts Relay as its child,
// and a worker of the browser, served as coordinators serve it, takes that child's place.
package tabtest

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"golang.org/x/net/websocket"

	"github.com/sheafgrid/sheaf/addons/site/tab"
)

//go:embed assets/relay.js
var script string

// Browser is a headless browser that waits for programs.
type Browser struct {
	Address string // for Relay
	Close   func()
}

// Start starts chromium or firefox-esr, with a new profile in a folder.
func Start(program, folder string) (*Browser, error) {
	relays, err := net.Listen("tcp", "127.0.0.1:0")
	site, err2 := net.Listen("tcp", "127.0.0.1:0")
	if err := errors.Join(err, err2); err != nil {
		return nil, err
	}
	server := &http.Server{Handler: serve(relays)}
	go server.Serve(site)
	page := "http://" + site.Addr().String()
	args := []string{"--headless", "--no-sandbox", "--disable-background-networking", "--no-proxy-server", "--user-data-dir=" + folder, page}
	if strings.HasPrefix(filepath.Base(program), "firefox") {
		args = []string{"--headless", "--offline", "--profile", folder, page} // offline, it still reaches this machine
	}
	ctx, stop := context.WithCancel(context.Background())
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	end := func() {
		stop()
		_ = errors.Join(cmd.Wait(), server.Close(), relays.Close()) // the test is over
	}
	if err := errors.Join(os.MkdirAll(folder, 0o700), cmd.Start()); err != nil {
		end()
		return nil, err
	}
	return &Browser{relays.Addr().String(), end}, nil
}

// serve gives the page one relay for each socket that it opens.
func serve(relays net.Listener) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /{$}", func(w http.ResponseWriter, _ *http.Request) {
		tab.Isolate(w.Header())
		files := tab.Path + tab.Version()
		fmt.Fprintf(w, `<!doctype html><script type="importmap">{"imports": {"tab/": "%s/"}}</script><script type="module">%s</script>`, files, script)
	})
	mux.HandleFunc("GET "+tab.Path+"{version}/{name}", func(w http.ResponseWriter, r *http.Request) {
		if !tab.Serve(w, r.PathValue("version"), r.PathValue("name"), nil) {
			http.NotFound(w, r)
		}
	})
	mux.Handle("GET /relay", websocket.Handler(func(page *websocket.Conn) {
		page.PayloadType = websocket.BinaryFrame
		if relay, err := relays.Accept(); err == nil {
			join(page, relay, relay)
			relay.Close()
		}
	}))
	return mux
}

// Relay is a process that passes its standard input and output on to a browser, until either ends.
func Relay(address string) error {
	browser, err := net.Dial("tcp", address)
	if err == nil {
		join(browser, os.Stdin, os.Stdout)
	}
	return err
}

func join(far io.ReadWriter, in io.Reader, out io.Writer) {
	ended := make(chan struct{}, 2)
	pass := func(to io.Writer, from io.Reader) {
		_, _ = io.Copy(to, from) // the other side says what is missing
		ended <- struct{}{}
	}
	go pass(far, in)
	go pass(out, far)
	<-ended
}

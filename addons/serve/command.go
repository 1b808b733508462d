package serve

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"path/filepath"
	"sync"
	"time"

	"github.com/sheafgrid/sheaf/cmd/sheaf/cli"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/terminal"
)

// Command is sheaf serve.
type Command struct {
	Model  []string `help:"A model to offer, as for sheaf job submit. Can be repeated." required:"" sep:"none" placeholder:"NAME"`
	Listen string   `help:"Loopback address to listen on." default:"127.0.0.1:7750" placeholder:"HOST:PORT"`
	Data   string   `help:"Directory for the key, files and batches." default:"${dataHome}/serve" type:"path" placeholder:"DIR"`

	Chunksize   uint64        `help:"Requests in each task." placeholder:"N" rare:""`
	Publish     []string      `help:"Allow this gated model to be uploaded." placeholder:"NAME" rare:""`
	PublicAfter time.Duration `help:"Make jobs public after this time." placeholder:"TIME" rare:""`
	cli.ServerFlags
}

// Run serves until it is interrupted.
func (c *Command) Run(a *terminal.Terminal) error {
	terminal.OutliveReaders()
	a.IgnoreWriteErrors()
	if !isLoopback(c.Listen) {
		return terminal.Usagef("--listen %s: expected a loopback address, such as 127.0.0.1:7750", c.Listen)
	}
	listener, err := net.Listen("tcp", c.Listen)
	if err != nil {
		return fmt.Errorf("%w; choose another address with --listen", err)
	}
	defer listener.Close()
	if err := fsutil.MkdirAllSync(c.Data, 0o700); err != nil {
		return err
	}
	unlock, err := fsutil.Lock(filepath.Join(c.Data, "lock"))
	if err != nil {
		return fmt.Errorf("%w; choose another directory with --data", err)
	}
	defer unlock()
	s, err := open(c, a)
	if err != nil {
		return err
	}
	if err := s.prepare(a.Context); err != nil {
		return err
	}
	if s.stream != nil {
		defer s.stream.Close()
	}

	ctx, stop := context.WithCancel(a.Context)
	var loops sync.WaitGroup
	defer loops.Wait()
	defer stop()
	loops.Go(func() { s.runBatches(ctx) })
	for model := range s.queues {
		loops.Go(func() { s.gather(ctx, model) })
	}
	web := &http.Server{Handler: s.handler(), ReadHeaderTimeout: 10 * time.Second, ReadTimeout: 10 * time.Minute}
	context.AfterFunc(ctx, func() { web.Close() })
	url := fmt.Sprintf("http://%s/v1", listener.Addr())
	a.Print(map[string]string{"base_url": url, "api_key": s.key})
	a.Say("OPENAI_BASE_URL=%s\nOPENAI_API_KEY=%s", url, s.key)
	if err := web.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

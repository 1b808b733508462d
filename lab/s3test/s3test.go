// Package s3test starts an S3 server for tests, which keeps its objects as files. If $SHEAF_S3_SERVER names Versity's
// gateway, that is the server. Otherwise a small imitation runs in the test's process, so that go test needs no download.
// CI runs the same tests against both.
package s3test

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/addons/s3"
	"github.com/sheafgrid/sheaf/lab/freeport"
)

// The keys and the bucket of every server here.
const (
	access = "sheaf-test"
	secret = "a secret of no value"
	Bucket = "sheaf"
)

// Server is a running S3 server.
type Server struct {
	tb     testing.TB
	binary string
	port   int
	dir    string
	stop   func() // nil while it is down
}

// Start runs a server with an empty bucket until the test ends.
func Start(tb testing.TB) *Server {
	tb.Helper()
	if runtime.GOOS == "windows" {
		tb.Skip("the S3 server of these tests does not run on Windows")
	}
	ports, err := freeport.Loopback(1)
	if err != nil {
		tb.Fatal(err)
	}
	s := &Server{tb: tb, binary: os.Getenv("SHEAF_S3_SERVER"), port: ports[0], dir: tb.TempDir()}
	for _, name := range []string{"data/" + Bucket, "meta"} {
		if err := os.MkdirAll(filepath.Join(s.dir, name), 0o700); err != nil {
			tb.Fatal(err)
		}
	}
	s.Up()
	tb.Cleanup(s.Down)
	return s
}

// Config reaches the server's bucket.
func (s *Server) Config(prefix string) s3.Config {
	return s3.Config{
		Endpoint: fmt.Sprintf("http://127.0.0.1:%d", s.port), Bucket: Bucket, Prefix: prefix, Keys: s3.NewKeys(access, secret),
	}
}

// File is where the server keeps an object.
func (s *Server) File(name string) string {
	return filepath.Join(s.dir, "data", Bucket, filepath.FromSlash(name))
}

// Up starts the server, after Down too, with what it had.
func (s *Server) Up() {
	s.tb.Helper()
	address := fmt.Sprintf("127.0.0.1:%d", s.port)
	if s.binary == "" {
		s.imitate(address)
		return
	}
	cmd := exec.Command(s.binary, "--port", address, "--access", access, "--secret", secret, "--quiet", "--keep-alive",
		"posix", "--sidecar", filepath.Join(s.dir, "meta"), filepath.Join(s.dir, "data"))
	if err := cmd.Start(); err != nil {
		s.tb.Fatal(err)
	}
	s.stop = func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait() // killed: that is its error
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	for {
		c, err := (&net.Dialer{}).DialContext(ctx, "tcp", address)
		if err == nil {
			_ = c.Close()
			return
		}
		if ctx.Err() != nil {
			s.tb.Fatalf("the S3 server does not come up: %v", err)
		}
		runtime.Gosched()
	}
}

// Down ends the server, in the middle of what it is doing.
func (s *Server) Down() {
	if s.stop != nil {
		s.stop()
		s.stop = nil
	}
}

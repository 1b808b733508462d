package serve

import (
	"crypto/rand"
	"fmt"
	"path/filepath"
	"strings"
	"sync"

	"golang.org/x/sync/semaphore"

	"github.com/sheafgrid/sheaf/cmd/sheaf/cli"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/publisher/referee"
)

// server is a running Command.
type server struct {
	*Command
	a    *terminal.Terminal
	key  string
	work string // a directory for what need not survive a restart

	files   table[file]
	batches table[batch]
	inputs  sync.Mutex // keeps a file from being deleted while a batch is created

	queues map[string]chan call // by model
	room   *semaphore.Weighted  // bytes for the calls that are waiting

	width                int            // how many batches run at a time, and how many jobs for each model's calls
	runner               sandbox.Runner // without a cluster
	forBatches, forCalls *cli.Session   // with one
	stream               *referee.Stream
}

// open reads the data directory, which the caller has locked.
func open(c *Command, a *terminal.Terminal) (s *server, err error) {
	s = &server{Command: c, a: a, work: filepath.Join(c.Data, "sheaf-work"), queues: map[string]chan call{}, room: semaphore.NewWeighted(waitingBytes)}
	for _, model := range c.Model {
		s.queues[model] = make(chan call)
	}
	s.key, err = loadKey(filepath.Join(c.Data, "key"))
	if err != nil {
		return nil, err
	}
	if err := s.files.open(filepath.Join(c.Data, "files")); err != nil {
		return nil, err
	}
	if err := s.batches.open(filepath.Join(c.Data, "batches")); err != nil {
		return nil, err
	}
	if err := fsutil.RemoveAll(s.work); err != nil {
		return nil, err
	}
	return s, fsutil.MkdirAllSync(s.work, 0o700)
}

func loadKey(path string) (string, error) {
	fresh := "sk-" + rand.Text()
	if !fsutil.Exists(path) {
		return fresh, fsutil.WriteFileAtomic(path, []byte(fresh), 0o600)
	}
	text, err := fsutil.ReadRegular(path, 1024)
	key := strings.TrimSpace(string(text))
	if err == nil && len(key) < len(fresh) {
		err = fmt.Errorf("the key in %s is too short; delete the file to get a new one", path)
	}
	return key, err
}

package soak

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/sheafgrid/sheaf/lab/processes"
	"github.com/sheafgrid/sheaf/protocol"
)

const (
	readers     = 4
	readerPause = 400 * time.Millisecond
	banPause    = 15 * time.Second
	backupPause = 45 * time.Second

	banReason = "lies in the soak test"
)

// pages are what people read, beside the pages of jobs.
var pages = []string{
	"/", "/projects", "/projects/" + steadyProject, "/jobs", "/people", "/shares", "/log", "/health", "/give",
	protocol.PathOverview, protocol.PathPeople, protocol.PathJobs,
}

func (s *soak) anyURL() string { return s.nodes[rand.IntN(len(s.nodes))].URL }

// readPages reads random pages from random coordinators. A coordinator may be away or say that it is not ready, but it
// must never answer with an internal error.
func (s *soak) readPages(ctx context.Context) error {
	var all sync.WaitGroup
	for range readers {
		all.Go(func() {
			for s.rest(ctx, readerPause) {
				_, err := s.Get(s.anyURL() + s.anyPage())
				if err == nil {
					s.count(func(r *Report) { r.Pages++ })
				} else if errors.Is(err, processes.ErrInternal) {
					s.Problem("%v", err)
				}
			}
		})
	}
	for s.rest(ctx, readerPause) {
		_, _ = s.Get(s.anyURL() + protocol.PathLive) // the feed never ends, so this reader leaves at its timeout
	}
	all.Wait()
	return nil
}

func (s *soak) anyPage() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.jobIDs) > 0 && rand.IntN(4) == 0 {
		return "/jobs/" + s.jobIDs[rand.IntN(len(s.jobIDs))]
	}
	return pages[rand.IntN(len(pages))]
}

// banLiars lets one liar after the other join, and bans each once it has returned a result.
func (s *soak) banLiars(ctx context.Context) error {
	for n, more := 1, true; more; n, more = n+1, s.rest(ctx, banPause) {
		// Liars with the same seed would agree with each other, and could outvote the honest.
		liar := s.NewClient(fmt.Sprint("liar-", n), chainProject, "--cores", "1", "--page", "off", "--lie", "100", "--lie-seed", fmt.Sprint(n%255+1))
		if err := s.banLiar(ctx, liar); err != nil {
			return s.Explain(liar, err)
		}
	}
	return nil
}

func (s *soak) banLiar(ctx context.Context, liar *processes.Process) error {
	if err := s.Start(liar); err != nil {
		return err
	}
	defer liar.Kill()
	for lied := false; !lied; {
		if !s.rest(ctx, time.Second) {
			return nil
		}
		reports, err := processes.ReadTrail(liar.Trail)
		if err != nil {
			return err
		}
		if !liar.Running() {
			return fmt.Errorf("%s exited", liar.Name)
		}
		lied = len(reports) > 0
	}
	if _, err := s.ask(ctx, operatorKey, "operator", "ban", "account:"+liar.Name, "--for", "1d", "--reason", banReason); err != nil {
		return err
	}
	return s.Retry(ctx, func() error {
		log, err := os.ReadFile(liar.Log)
		if err != nil {
			return err
		}
		if !bytes.Contains(log, []byte(banReason)) {
			return fmt.Errorf("%s was not turned away after its ban", liar.Name)
		}
		s.count(func(r *Report) { r.Bans++ })
		return nil
	})
}

// makeBackups backs the cluster up again and again, a last time when the load ends, and checks each backup.
func (s *soak) makeBackups(ctx context.Context) error {
	path := filepath.Join(s.Dir, "cluster.backup")
	for more := true; more; {
		more = s.rest(ctx, backupPause)
		if _, err := s.askUntilDone(ctx, operatorKey, "operator", "backup", path); err != nil {
			return err
		}
		if _, err := s.Command(ctx, "operator", "fsck", path); err != nil {
			return err
		}
		if err := os.Remove(path); err != nil {
			return err
		}
		s.count(func(r *Report) { r.Backups++ })
	}
	return nil
}

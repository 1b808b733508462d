package publisher

import (
	"context"
	"fmt"
	"strings"
	"sync"

	"github.com/sheafgrid/sheaf/protocol"
)

// losses collects what a fetch had to skip because the cluster has lost it.
type losses struct {
	mu    sync.Mutex
	names []string // the first maxNamed
	count int
	run   lostRun // may still grow, so it is not counted yet
}

// lostRun is a range of tasks whose results are lost. It counts as one loss.
type lostRun struct {
	level      uint8
	from, next uint64
	guessed    bool // some of the tasks were not tried
}

func (r lostRun) String() string {
	if r.next == r.from+1 {
		return fmt.Sprintf("the result of task %d%s", r.from, ofLevel(r.level))
	}
	text := fmt.Sprintf("the results of tasks %d to %d%s", r.from, r.next-1, ofLevel(r.level))
	if r.guessed {
		return "probably " + text
	}
	return text
}

const maxNamed = 20

// skip notes a loss and returns nil if err reports one. It returns any other error unchanged.
func (l *losses) skip(err error, format string, args ...any) error {
	if !protocol.HasCode(err, protocol.CodeDamaged) {
		return err
	}
	l.add(fmt.Sprintf(format, args...))
	return nil
}

func (l *losses) add(name string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.count++
	if l.count <= maxNamed {
		l.names = append(l.names, name)
	}
}

// skipResults is like skip for the results of a range of tasks, of which only the first was tried. It joins adjacent
// ranges. Only one goroutine may call it.
func (l *losses) skipResults(err error, level uint8, from, next uint64) error {
	if !protocol.HasCode(err, protocol.CodeDamaged) {
		return err
	}
	if l.run.level != level || l.run.next != from {
		l.endRun()
		l.run = lostRun{level: level, from: from}
	}
	l.run.next = next
	l.run.guessed = l.run.guessed || next > from+1
	return nil
}

func (l *losses) endRun() {
	if l.run.next > l.run.from {
		l.add(l.run.String())
	}
	l.run = lostRun{}
}

// none reports whether nothing has been skipped. No download may be running.
func (l *losses) none() bool { return l.count == 0 && l.run == lostRun{} }

// err returns the error that names the losses, or nil if there are none. No download may be running.
func (l *losses) err() error {
	l.endRun()
	if l.count == 0 {
		return nil
	}
	what := strings.Join(l.names, ", ")
	if l.count > maxNamed {
		what += fmt.Sprintf(" and at least %d more", l.count-maxNamed)
	}
	return protocol.Refuse(protocol.CodeDamaged, "damaged or lost on the cluster: %s. All other outputs were fetched. "+
		"Ask the cluster's operator to run 'sheaf operator repair', then fetch again", what)
}

// hopeless is how many results must be lost at the start of a page to conclude that its whole pack is lost.
const hopeless = 256

// salvage reads a damaged page of results one task at a time.
func (f *fetcher) salvage(ctx context.Context, level uint8, from, next uint64) (protocol.ResultPage, error) {
	page := protocol.ResultPage{Next: next}
	for i := from; i < next; i++ {
		one, err := f.source.Results(ctx, f.job, level, i, 1)
		if err == nil {
			page.Results = append(page.Results, one.Results...)
		} else if i == from+hopeless && len(page.Results) == 0 {
			return page, f.lost.skipResults(err, level, i, next)
		}
		if err := f.lost.skipResults(err, level, i, i+1); err != nil {
			return page, err
		}
	}
	return page, nil
}

func ofLevel(level uint8) string {
	if level == 0 {
		return ""
	}
	return fmt.Sprintf(" of level %d", level)
}

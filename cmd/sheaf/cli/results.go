package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"

	"github.com/sheafgrid/sheaf/internal/fsutil/userdir"
	"github.com/sheafgrid/sheaf/internal/integrity/identity"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/table"
	"github.com/sheafgrid/sheaf/task"
)

// ResultFlags are the ServerFlags of a command that reads results, and checks the user's own with a sample.
type ResultFlags struct {
	Sample sampleSize `help:"How many tasks, calls or requests to recompute on this machine to check your job's results, or off. Default: 3 %, from 20 to 3,300." env:"SHEAF_SAMPLE" placeholder:"N"`
	ServerFlags
}

// sampleSize is like account.Config.Sample.
type sampleSize int

func (n *sampleSize) UnmarshalText(text []byte) error {
	size, err := strconv.Atoi(string(text))
	switch {
	case len(text) == 0: // the variable is set but empty
	case string(text) == "off" || err == nil && size == 0:
		*n = -1
	case err != nil || size < 0:
		return errors.New("expected a number of tasks, such as 300, or off")
	default:
		*n = sampleSize(size)
	}
	return nil
}

// ReaderOf is like ServerFlags.ReaderOf, and sets the size of the session's sample.
func (f *ResultFlags) ReaderOf(a *terminal.Terminal, name string) (*Session, task.JobID, error) {
	s, id, err := f.ServerFlags.ReaderOf(a, name)
	if err == nil {
		s.Config.Sample = int(f.Sample)
	}
	return s, id, err
}

// Owes reports whether the user can expect a finished check of the results that an account has published.
func (f *ResultFlags) Owes(publisher task.Key) bool {
	key, err := identity.Load(cmp.Or(f.Account, userdir.AccountFile()), identity.Account)
	return f.Sample >= 0 && err == nil && protocol.PublicKey(key) == publisher
}

// Statement is a statement as commands print it with --json.
type Statement struct {
	protocol.Statement
	Text string `json:"text"`
}

// Worded adds the text to a statement. The zero statement stays zero.
func Worded(s protocol.Statement) Statement {
	if s.State == "" {
		return Statement{}
	}
	return Statement{s, terminal.Printable(s.String())}
}

// checkedSource checks the jobs whose results are read on this machine, since nothing will trace them later.
type checkedSource struct {
	publisher.Source
	session *Session
	checks  sync.Map // of task.JobID to a function that returns the verdict
}

func (s *checkedSource) Job(ctx context.Context, id task.JobID) (protocol.JobView, error) {
	v, err := s.Source.Job(ctx, id)
	if err != nil {
		return v, err
	}
	verdict, _ := s.checks.LoadOrStore(id, sync.OnceValue(func() error {
		report, err := s.session.Check(ctx, table.Reader{}, v)
		if err == nil && publisher.CodeOf(report.Err()) == publisher.CodeUnchecked {
			return publisher.CodeUnchecked.Errorf("job %s is %s. To read it anyway, set SHEAF_SAMPLE=off", id, report.Statement)
		}
		return cmp.Or(err, report.Err())
	}))
	return v, verdict.(func() error)()
}

// WaitNotes returns a function that says when volunteers start and stop compiling a job's program, and what blocks the
// job. The Python package reads these notes. They go to standard error, because its released versions accept no further
// lines of JSON.
func WaitNotes(a *terminal.Terminal, s *Session) func(protocol.JobView) {
	last, warned, obstacles := "", false, s.Obstacles()
	return func(j protocol.JobView) {
		if a.JSON {
			for _, text := range obstacles.Check(a.Context, j) {
				a.Warn("(job %s) %s", terminal.Printable(j.Name), text)
			}
		}
		if d := j.CPUDifference; d != nil && len(d.Accepted) == 0 && !warned {
			a.Warn("waiting for another account (results differ). %s", terminal.Printable(d.Summary+" "+d.Advice))
			warned = true
		}
		switch j.Compiling {
		case last:
		case "":
			a.Warn("no longer waiting for volunteers to compile")
		default:
			a.Warn("compiling %s on volunteers' machines (first time only); this may take a few minutes", terminal.Printable(j.Compiling))
		}
		last = j.Compiling
	}
}

// ShowText returns the command that shows a job on a cluster. servers is the value of --server.
func ShowText(job task.JobID, servers string) string {
	return fmt.Sprintf("sheaf job show %s --server %s", job, servers)
}

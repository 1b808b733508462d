package steer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/client"
	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// NoNotices is the file in a data directory that turns notifications off.
const NoNotices = "notices.off"

// Notices reports whether the client of a data folder may show notices on the desktop.
func Notices(dir string) bool {
	_, err := os.Lstat(filepath.Join(dir, NoNotices))
	return err != nil
}

// SetNotices turns them on or off, also while the client runs.
func SetNotices(dir string, on bool) error {
	path := filepath.Join(dir, NoNotices)
	switch {
	case on:
		return fsutil.RemoveIfExists(path)
	case Notices(dir):
		return os.WriteFile(path, nil, 0o600)
	}
	return nil
}

// How rare notices are.
const (
	lookEvery    = 10 * time.Second
	lastsFor     = 45 * time.Second     // before it is told: less than the first pause after trouble
	noticeEvery  = time.Hour            // at most
	quietFor     = 7 * 24 * time.Hour   // after it was last seen, the same is not told again
	projectQuiet = 365 * 24 * time.Hour // who did not say yes to a project has said no
	waitingEvery = 6 * time.Hour        // how often an idle machine asks whose jobs wait
	waitingHolds = 5 * time.Minute      // the answer: a notice must not name a project whose job has long ended

	anyNotice = "notice" // is in the diary while the last one is too recent for another
	maxNotice = 400      // bytes of its text
)

// need is something that only the machine's owner can change. Its key is the same whenever it comes again.
type need struct {
	key, title, text string
	quiet            time.Duration
}

// notifier works out when a client needs its owner, and shows desktop notifications sparingly.
type notifier struct {
	client *Client
	show   func(ctx context.Context, title, text string) error
	since  map[string]time.Time // when each present need was first seen
}

// run watches the client until ctx is done.
func (n *notifier) run(ctx context.Context) {
	_ = pace.Every(ctx, lookEvery, func() error {
		if Notices(n.client.Config.Dir) {
			n.look(ctx, time.Now(), n.needs(ctx))
		}
		return nil
	})
}

// tellEnd tells the owner that the client is exiting with an error, which would go unnoticed in a service.
func (n *notifier) tellEnd(ctx context.Context, why error) {
	if Notices(n.client.Config.Dir) {
		n.tell(ctx, time.Now(), stopped("", why))
	}
}

// look tells those of the present needs that have lasted.
func (n *notifier) look(ctx context.Context, now time.Time, needs []need) {
	before := n.since
	n.since = map[string]time.Time{}
	for _, one := range needs {
		n.since[one.key] = cmp.Or(before[one.key], now)
		if now.Sub(n.since[one.key]) >= lastsFor {
			n.tell(ctx, now, one)
		}
	}
}

func (n *notifier) tell(ctx context.Context, now time.Time, one need) {
	if !n.client.Diary.Told(now, one.key) {
		if n.client.Diary.Told(now, anyNotice) || n.show(ctx, one.title, quantity.Clip(quantity.Printable(one.text), maxNotice)) != nil {
			return // it is tried again, for instance once somebody has logged in
		}
		n.client.Diary.Tell(anyNotice, now.Add(noticeEvery))
	}
	n.client.Diary.Tell(one.key, now.Add(one.quiet))
}

// needs returns the present needs, the worst first. An owner who has paused the client wants to hear of none.
func (n *notifier) needs(ctx context.Context) (all []need) {
	s := n.client.Status()
	if s.Rules.Paused {
		return nil
	}
	for _, c := range s.Closings() {
		all = append(all, need{"closing " + c.Token, "Will you follow your Sheaf cluster?", c.Question(), quietFor})
	}
	if s.Mistake != "" {
		all = append(all, need{"mistake", "Your Sheaf rules contain an error", s.MistakeText(), quietFor})
	}
	if s.Rules.Missing != "" {
		all = append(all, need{"missing", "Sheaf cannot check one of your limits", s.Rules.MissingText() + " More: sheaf client why", quietFor})
	}
	if s.Code == plan.CodeNoProject {
		all = append(all, need{"no project", "Sheaf needs you to choose a project", "No projects are allowed yet. To choose one: sheaf client open", projectQuiet})
	}
	for _, m := range n.client.members() {
		if m.runs {
			all = append(all, needsOfCluster(m.name, new(m.agent.Status()))...)
		} else if m.wrong != nil {
			all = append(all, stopped(m.name, m.wrong))
		}
	}
	for _, m := range n.client.everyone() {
		if m.runs && s.Code != plan.CodeComputing {
			all = append(all, m.questions(ctx, n.client.Current())...)
		}
	}
	return all
}

// questions asks about the cluster's projects that have work, and that the owner has neither allowed nor denied. They
// are the only notifications that a partner can cause.
func (m member) questions(ctx context.Context, rules plan.Rules) (all []need) {
	s := m.agent.Status()
	passedBy := s.PassedBy == task.ReasonNotAllowed || m.lent && s.Reason.Code == plan.CodeNoProject
	if !passedBy || s.Barred || s.Rules.AllowAll || s.Rules.Finishing {
		return nil
	}
	denied := rules.Partners.About(m.name, s.Cluster).Deny
	for _, name := range m.waiting(ctx) {
		if !s.Rules.Allows(name) && !slices.Contains(denied, name) && !slices.Contains(denied, control.All) {
			all = append(all, waitsForYes(control.Full(name, m.name)))
		}
	}
	return all
}

// needsOfCluster are those that one agent has. cluster is its name; "" for the first one.
func needsOfCluster(cluster string, s *client.Status) (all []need) {
	add := func(key, title, text string) {
		if cluster != "" {
			text = cluster + ": " + text
		}
		all = append(all, need{control.Full(key, cluster), title, text, quietFor})
	}
	var refusal *protocol.Error
	switch {
	case errors.Is(s.Failure, remote.ErrNotTrusted):
		add("untrusted", "The cluster's identity cannot be verified", "The cluster presented an unexpected certificate, so this machine is not sending any data. Check whether your network requires a login; otherwise, ask the operator for the current address. More: sheaf client doctor")
	case errors.As(s.Failure, &refusal) && refusal.Code == protocol.CodeNotAllowed:
		add("refused", "The cluster rejected this machine", "Reason: "+refusal.Text)
	}
	if s.Trouble != "" {
		all = append(all, need{"trouble", "Tasks cannot run on this machine", s.Trouble + " More: sheaf client doctor", quietFor})
	}
	if s.Doubted {
		add("wrong", "This machine's result differs from other machines' results", "The usual causes are bad memory and overclocking, which can harm your own work, too. More: sheaf client credit")
	}
	if s.PassedBy == task.ReasonOutdated {
		add("outdated", "Sheaf needs an update", "The available tasks need a newer version. To get it: sheaf client update")
	}
	return all
}

func stopped(cluster string, why error) need {
	return need{control.Full("stopped", cluster), strings.TrimSuffix("Sheaf has stopped computing for "+cluster, " for "), "Reason: " + why.Error(), quietFor}
}

func waitsForYes(project string) need {
	text := fmt.Sprintf("This machine is idle, and %s has work. To allow it: sheaf client allow %s", project, project)
	return need{"project " + project, "A project is waiting for your approval", text, projectQuiet}
}

// waiting are the projects that have running jobs, for a moment after the cluster was asked.
func (m member) waiting(ctx context.Context) []string {
	m.asks.Lock()
	defer m.asks.Unlock()
	if age := time.Since(m.last.waited); age < waitingHolds {
		return m.last.waiting
	} else if age < waitingEvery && (!m.lent || len(m.last.waiting) > 0) { // a partner is asked before it has work
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, askFor)
	defer cancel()
	var jobs []protocol.JobView
	_ = m.agent.Read(ctx, protocol.PathJobs, &jobs) // then none is named until the next time
	m.last.waited, m.last.waiting = time.Now(), nil
	for _, j := range jobs {
		if j.State == "running" && task.CheckHandle(j.Project) == nil && !slices.Contains(m.last.waiting, j.Project) {
			m.last.waiting = append(m.last.waiting, j.Project)
		}
	}
	return m.last.waiting
}

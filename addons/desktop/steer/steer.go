// Package steer runs the client of this process for its owner: an agent for each cluster, steered by commands (package
// control) and on the page (package page). It keeps the rules and the diary, and tells the owner when he is needed.
package steer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/addons/desktop/diary"
	"github.com/sheafgrid/sheaf/addons/desktop/rules"
	"github.com/sheafgrid/sheaf/addons/desktop/settings"
	"github.com/sheafgrid/sheaf/addons/desktop/sharing"
	"github.com/sheafgrid/sheaf/client"
	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// Client is a running one. Open, Serve and Close are called in this order.
type Client struct {
	Config client.Config // of the first cluster's agent; the others have folders of their own
	Rules  string        // the file
	Here   plan.Machine  // what it runs on, as it was at the start
	Diary  *diary.Diary
	Probes *Probes // may be nil
	Setup  bool    // if no cluster is known, wait for a control.Join instead of failing

	// Intensity is how many grams of CO2e a kilowatt-hour causes, and who says so; "": nobody. It may be nil.
	Intensity func(now time.Time) (grams int, from string)

	Page string               // the address of its page; "": there is none
	Code func(uid int) string // logs one browser of a user's in there; where there is a page

	mu      sync.Mutex  // is held from reading the rules until new ones hold, so that no change is lost
	read    fs.FileInfo // of the rules' file, when it was read last
	mistake string      // in it, where it could not be read
	log     recent
	worked  atomic.Int64                   // when a task last brought a result, in Unix milliseconds
	latest  atomic.Pointer[client.Subject] // that task

	choosing    sync.Mutex // held while joining from a preview, or following a notice
	memberships membershipStore

	at      sync.Mutex // guards what follows
	rules   plan.Rules
	all     []*cluster    // the first one first
	changed chan struct{} // holds one token when Run must look at the rules
	cores   sharing.Cores
	room    client.Room
	lending lending
	random  *rand.Rand
	unlock  func() error // releases the data directory; set only during setup
}

// Login is the address of the page that logs one browser of a user's in.
func (c *Client) Login(uid int) string {
	if c.Page == "" {
		return ""
	}
	return c.Page + "?login=" + c.Code(uid)
}

func View(r plan.Rules, m *plan.Machine) control.Rules {
	v := control.Rules{
		All: r.AllowAll, Projects: append([]string{}, r.Allow...), Native: slices.Clone(r.Native), Weights: maps.Clone(r.Weights),
		Settings: settings.Of(&r), Unfelt: (plan.AllSenses &^ m.Senses.Known).String(), Missing: r.When.Missing(m.Senses.Known).String(),
		Paused: r.Paused, Finishing: r.Finishing, Partners: r.Partners.On,
	}
	for _, c := range r.Clusters {
		if c.AllowAll {
			v.Projects = control.AppendFull(v.Projects, c.Name(), control.All)
		}
		v.Projects = control.AppendFull(v.Projects, c.Name(), c.Allow...)
		v.Native = control.AppendFull(v.Native, c.Name(), c.Native...)
		for p, w := range c.Weights {
			if v.Weights == nil {
				v.Weights = map[string]int{}
			}
			v.Weights[control.Full(p, c.Name())] = w
		}
	}
	for _, choice := range r.Partners.Choices {
		v.Projects = control.AppendFull(v.Projects, choice.Address, choice.Allow...)
		v.Denied = control.AppendFull(v.Denied, choice.Address, choice.Deny...)
	}
	for _, name := range settings.Presets {
		p := r
		if _, err := settings.Preset(&p, name, m); err == nil {
			v.Presets = append(v.Presets, control.Preset{Name: name, About: settings.Describe(&p), Holds: slices.Equal(settings.Of(&p), settings.Of(&r))})
		}
	}
	switch {
	case !r.Paused || r.PausedUntil.IsZero():
	case time.Now().Before(r.PausedUntil):
		v.PausedUntil = &r.PausedUntil
	default:
		v.Paused = false
	}
	return v
}

// Change changes the rules, and returns when tasks that must not run have stopped.
func (c *Client) Change(ctx context.Context, change control.Change) error {
	each, err := c.listed(ctx, change.Deny)
	if err != nil {
		return err
	}
	revisions, err := c.change(&change, each)
	if revisions == nil {
		return err
	}
	for _, project := range change.Deny { // its owner needs no notice that it has work
		said := waitsForYes(control.Qualify(new(c.Current()), project))
		c.Diary.Tell(said.key, time.Now().Add(said.quiet))
	}
	if change.Notices != nil {
		err = errors.Join(err, SetNotices(c.Config.Dir, *change.Notices))
	}
	return errors.Join(c.settled(ctx, revisions), err)
}

// If the rules cannot be saved, the error from Change begins with one of these.
const (
	Unchanged = "nothing was changed"
	Unsaved   = "the change is in effect, but could not be saved"
)

// change changes the rules, and returns their revision for each agent; nil: nothing was changed. Rules are on the disk
// before they hold. Only a pause and the like hold anyway where they cannot be kept; the error then says so.
func (c *Client) change(change *control.Change, each map[task.ClusterID][]string) (revisions map[*client.Agent]uint64, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	_ = c.reread() // it keeps the mistake
	now := c.Current()
	if names := each[task.ClusterID{}]; now.AllowAll && names != nil {
		now.AllowAll, now.Allow = false, names
	}
	now.Clusters = slices.Clone(now.Clusters)
	for i := range now.Clusters {
		if k := &now.Clusters[i]; k.AllowAll && each[k.ID] != nil {
			k.AllowAll, k.Allow = false, each[k.ID]
		}
	}
	endsSetup := change.Join != nil && c.InSetup()
	if endsSetup {
		now.Left, change.Join.First = true, true // the first cluster's place is free
	} else if j := change.Join; j != nil {
		c.at.Lock()
		j.First = j.First || cmp.Or(c.idOf(c.all[0]), c.lending.homes.First) == j.ID
		c.at.Unlock()
	}
	change.KnownPartners, _ = c.partnerViews(nil)
	if now, err = change.Apply(now, &c.Here); err != nil {
		return nil, err
	}
	if c.mistake != "" {
		err = fmt.Errorf("the rules file contains an error: %s", c.mistake) // and must not be overwritten
	} else {
		err = rules.Save(c.Rules, now, &c.Here)
	}
	if fsutil.IsNoSpace(err) {
		err = fmt.Errorf("the disk that holds %s is full; free some space and try again", c.Config.Dir)
	}
	if err != nil && change.Grants() {
		return nil, fmt.Errorf("%s: %w", Unchanged, err)
	}
	if err != nil {
		revisions, wrong := c.apply(now)
		return revisions, errors.Join(fmt.Errorf("%s: %w", Unsaved, err), wrong)
	}
	c.read, _ = os.Stat(c.Rules) // else it is read again
	revisions, err = c.apply(now)
	if err == nil && endsSetup {
		err = c.endSetup(change.Join)
	}
	return revisions, err
}

// settled returns when no task runs that must not under the rules of some revisions, or later ones.
func (c *Client) settled(ctx context.Context, revisions map[*client.Agent]uint64) error {
	mustNot := func(t client.TaskStatus) bool {
		return t.Stage == plan.StageRunning && t.Reason.Code != plan.CodeComputing
	}
	unsettled := func(m member) bool {
		if !m.runs {
			return false
		}
		s := m.agent.Status()
		return s.Revision < revisions[m.agent] || slices.ContainsFunc(s.Tasks, mustNot)
	}
	for slices.ContainsFunc(c.everyone(), unsettled) {
		if !pace.Sleep(ctx, 10*time.Millisecond) {
			return ctx.Err()
		}
	}
	return nil
}

func (c *Client) Status() control.Status {
	setup, rules, members := c.InSetup(), c.Current(), c.members()
	out := control.Status{Rules: View(rules, &c.Here), Tasks: []control.Task{}, Clusters: []control.Cluster{}, Page: c.Page, Notices: Notices(c.Config.Dir)}
	out.RefusedProtections = sandbox.RefusedProtections()
	c.mu.Lock()
	out.Mistake = c.mistake
	c.mu.Unlock()
	had, total := c.had(), 0.0
	for _, m := range members {
		s := client.Status{}
		if m.agent != nil {
			s = m.agent.Status()
		}
		if !m.runs && m.wrong != nil {
			s.Reason = plan.Reason{Code: plan.CodeTrouble, Text: "Stopped: " + m.wrong.Error()}
		}
		if out.Host == "" {
			out.Account, out.Host, out.Owner, out.Cluster, out.Enrolled = s.Account, s.Host, s.AccountKey, s.Cluster, s.Enrolled
		}
		out.Offline = out.Offline || s.Failure != nil || s.Barred || !s.Enrolled
		if s.CacheFailure != nil {
			out.CacheFailure = s.CacheFailure.Error()
		}
		if rules.When.Card.Allowed && m.runs && !s.Rules.Left {
			out.Card = describeCard(s.Card, time.Now())
		}
		k := control.Cluster{Name: m.address, ID: cmp.Or(m.id, s.Cluster), First: m.id.IsZero(), Weight: rules.WeightOf(m.id), Seconds: had[m.id].Seconds(), Code: s.Reason.Code, Text: s.Reason.Text, Site: pageOf(s.Members, "/")}
		k.Members, k.Totals = client.URLs(s.Members), s.Totals
		if s.Profile.Changed != 0 {
			k.Profile = &s.Profile
		}
		k.Closing, k.Referrer = c.closerOf(m).notice, c.memberships.of(m.id).Referrer
		if t := c.latest.Load(); t != nil && m.has(t.Project) {
			out.Latest = &control.Task{
				Project: t.Project, App: t.App, Job: t.Job, JobName: t.JobName, Level: t.Level, Index: t.Index,
				Text: "This machine's latest result was for this job.", Page: pageOf(s.Members, "/jobs/"+t.Job.String()),
			}
		}
		crowded, compiling := false, ""
		for _, t := range s.Tasks {
			v := taskOf(&t, m.name, s.Members)
			if v.Runs {
				k.Runs++
			}
			if v.Compiling {
				compiling = " " + v.Text
			}
			crowded = crowded || t.Crowded
			out.Tasks = append(out.Tasks, v)
		}
		k.Text += compiling
		if crowded && k.Runs == 0 && k.Code == plan.CodeComputing {
			k.Code, k.Text = plan.CodeCrowded, crowdedText
		}
		out.Members = append(out.Members, k.Members...)
		out.Clusters = append(out.Clusters, k)
		total += k.Seconds
		addCounts(&out, s.Counts)
	}
	c.addPartners(&out, had)
	if setup {
		out.Code, out.Text = control.CodeSetup, "Waiting for you to choose a cluster."
	} else if rules.LeftAll() {
		out.Code, out.Text = control.CodeLeft, "You have left every cluster."
		c.identify(&out)
	}
	out.Text = cmp.Or(out.Text, "Starting.")
	out.Busy = busy(out.Code, time.Since(time.UnixMilli(c.worked.Load())))
	if out.Rules.Finishing && out.Code == plan.CodeComputing {
		out.Text += " The client is accepting no new tasks, and will exit when the current tasks are done."
	}
	for i := range out.Clusters {
		out.Clusters[i].Part = int(100*out.Clusters[i].Seconds/max(total, 1e-9) + 0.5)
	}
	return out
}

// identify names the machine, its account and its first cluster in the status of a client that has left every cluster.
func (c *Client) identify(out *control.Status) {
	c.at.Lock()
	defer c.at.Unlock()
	if first := c.all[0].agent; first != nil {
		s := first.Status()
		out.Account, out.Host, out.Owner, out.Cluster = s.Account, s.Host, s.AccountKey, s.Cluster
	}
}

// busy keeps short tasks from looking like a client that starts and stops every few seconds.
func busy(why plan.Code, sinceResult time.Duration) bool {
	between := []plan.Code{plan.CodePreparing, plan.CodeCalling, plan.CodeWanted, plan.CodeNoWork, plan.CodeCrowded}
	return why == plan.CodeComputing || sinceResult < 10*time.Second && slices.Contains(between, why)
}

const crowdedText = "Other programs are using all CPU cores. Tasks resume as soon as a core is free."

// taskOf is a task as its owner sees it. One that makes way for other programs does not run.
func taskOf(t *client.TaskStatus, cluster string, members []protocol.Member) control.Task {
	v := control.Task{
		Project: control.Full(t.Project, cluster), Page: pageOf(members, "/jobs/"+t.Job.String()),
		App: t.App, Job: t.Job, JobName: t.JobName, About: t.Description, Level: t.Level, Index: t.Index, Runs: t.Stage == plan.StageRunning,
		Code: t.Reason.Code, Text: t.Reason.Text, Seconds: t.Running.Seconds(), Done: t.Done, Resumable: t.Resumable, Deadline: t.Deadline,
	}
	if d, known := t.Left(); known {
		v.Left = new(d.Seconds())
	}
	if t.Crowded {
		v.Runs, v.Code, v.Text = false, plan.CodeCrowded, crowdedText
	} else if t.Compiling {
		v.Compiling, v.Text = true, fmt.Sprintf("Compiling %s for this machine (first time only).", t.App)
	}
	return v
}

// Unpinned shortens the name of a cluster or a project for display, by removing the fingerprint at its end.
func Unpinned(name string) string {
	name, _, _ = strings.Cut(name, "#")
	return strings.TrimSuffix(name, "/")
}

func together(all []control.Cluster) (plan.Code, string) {
	if len(all) == 0 {
		return plan.CodeNoProject, "Not computing for any cluster."
	}
	var computes, each []string
	tasks, same, crowded := 0, true, false
	for _, k := range all {
		same, crowded = same && k.Text == all[0].Text, crowded || k.Code == plan.CodeCrowded
		if k.Runs > 0 {
			tasks += k.Runs
			computes = append(computes, fmt.Sprintf("%d for %s", k.Runs, k.Name))
		}
		each = append(each, k.Name+": "+k.Text)
	}
	switch {
	case len(all) == 1, same && tasks == 0:
		return all[0].Code, all[0].Text
	case tasks == 0 && crowded: // the others wait for its core
		return plan.CodeCrowded, crowdedText
	case tasks == 1:
		return plan.CodeComputing, "Computing 1 task, " + strings.TrimPrefix(computes[0], "1 ") + "."
	case tasks > 0:
		return plan.CodeComputing, fmt.Sprintf("Computing %d tasks: %s.", tasks, strings.Join(computes, ", "))
	}
	return all[0].Code, strings.Join(each, " ")
}

func addCounts(s *control.Status, n client.Counts) {
	s.Computed += n.Computed
	s.Failed += n.Failed
	s.Accepted += n.Acknowledged
}

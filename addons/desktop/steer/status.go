package steer

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/addons/desktop/settings"
	"github.com/sheafgrid/sheaf/client"
	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/internal/sandbox"
	"github.com/sheafgrid/sheaf/protocol"
)

// View describes the owner's rules for a machine.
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

// Status returns what the client is doing, and why.
func (c *Client) Status() control.Status {
	rules := c.Current()
	out := control.Status{
		Rules: View(rules, &c.Here), Tasks: []control.Task{}, Clusters: []control.Cluster{}, Page: c.Page,
		Notices: Notices(c.Config.Dir), RefusedProtections: sandbox.RefusedProtections(),
	}
	c.mu.Lock()
	out.Mistake = c.mistake
	c.mu.Unlock()
	had := c.had()
	total := 0.0
	for _, m := range c.members() {
		k := c.addCluster(&out, m, &rules)
		k.Seconds = had[m.id].Seconds()
		total += k.Seconds
		out.Clusters = append(out.Clusters, k)
	}
	for i := range out.Clusters {
		out.Clusters[i].Part = int(100*out.Clusters[i].Seconds/max(total, 1e-9) + 0.5)
	}
	c.addPartners(&out, had)
	if c.InSetup() {
		out.Code, out.Text = control.CodeSetup, "Waiting for you to choose a cluster."
	} else if rules.LeftAll() {
		out.Code, out.Text = control.CodeLeft, "You have left every cluster."
		c.at.Lock()
		if first := c.all[0].agent; first != nil {
			identify(&out, new(first.Status()))
		}
		c.at.Unlock()
	}
	out.Text = cmp.Or(out.Text, "Starting.")
	out.Busy = busy(out.Code, time.Since(time.UnixMilli(c.worked.Load())))
	if out.Rules.Finishing && out.Code == plan.CodeComputing {
		out.Text += " The client is accepting no new tasks, and will exit when the current tasks are done."
	}
	return out
}

// addCluster adds a cluster's tasks and counts to a status, and returns the cluster's own part.
func (c *Client) addCluster(out *control.Status, m member, rules *plan.Rules) control.Cluster {
	var s client.Status
	if m.agent != nil {
		s = m.agent.Status()
	}
	if !m.runs && m.wrong != nil {
		s.Reason = plan.Reason{Code: plan.CodeTrouble, Text: "Stopped: " + m.wrong.Error()}
	}
	if out.Host == "" {
		identify(out, &s)
		out.Enrolled = s.Enrolled
	}
	out.Offline = out.Offline || s.Failure != nil || s.Barred || !s.Enrolled
	if s.CacheFailure != nil {
		out.CacheFailure = s.CacheFailure.Error()
	}
	if rules.When.Card.Allowed && m.runs && !s.Rules.Left {
		out.Card = describeCard(s.Card, time.Now())
		if strings.HasSuffix(out.Card.Text, ".") { // and not a command
			out.Card.Text += " " + client.RoomText(&s.Rules)
		}
	}
	if t := c.latest.Load(); t != nil && m.has(t.Project) {
		out.Latest = new(taskOf(&client.TaskStatus{Subject: *t}, "", s.Members))
		out.Latest.Text = "This machine's latest result was for this job."
	}
	addCounts(out, s.Counts)

	k := control.Cluster{
		Name: m.address, ID: cmp.Or(m.id, s.Cluster), First: m.id.IsZero(), Weight: rules.WeightOf(m.id),
		Members: client.URLs(s.Members), Site: pageOf(s.Members, "/"), Code: s.Reason.Code, Text: s.Reason.Text,
		Totals: s.Totals, Closing: c.closerOf(m).notice, Referrer: c.memberships.of(m.id).Referrer,
	}
	if s.Profile.Changed != 0 {
		k.Profile = &s.Profile
	}
	tasks, running := tasksOf(&s, m.name)
	k.Runs = running
	if i := slices.IndexFunc(tasks, func(t control.Task) bool { return t.Compiling }); i >= 0 {
		k.Text += " " + tasks[i].Text
	}
	if running == 0 && k.Code == plan.CodeComputing && anyCrowded(tasks) {
		k.Code, k.Text = plan.CodeCrowded, crowdedText
	}
	out.Tasks = append(out.Tasks, tasks...)
	out.Members = append(out.Members, k.Members...)
	return k
}

// tasksOf describes an agent's tasks, and counts those that are running.
func tasksOf(s *client.Status, cluster string) (tasks []control.Task, running int) {
	for _, t := range s.Tasks {
		v := taskOf(&t, cluster, s.Members)
		if v.Runs {
			running++
		}
		tasks = append(tasks, v)
	}
	return tasks, running
}

func anyCrowded(tasks []control.Task) bool {
	return slices.ContainsFunc(tasks, func(t control.Task) bool { return t.Code == plan.CodeCrowded })
}

// identify names the machine, its account and its cluster.
func identify(out *control.Status, s *client.Status) {
	out.Account = s.Account
	out.Host = s.Host
	out.Owner = s.AccountKey
	out.Cluster = s.Cluster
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
		v.Runs = false
		v.Code, v.Text = plan.CodeCrowded, crowdedText
	} else if t.Compiling {
		v.Compiling = true
		v.Text = fmt.Sprintf("Compiling %s for this machine (first time only).", t.App)
	}
	return v
}

func together(all []control.Cluster) (plan.Code, string) {
	if len(all) == 0 {
		return plan.CodeNoProject, "Not computing for any cluster."
	}
	var computes, each []string
	tasks := 0
	same, crowded := true, false
	for _, k := range all {
		same = same && k.Text == all[0].Text
		crowded = crowded || k.Code == plan.CodeCrowded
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

package manage

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/addons/desktop/machine"
	"github.com/sheafgrid/sheaf/addons/desktop/rules"
	"github.com/sheafgrid/sheaf/addons/desktop/settings"
	"github.com/sheafgrid/sheaf/addons/desktop/steer"
	"github.com/sheafgrid/sheaf/client"
	"github.com/sheafgrid/sheaf/client/plan"
)

// NoClient returns the error for a directory in which no client has been set up. It wraps control.ErrNotRunning.
func NoClient(dir string) error {
	return fmt.Errorf("%w: %s. Start one with: sheaf client --join URL --allow PROJECT", control.ErrNotRunning, dir)
}

// AskStopped is like control.Ask for a client that is not running: it reads the status from the data directory, and
// saves the change, if any, for the next start. Limits and projects may be chosen even before the first start, provided
// that checkNew accepts the directory.
func AskStopped(dir string, change *control.Change, checkNew func(dir string) error) (s control.Status, err error) {
	path, here := RulesFile(dir), machine.Here()
	r, err := rules.Load(path, here)
	if rules.Missing(err) {
		if change == nil || len(change.Set)+len(change.Allow)+len(change.AllowNative)+len(change.Preset) == 0 && change.Partners == nil {
			return s, NoClient(dir)
		}
		r, err = settings.Usual(here), checkNew(dir)
	}
	if err == nil && change != nil {
		change.KnownPartners = Saved(dir, r).Partners
		if r, err = change.Apply(r, here); err == nil {
			err = errors.Join(os.MkdirAll(dir, 0o700), rules.Save(path, r, here))
		}
	}
	s = Saved(dir, r)
	s.Rules, s.Notices = steer.View(r, here), steer.Notices(dir)
	return s, err
}

// Saved returns a status with only the clusters and the tasks that a stopped client has in its rules and journals.
func Saved(dir string, r plan.Rules) control.Status {
	var first control.Cluster
	ReadJournal(dir, &first)
	s := control.Status{Cluster: first.ID, Clusters: []control.Cluster{}, Tasks: []control.Task{}}
	add := func(clusterDir string, k control.Cluster) {
		s.Tasks = append(s.Tasks, ReadJournal(clusterDir, &k)...)
		addMembership(&k, dir, clusterDir)
		if k.First {
			k.Name = control.First
			if len(k.Members) > 0 {
				k.Name = plan.AddressOf(k.Members[0])
			}
		}
		s.Clusters = append(s.Clusters, k)
	}
	if !r.Left {
		add(dir, control.Cluster{First: true, Weight: max(r.First, 1)})
	}
	for _, c := range r.Clusters {
		add(filepath.Join(dir, steer.Folder, c.ID.String()), control.Cluster{Name: c.Name(), ID: c.ID, Weight: c.Weight, Members: []string{c.URL}})
	}
	addPartners(&s, dir, &r)
	return s
}

// ReadJournal fills in a cluster's ID and coordinators from a stopped client's journal, and returns the tasks that the
// client holds. Their projects are qualified with k.Name, which must be empty for the first cluster.
func ReadJournal(dir string, k *control.Cluster) (tasks []control.Task) {
	state, err := steer.StoredState(dir) // the client reports any error at its next start
	if err != nil || state.Owner == nil {
		return nil
	}
	k.ID, k.Members = state.Owner.Cluster, client.URLs(state.Members)
	for _, h := range state.Held {
		of, v := &h.Attempt.Task, &h.Attempt.Version
		t := control.Task{
			Project: control.Full(v.Project, k.Name), App: v.App, Job: of.Job, Level: of.Level, Index: of.Index, Deadline: h.Deadline,
			Code: plan.CodeWaiting, Text: "Saved until the client next starts.",
		}
		if h.Result != nil {
			t.Code, t.Text = plan.CodeReporting, "Finished; the client will report it when it next starts."
		}
		tasks = append(tasks, t)
	}
	return tasks
}

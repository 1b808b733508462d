// Package steer runs the client of this process for its owner: an agent for each cluster, steered by commands (package
// control) and on the page (package page). It keeps the rules and the diary, and tells the owner when he is needed.
package steer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/addons/desktop/diary"
	"github.com/sheafgrid/sheaf/addons/desktop/rules"
	"github.com/sheafgrid/sheaf/addons/desktop/sharing"
	"github.com/sheafgrid/sheaf/client"
	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/pace"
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

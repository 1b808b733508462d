package desktop

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/addons/desktop/manage"
	"github.com/sheafgrid/sheaf/addons/desktop/rules"
	"github.com/sheafgrid/sheaf/addons/desktop/settings"
	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/task"
)

var errAllNative = errors.New("--allow-native all: native programs must be allowed per project; list the projects that you trust")

// CheckFlags rejects invalid or contradictory flags before anything is written. It rounds --memory up to whole pages.
func (c *RunCommand) CheckFlags() error {
	if c.Memory != nil {
		if err := c.Memory.CheckMemory(); err != nil {
			return err
		}
	}
	if c.RefereeFor != "" {
		if c.Partners {
			return errors.New("--partners is for volunteers; a referee computes only for its own project")
		}
		if c.Setup {
			return errors.New("--setup is for volunteers; give a referee its cluster with --join URL")
		}
		if len(c.Allow)+len(c.AllowNative) > 0 {
			return errors.New("--referee-for: a referee computes only for its own project; omit --allow and --allow-native, or start a separate client for those projects")
		}
		if err := task.CheckHandle(c.RefereeFor); err != nil {
			return fmt.Errorf("--referee-for: %w", err)
		}
	}
	if slices.Contains(c.AllowNative, control.All) {
		return errAllNative
	}
	if slices.ContainsFunc(c.Allow, func(name string) bool { return strings.Contains(name, "@") }) {
		return errors.New("--allow takes PROJECT@ADDRESS only with --batch; start the client without that project, then run: sheaf client allow PROJECT@ADDRESS")
	}
	r := unconditional
	c.ApplyFlags(&r)
	err := r.Validate()
	if err == nil && len(c.Join) == 0 && !c.Setup && !manage.HasRun(c.Data) {
		return errors.New("which cluster? Specify a coordinator with --join URL, or use --setup to choose in your browser")
	}
	return err
}

// unconditional holds the initial rules of a client that computes regardless of what else the machine is doing.
var unconditional = plan.Rules{Memory: plan.UsualMemory, When: plan.Conditions{Grace: plan.UsualGrace, Load: plan.AllLoad}}

// ApplyFlags overrides r with the flags that were given. --allow replaces the allowed projects, whereas --allow-native only
// adds to them. A project that stays allowed keeps its native programs, unless only an earlier flag had allowed those.
func (c *RunCommand) ApplyFlags(r *plan.Rules) {
	if len(c.Allow) > 0 || c.RefereeFor != "" {
		r.AllowAll, r.Allow = false, nil
	}
	if c.RefereeFor != "" {
		r.Allow = []string{c.RefereeFor}
	}
	for _, p := range c.Allow {
		if p == control.All {
			r.AllowAll = true
		} else {
			r.Allow = append(r.Allow, p)
		}
	}
	r.Native = slices.DeleteFunc(slices.Clone(r.Native), func(p string) bool {
		return !r.Allows(p) || len(c.Allow) > 0 && slices.Contains(c.formerNative, p)
	})
	for _, p := range c.AllowNative {
		if !r.Allows(p) {
			r.Allow = append(r.Allow, p)
		}
		if !r.AllowsNative(p) {
			r.Native = append(r.Native, p)
		}
	}
	r.DropWeights()
	r.Partners.On = r.Partners.On || c.Partners
	r.When.Card.Allowed = r.When.Card.Allowed || c.GPU
	r.Cores = cmp.Or(c.Cores, r.Cores)
	if c.Memory != nil {
		r.Memory = uint64(*c.Memory)
	}
}

// ownRules returns the saved rules, overridden by the flags. At the first start, a volunteer's flags are applied to
// the standard preset. The caller saves the result once it has the data directory to itself.
func (c *RunCommand) ownRules(m *plan.Machine) (plan.Rules, error) {
	r, err := rules.Load(manage.RulesFile(c.Data), m)
	switch {
	case rules.Missing(err):
		r = settings.Usual(m)
		if c.RefereeFor != "" {
			r.When = unconditional.When
		}
	case err != nil:
		return r, terminal.Usagef("%w\nCorrect the file, or delete it and use --allow and --cores", err)
	}
	c.ApplyFlags(&r)
	r.Finishing = false // starting the client cancels an earlier "sheaf client finish"
	return r, nil
}

// startRules is like ownRules, but gives the permissions in the flags to the cluster in --join even if that is not the
// first cluster, and drops them if the owner has left it. Afterwards, c.Join refers to the first cluster.
func (c *RunCommand) startRules(ctx context.Context, a *app, m *plan.Machine) (plan.Rules, error) {
	limits := *c
	limits.Allow, limits.AllowNative = nil, nil
	r, err := limits.ownRules(m)
	if err != nil {
		return r, err
	}
	target, err := manage.ResolveJoin(ctx, c.Data, &r, c.Target())
	switch {
	case err != nil:
		return r, err
	case target.Ignored != "":
		a.Warn("ignoring --join and any projects in the flags, because %s", target.Ignored)
		c.given.Join = nil // the next start tries them again
	case target.Other != nil:
		other := plan.Rules{Projects: target.Other.Projects}
		c.ApplyFlags(&other)
		target.Other.Projects = other.Projects
	case !r.Left:
		c.ApplyFlags(&r)
	case len(c.Allow)+len(c.AllowNative) > 0:
		a.Warn("ignoring the projects in the flags, because you have left this client's first cluster; name their cluster with --join URL")
	}
	c.Join = target.First
	return r, nil
}

package desktop

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/sheafgrid/sheaf/addons/desktop/manage"
	"github.com/sheafgrid/sheaf/addons/desktop/rules"
	"github.com/sheafgrid/sheaf/client/plan"
)

// skipRepeatedFlags clears the flags that have the same value as when they were last given. The saved rules already
// include them, and whatever the owner has changed since must survive a restart. The caller saves c.given after the rules.
func (c *RunCommand) skipRepeatedFlags(a *app) {
	saved, err := rules.Load(manage.RulesFile(c.Data), &plan.Machine{})
	if err == nil { // without saved rules, every flag is new
		c.given = manage.LastFlags(c.Data)
	}
	typed, last := *c, &c.given
	sameCluster := len(c.Join) == 0 || slices.Equal(c.Join, last.Join)
	switch {
	case len(c.Allow)+len(c.AllowNative) == 0:
	case sameCluster && slices.Equal(c.Allow, last.Allow) && slices.Equal(c.AllowNative, last.AllowNative):
		c.Allow, c.AllowNative = nil, nil
	default:
		c.formerNative = last.AllowNative
		last.Join, last.Allow, last.AllowNative = c.Join, c.Allow, c.AllowNative
	}
	c.Cores = ifChanged(c.Cores, &last.Cores)
	c.GPU = ifChanged(c.GPU, &last.GPU)
	c.Partners = ifChanged(c.Partners, &last.Partners)
	if c.Memory != nil && ifChanged(uint64(*c.Memory), &last.Memory) == 0 {
		c.Memory = nil
	}

	c.ApplyFlags(&saved)
	kept := rules.Encode(saved)
	typed.ApplyFlags(&saved)
	if !saved.Left && !bytes.Equal(kept, rules.Encode(saved)) {
		a.Say("Keeping the settings that you changed after you last gave these flags. To change them back, use sheaf client set, allow or deny.")
	}
}

// ifChanged returns a flag's value if it differs from the last one, which it updates. Otherwise it returns zero.
func ifChanged[T comparable](flag T, last *T) (changed T) {
	if flag != *last {
		changed = flag
	}
	*last = cmp.Or(flag, *last)
	return changed
}

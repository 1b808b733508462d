package publisher

import (
	"fmt"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/sheafgrid/sheaf/task"
)

// privacy reads private: yes, or private: {volunteers: [...]}.
func (r *yamlReader) privacy(n *yaml.Node) *task.Privacy {
	if n == nil || n.Kind != yaml.MappingNode {
		var yes bool
		if r.Flag("private", n, &yes); !yes {
			return nil
		}
		return &task.Privacy{}
	}
	const example = "[" + trustedSites + ", ACCOUNT_KEY]"
	volunteers := r.keys("private", n, "{volunteers: "+example+"}", "volunteers")["volunteers"]
	p, err := NewPrivacy(r.Texts("private.volunteers", volunteers, example))
	if err != nil {
		r.Fail(volunteers, "private.volunteers: %v", err)
	}
	return p
}

const trustedSites = "trusted-sites"

// NewPrivacy returns the privacy of a job that only some volunteers may compute, or anyone if none are named. Each is an
// account's key, or "trusted-sites".
func NewPrivacy(volunteers []string) (*task.Privacy, error) {
	p := &task.Privacy{}
	for _, name := range volunteers {
		if key, err := task.ParseKey(strings.TrimSpace(name)); err == nil {
			p.Volunteers = append(p.Volunteers, key)
		} else if name == trustedSites {
			p.Sites = true
		} else {
			return p, fmt.Errorf("%q is neither an account's key nor %s; volunteers find their key on the public line of their account.key file", clip(name), trustedSites)
		}
	}
	return p, nil
}

// privateApp names the programs of private jobs, since the public log lists all apps, and their files' names may be telling.
const privateApp = "private"

// HideApps gives the programs of a private job a name that says nothing.
func (p *Plan) HideApps() {
	for i := range p.Versions {
		if v := &p.Versions[i]; v.App != pythonApp && v.App != llamaApp && v.App != environmentApp {
			v.App = privateApp
		}
	}
}

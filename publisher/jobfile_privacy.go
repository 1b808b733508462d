package publisher

import (
	"cmp"
	"fmt"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/sheafgrid/sheaf/task"
)

// audience reads the keys that say who may read the job.
func (r *yamlReader) audience(k map[string]*yaml.Node, f *JobFile) {
	f.Private = r.privacy(k["private"])
	f.Public = k["private"] != nil && f.Private == nil
	r.Flag("public", k["public"], &f.Public)
	if after := r.period("public_after", k["public_after"]); after > 0 {
		f.PublishAfter(after)
	}
	if f.Public && f.Private != nil {
		r.Fail(cmp.Or(k["public"], k["private"]), "a public job can have neither private nor public_after; remove one of these keys")
	}
}

// PublishAfter makes a private job become public by itself, some time after its submission.
func (f *JobFile) PublishAfter(after task.Millis) {
	f.Private = cmp.Or(clone(f.Private), &task.Privacy{})
	f.Private.PublicAfter = after
}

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

package admin

import (
	"context"
	"strings"

	"github.com/sheafgrid/sheaf/task"
)

// FindSite returns the account that a key, a trusted site's name or an account's name refers to. A key need not be known
// to the cluster.
func (c *Client) FindSite(ctx context.Context, name string) (task.Key, error) {
	name = strings.TrimSpace(name)
	var key task.Key
	if key.UnmarshalText([]byte(strings.TrimPrefix(name, "public "))) == nil { // sites send that line of their key file
		return key, nil
	}
	policy, err := c.Policy(ctx)
	if err != nil {
		return task.Key{}, err
	}
	for _, site := range policy.Sites.All() {
		if strings.EqualFold(site.Name, name) {
			return site.Account, nil
		}
	}
	p, err := c.FindParty(ctx, "account:"+strings.TrimPrefix(name, "account:"))
	return p.Key, err
}

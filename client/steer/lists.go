package steer

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/sheafgrid/sheaf/client/partners"
	"github.com/sheafgrid/sheaf/task"
)

// LoadHomes reads the stored partner lists of a client's present and former clusters. If some lists are damaged, it
// returns the others together with an error.
func LoadHomes(dir string, first task.ClusterID) (partners.Homes, error) {
	h := partners.Homes{First: first, Lists: map[task.ClusterID]*partners.List{}}
	folders, _ := os.ReadDir(filepath.Join(dir, Folder)) // missing until a second cluster is joined
	for _, f := range folders {
		if id, err := task.ParseClusterID(f.Name()); err == nil {
			h.Others = append(h.Others, id)
		}
	}
	var damage error
	for _, id := range append([]task.ClusterID{first}, h.Others...) {
		list, err := partners.LoadList(dir, id)
		h.Lists[id], damage = list, errors.Join(damage, err)
	}
	return h, damage
}

// ListOf returns the last verified partner list of a cluster that the owner joined, or nil.
func (c *Client) ListOf(id task.ClusterID) *partners.List {
	list, _ := partners.LoadList(c.Config.Dir, id) // a damaged list counts as missing
	return list
}

// KeepList stores the list of a cluster that the owner joined, unless a later version is already stored.
func (c *Client) KeepList(list *partners.List) error {
	if list.Precedes(c.ListOf(list.Cluster.ID)) {
		return nil
	}
	return list.Save(c.Config.Dir)
}

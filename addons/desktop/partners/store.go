// Package partners works out which other clusters a volunteer serves on behalf of the clusters that the volunteer
// joined, called homes. It stores each home's last verified partner list, so that partners remain if the home vanishes.
// Package steer runs the partners' agents, and package plan divides the machine.
package partners

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/sheafgrid/sheaf/addons/desktop/jsonfile"
	"github.com/sheafgrid/sheaf/internal/integrity/publiclog"
	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// Folder is the directory, within the client's, that holds the homes' lists and a data directory for each partner.
const Folder = "partners"

const agreementFile = "agreement.json"

// List is a cluster's verified partner list. It must not be modified.
type List struct {
	protocol.PartnerList `json:"-"`

	Signed  []byte         `json:"signed"`
	Network remote.Network `json:"network"` // where the cluster is: the Referrer for every address in the list
}

// OpenList verifies a list that came from the cluster with the given ID.
func OpenList(signed []byte, id task.ClusterID, network remote.Network) (*List, error) {
	list, err := publiclog.OpenPartners(signed)
	if err != nil {
		return nil, err
	}
	if list.Cluster.ID != id {
		return nil, fmt.Errorf("the partner list belongs to cluster %s, not to %s", list.Cluster.ID, id)
	}
	return &List{*list, signed, max(network, remote.Internet)}, nil
}

// ShowsKey reports whether signed is a valid list of the cluster with an ID and a log key.
func ShowsKey(signed []byte, id task.ClusterID, key string) bool {
	list, err := OpenList(signed, id, 0)
	return err == nil && list.Cluster.Key == key
}

// Precedes reports whether l is an earlier version of other, which may be nil. Restoring a cluster from a backup changes
// its key and may lower its version, so lists with different keys have no order.
func (l *List) Precedes(other *List) bool {
	return other != nil && l.Cluster.Key == other.Cluster.Key && l.Version < other.Version
}

func listFile(dir string, home task.ClusterID) string {
	return filepath.Join(dir, Folder, home.String()+".json")
}

// Save stores the list in a client's data directory.
func (l *List) Save(dir string) error { return jsonfile.Write(listFile(dir, l.Cluster.ID), l) }

// LoadList returns a home's stored list, or nil if there is none.
func LoadList(dir string, home task.ClusterID) (*List, error) {
	var stored List
	found, err := jsonfile.Read(listFile(dir, home), &stored, "the client will download it again")
	if !found || err != nil {
		return nil, err
	}
	return OpenList(stored.Signed, home, stored.Network)
}

// Dir returns the partner's data directory within a client's.
func (a *Agreement) Dir(dir string) string { return filepath.Join(dir, Folder, a.LocalID().String()) }

// Save records the agreement in the partner's directory, so that results can be delivered after the agreement has ended.
func (a *Agreement) Save(dir string) error {
	return jsonfile.Write(filepath.Join(a.Dir(dir), agreementFile), a)
}

// Stored returns the agreements of the partners that have a data directory, and the directories that lack a valid one.
func Stored(dir string) (all []Agreement, orphans []string) {
	entries, _ := os.ReadDir(filepath.Join(dir, Folder)) // missing until the first list is saved
	for _, e := range entries {
		id, err := task.ParseClusterID(e.Name())
		if err != nil || !e.IsDir() {
			continue
		}
		var a Agreement
		path := filepath.Join(dir, Folder, e.Name())
		_, err = jsonfile.Read(filepath.Join(path, agreementFile), &a, "the client will delete it")
		if err == nil && a.Cluster.Check() == nil && a.LocalID() == id && a.Referrer != 0 {
			all = append(all, a)
		} else {
			orphans = append(orphans, path)
		}
	}
	return all, orphans
}

package operator

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"time"

	"github.com/sheafgrid/sheaf/cmd/sheaf/cli/operate"
	"github.com/sheafgrid/sheaf/coordinator"
	"github.com/sheafgrid/sheaf/coordinator/backup"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/task"
)

type backupCommand struct {
	To   string `arg:"" name:"file" help:"File for the backup. If you specify a directory, the file is created there and named after the cluster and the time." placeholder:"FILE|DIR" type:"path"`
	Keep uint   `help:"Keep this many of the cluster's backups in the directory, and delete older ones once the new one is checked. Default: keep all." placeholder:"N"`
	operate.Flags
}

func (c *backupCommand) Run(a *app) error {
	terminal.OutliveReaders()
	if c.Keep > 0 && !fsutil.IsDir(c.To) {
		return terminal.Usagef("--keep needs a directory, but %s is not one; create it first", c.To)
	}
	s, err := c.Operator(a)
	if err != nil {
		return err
	}
	path := fsutil.Follow(c.To) // the backup is renamed at the end, which would replace a symbolic link
	if fsutil.IsDir(path) {
		if path, err = backup.PathIn(path, s.Remote.ClusterID(), time.Now()); err != nil {
			return err
		}
	}
	began := time.Now()
	show, erase := a.StatusLine()
	m, err := backup.Take(a.Context, s, path, func(p backup.Progress) {
		show("%s, %s; %d of %d sheaves complete", terminal.Plural(p.Blobs, "blob"), quantity.BytesText(p.Bytes), p.Sealed, p.Sheaves)
	})
	erase()
	if err != nil {
		return err
	}
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	if err := s.ReportBackup(a.Context, m.Index); err != nil {
		a.Warn("the backup succeeded, but no coordinator recorded it, so status pages and alerts will not reflect it: %v", err)
	}
	deleted, err := backup.Prune(path, m.Cluster, c.Keep)
	a.Print(struct {
		File    string   `json:"file"`
		Deleted []string `json:"deleted,omitempty"`
		Bytes   int64    `json:"bytes"`
		Seconds float64  `json:"seconds"`
		backup.Manifest
	}{path, deleted, info.Size(), secondsSince(began), m})
	a.Say("Backed up cluster %s to %s, as of log entry %d: %s of programs and inputs, %s of results, %s, in %s.", m.Cluster, path, m.Index,
		terminal.Plural(m.Public, "blob"), terminal.Plural(m.Outputs, "blob"), quantity.BytesText(info.Size()), quantity.DurationText(time.Since(began)))
	if m.Gone > 0 {
		a.Say("%s of finished jobs no longer existed.", terminal.Plural(m.Gone, "blob"))
	}
	a.Say("The backup was read back and checked. State digest: %s", m.State)
	for _, old := range deleted {
		a.Say("Deleted the older backup %s.", old)
	}
	return err
}

type restoreCommand struct {
	File    string         `arg:"" help:"The backup." placeholder:"FILE" type:"path"`
	Data    string         `help:"Data directory for the new node. It must be new or empty." required:"" placeholder:"DIR" type:"path"`
	Name    string         `help:"Name for the new node; it must not have been used before. Default: a generated name." placeholder:"NAME"`
	Cluster task.ClusterID `help:"Reject the backup unless it is from this cluster." placeholder:"ID"`
	Key     string         `name:"cluster-key" help:"The cluster.key file from an old coordinator. With this key, addresses that include a fingerprint stay valid." placeholder:"FILE" type:"path"`
	Fork    bool           `help:"Create a separate cluster, to test the backup while the old cluster is running. Volunteers stay with the old cluster."`
	Quota   int64          `help:"Disk quota, applied separately to inputs and outputs, such as 10GiB. 0 means no limit." default:"0" placeholder:"SIZE" type:"bytes"`
}

func (c *restoreCommand) Run(a *app) error {
	terminal.OutliveReaders()
	if err := terminal.InRange("--quota", c.Quota, 0, 1<<60, "bytes"); err != nil {
		return err
	}
	if err := task.CheckHandle(c.Name); c.Name != "" && err != nil {
		return terminal.Usagef("--name: %w", err)
	}
	if _, err := os.Stat(c.File); errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("backup %s does not exist", c.File)
	}
	began := time.Now()
	done, err := coordinator.Restore(a.Context, coordinator.RestoreConfig{
		File: c.File, Dir: c.Data, Name: task.NodeID(c.Name), Cluster: c.Cluster, Fork: c.Fork, Quota: c.Quota, ClusterKey: c.Key,
		Logger: terminal.Logger(a.Stderr, slog.LevelWarn),
	})
	if errors.Is(err, backup.ErrCut) || errors.Is(err, backup.ErrDamaged) {
		return terminal.WithExit(err, terminal.ExitInvalid)
	}
	if err != nil {
		return err
	}
	m := done.Manifest
	a.Print(struct {
		coordinator.Restored
		Data    string  `json:"data"`
		Seconds float64 `json:"seconds"`
	}{done, c.Data, secondsSince(began)})
	a.Say("Restored cluster %s, as of log entry %d, into %s: %s of programs and inputs, %s of results, in %s.",
		m.Cluster, m.Index, c.Data, terminal.Plural(m.Public, "blob"), terminal.Plural(m.Outputs, "blob"), quantity.DurationText(time.Since(began)))
	a.Say("Taken at:       %s", time.UnixMilli(m.Wall).Format(time.RFC3339))
	if c.Fork {
		a.Say("Its new ID:     %s", done.Cluster)
	}
	a.Say("Start the node: sheaf coordinator --data %s --listen HOST:PORT", c.Data)
	for _, old := range done.Members {
		if c.Fork {
			a.Say("Taken from:     %s (node %s, which is unaffected)", old.URL, old.Node)
		} else {
			a.Say("Old address:    %s (node %s, which must never run again, except to name a successor)", old.URL, old.Node)
		}
	}
	switch {
	case c.Key != "":
		a.Say("Volunteers will reconnect to these addresses automatically. Keep %s for the next restore: the new nodes do not have this key.", c.Key)
	case done.NewFingerprint && !c.Fork:
		a.Say("WARNING: volunteers identify the cluster by a fingerprint that this node does not have. Unless the node serves the old certificate (--tls-cert), every volunteer will need a new address. To avoid that, delete %s and restore again with --cluster-key FILE, using cluster.key from an old data directory.", c.Data)
	}
	if !c.Fork {
		a.Say("Keep the operator's key: operator.key is in an old data directory, not in the backup. Copy the key before you delete that directory.")
	}
	return nil
}

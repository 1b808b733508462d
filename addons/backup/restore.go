package backup

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"time"

	"github.com/sheafgrid/sheaf/addons/backup/backupfile"
	"github.com/sheafgrid/sheaf/addons/backup/restore"
	"github.com/sheafgrid/sheaf/addons/s3"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/task"
)

// RestoreCommand is sheaf operator restore.
type RestoreCommand struct {
	File    string         `arg:"" help:"A backup, or the data directory of a stopped node that survived." placeholder:"FILE|DIR" type:"path"`
	Others  []string       `arg:"" optional:"" help:"The data directories of any other survivors." placeholder:"DIR" type:"path"`
	Data    string         `help:"Data directory for the new node. It must be new or empty." required:"" placeholder:"DIR" type:"path"`
	Name    string         `help:"Name for the new node; it must not have been used before. Default: a generated name." placeholder:"NAME"`
	Cluster task.ClusterID `help:"Reject the backup unless it is from this cluster." placeholder:"ID"`
	Key     string         `name:"cluster-key" help:"The cluster.key file from an old coordinator. With this key, addresses that include a fingerprint stay valid." placeholder:"FILE" type:"path"`
	Fork    bool           `help:"Create a separate cluster, to test the backup while the old cluster is running. Volunteers stay with the old cluster."`
	Quota   int64          `help:"Disk quota, applied separately to inputs and outputs, such as 10GiB. 0 means no limit." default:"0" placeholder:"SIZE" type:"bytes"`
	S3      s3.Flags       `embed:"" prefix:"s3-" group:"Storage in S3:"`
}

func (c *RestoreCommand) Run(a *terminal.Terminal) error {
	terminal.OutliveReaders()
	if err := terminal.InRange("--quota", c.Quota, 0, 1<<60, "bytes"); err != nil {
		return err
	}
	if err := task.CheckHandle(c.Name); c.Name != "" && err != nil {
		return terminal.Usagef("--name: %w", err)
	}
	if _, err := os.Stat(c.File); errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("backup %s does not exist; give the path of a file that 'sheaf operator backup' wrote, or of a stopped coordinator's data directory", c.File)
	}
	bucket, err := c.S3.Resolve(a.Context)
	if err != nil {
		return err
	}
	show, erase := a.StatusLine()
	began := time.Now()
	done, err := restore.Run(a.Context, restore.Config{
		File: c.File, Others: c.Others, Dir: c.Data, Name: task.NodeID(c.Name), Cluster: c.Cluster, Fork: c.Fork, Quota: c.Quota, ClusterKey: c.Key,
		Logger: terminal.Logger(a.Stderr, slog.LevelWarn), Bucket: bucket,
		Progress: func(bytes int64) { show("%s copied", quantity.BytesText(bytes)) },
	})
	erase()
	if errors.Is(err, backupfile.ErrCut) || errors.Is(err, backupfile.ErrDamaged) {
		return terminal.WithExit(err, terminal.ExitInvalid)
	}
	if err != nil {
		return err
	}
	m := done.Manifest
	a.Print(struct {
		restore.Result
		Data    string  `json:"data"`
		Seconds float64 `json:"seconds"`
	}{done, c.Data, secondsSince(began)})
	sayMissing(a, done.Missing) // first, because a long list would bury the next steps
	a.Say("Restored cluster %s, as of log entry %d, into %s: %s of programs and inputs, %s of results, in %s.",
		m.Cluster, m.Index, c.Data, terminal.Plural(m.Public, "blob"), terminal.Plural(m.Outputs, "blob"), quantity.DurationText(time.Since(began)))
	if done.URL != "" {
		a.Say("State as of:    %s. Later changes that only the other nodes had are missing.", time.UnixMilli(m.Wall).Format(time.RFC3339))
		a.Say("Start the node: sheaf coordinator --data %s", terminal.ShellWord(c.Data))
		a.Say("Add any other flags that the survivor %s had. The node is called %s, and takes over the address %s.", done.Survivor, done.Node, done.URL)
	} else {
		c.sayHowToStart(a, done)
	}
	a.Say("Admin:          %s, with the key %s", done.Admin.Name, done.Admin.Key)
	a.Say("If that key is lost or was revoked since, run this as soon as the node is up: sheaf operator keys replace %s --data %s --account new.key",
		done.Admin.Name, terminal.ShellWord(c.Data))
	if done.Unconfirmed {
		a.Say("Admitted:       only this admin and the owners of jobs, because operators, members or shares may have been withdrawn since.")
		a.Say("No tasks are handed out until you confirm who has access. Once the node is running, begin with: sheaf operator access")
	} else {
		a.Say("Admitted:       everyone. The restored state has no members, private jobs or other operators. If you closed the cluster later, run this again: sheaf operator access members")
	}
	if done.NewFingerprint && !c.Fork {
		a.Say("WARNING: volunteers identify the cluster by a fingerprint that this node does not have. Unless the node serves the old certificate (--tls-cert), every volunteer will need a new address. To avoid that, delete %s and restore again with --cluster-key FILE, using cluster.key from an old data directory.", c.Data)
	}
	return nil
}

// sayHowToStart prints the next steps for a node that has no address yet.
func (c *RestoreCommand) sayHowToStart(a *terminal.Terminal, done restore.Result) {
	a.Say("Taken at:       %s", time.UnixMilli(done.Manifest.Wall).Format(time.RFC3339))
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
	if c.Key != "" {
		a.Say("Volunteers will reconnect to these addresses automatically. Keep %s for the next restore: the new nodes do not have this key.", c.Key)
	}
	if !c.Fork {
		a.Say("Keep the operator's key: operator.key is in an old data directory, not in the backup. Copy the key before you delete that directory.")
	}
}

package main

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"time"

	"github.com/sheafgrid/sheaf/coordinator"
	"github.com/sheafgrid/sheaf/coordinator/backup"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/quantity"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/task"
)

type operatorBackupCommand struct {
	To   string `arg:"" name:"file" help:"File for the backup, or a folder, in which the file gets a name with the cluster and the time." placeholder:"FILE|DIR" type:"path"`
	Keep uint   `help:"Keep this many of the cluster's backups in the folder, and delete older ones once the new one is checked. Default: keep all." placeholder:"N"`
	serverFlags
}

func (c *operatorBackupCommand) Run(a *app) error {
	terminal.OutliveReaders()
	if info, err := os.Stat(c.To); c.Keep > 0 && (err != nil || !info.IsDir()) {
		return terminal.Usagef("--keep needs a folder, and %s is none; create it first", c.To)
	}
	s, err := c.operator(a)
	if err != nil {
		return err
	}
	path, err := backupPath(c.To, s.Remote.ClusterID(), time.Now())
	if err != nil {
		return err
	}
	began, shown := time.Now(), &progressLine{a: a}
	m, err := backup.Take(a.Context, operatorSource{s}, path, func(p backup.Progress) {
		shown.show("%s, %s; %d of %d sheaves are whole", terminal.Plural(p.Blobs, "blob"), quantity.BytesText(p.Bytes), p.Sealed, p.Sheaves)
	})
	shown.clear()
	if err != nil {
		return err
	}
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	s.reportBackup(a, m.Index)
	deleted, err := backup.Prune(path, m.Cluster, c.Keep)
	a.Print(struct {
		File    string   `json:"file"`
		Deleted []string `json:"deleted,omitempty"`
		Bytes   int64    `json:"bytes"`
		Seconds float64  `json:"seconds"`
		backup.Manifest
	}{path, deleted, info.Size(), terminal.Round(time.Since(began).Seconds(), 2), m})
	a.Say("Backed cluster %s up into %s, as of entry %d of its log: %s of programs and inputs, %s of results, %s, in %s.", m.Cluster, path, m.Index,
		terminal.Plural(m.Public, "blob"), terminal.Plural(m.Outputs, "blob"), quantity.BytesText(info.Size()), quantity.DurationText(time.Since(began)))
	if m.Gone > 0 {
		a.Say("%s of finished jobs were no longer there.", terminal.Plural(m.Gone, "blob"))
	}
	a.Say("The backup was read back and checked. State digest: %s", m.State)
	for _, old := range deleted {
		a.Say("Deleted the older backup %s.", old)
	}
	return err
}

const (
	reportWithin = 10 * time.Second // how long the coordinators get to note a backup
	reportSince  = 2                // the first version of a cluster all of whose coordinators can
)

// reportBackup tells the cluster that a backup is whole. If that fails, the backup is good all the same.
func (s *session) reportBackup(a *app, index uint64) {
	ctx, cancel := context.WithTimeout(a.Context, reportWithin)
	defer cancel()
	v, err := s.Remote.Cluster(ctx)
	switch {
	case err == nil && v.Version < reportSince:
		err = errors.New("that needs a newer program on every coordinator")
	case err == nil:
		_, err = s.Remote.Post(ctx, fmt.Sprint(protocol.PathBackups, index), nil, 0, s.Key)
	}
	if err != nil {
		fmt.Fprintf(a.Stderr, "sheaf: the backup is good, but no coordinator has noted it for pages and alerts: %v\n", err)
	}
}

// backupPath is the file to write.
func backupPath(to string, cluster task.ClusterID, now time.Time) (string, error) {
	to = fsutil.Follow(to) // the backup takes its name at the end, and would take that of a link
	if info, err := os.Stat(to); err != nil || !info.IsDir() {
		return to, nil
	}
	return backup.PathIn(to, cluster, now)
}

// progressLine shows how far something is, in one line that changes.
type progressLine struct {
	a    *app
	last time.Time
}

func (l *progressLine) show(format string, args ...any) {
	width, people := l.a.Width()
	if people && time.Since(l.last) > 200*time.Millisecond {
		l.last = time.Now()
		fmt.Fprintf(l.a.Stdout, "\r\x1b[K%s", terminal.ClipLine(fmt.Sprintf(format, args...), width))
	}
}

func (l *progressLine) clear() {
	if _, people := l.a.Width(); people {
		fmt.Fprint(l.a.Stdout, "\r\x1b[K")
	}
}

// operatorSource is a cluster as its operator may read it.
type operatorSource struct{ *session }

// Cluster names the cluster.
func (s operatorSource) Cluster(ctx context.Context) (task.ClusterID, error) {
	v, err := s.Remote.Cluster(ctx)
	return v.Cluster, err
}

// Snapshot opens the state.
func (s operatorSource) Snapshot(ctx context.Context) (uint64, io.ReadCloser, error) {
	r, err := s.Remote.Stream(ctx, protocol.PathSnapshot, s.Key)
	if err != nil {
		return 0, nil, err
	}
	var index [8]byte
	if _, err := io.ReadFull(r, index[:]); err != nil {
		return 0, nil, errors.Join(fmt.Errorf("the cluster's snapshot: %w", err), r.Close())
	}
	return binary.BigEndian.Uint64(index[:]), r, nil
}

// batchLimit is more than a batch of blobs takes, in bytes.
const batchLimit = 32 << 20

// Batch gets small blobs together.
func (s operatorSource) Batch(ctx context.Context, needed []backup.Needed, fn func(int, []byte) error) error {
	asked := make([]protocol.Asked, len(needed))
	for i, n := range needed {
		asked[i] = protocol.Asked{Blob: n.Digest, Stage: n.Stage, Index: n.Index}
	}
	list := protocol.EncodeAsked(asked)
	b, err := s.Remote.Post(ctx, protocol.OperatorBatchPath(needed[0].Area.String(), task.Sum(list)), list, batchLimit, s.Key)
	if err != nil {
		return err
	}
	return protocol.ReadBatch(bytes.NewReader(b), storage.MaxSmallSize, fn)
}

// Blob opens one blob of any size.
func (s operatorSource) Blob(ctx context.Context, area backup.Area, digest task.Digest) (int64, io.ReadCloser, error) {
	path := protocol.OperatorBlobPath(area.String(), digest)
	b := s.blob(ctx, path, s.Key)
	err := b.open()
	if protocol.HasCode(err, protocol.CodeNotFound) {
		err = fmt.Errorf("%w: %w", storage.ErrNotFound, err)
	}
	return b.size, b, err
}

type operatorFsckCommand struct {
	Path  string `arg:"" help:"A backup, or the data folder of a stopped node." placeholder:"DIR|FILE" type:"path"`
	Entry uint64 `help:"Stop at this entry of the log, to compare the states of two nodes." placeholder:"N"`
}

func (c *operatorFsckCommand) Run(a *app) error {
	info, err := os.Stat(c.Path)
	if err != nil {
		return fmt.Errorf("there is nothing to check at %s: %w", c.Path, err)
	}
	if !info.IsDir() {
		return c.backup(a, info.Size())
	}
	began := time.Now()
	r, err := coordinator.Fsck(a.Context, c.Path, c.Entry)
	if err != nil {
		return err
	}
	ok := len(r.Damage) == 0
	a.Print(struct {
		OK bool `json:"ok"`
		coordinator.Checkup
		Seconds float64 `json:"seconds"`
	}{ok, r, terminal.Round(time.Since(began).Seconds(), 2)})
	a.Say("Node %s of cluster %s", r.Node, r.Cluster)
	a.Say("  snapshot      %s", entryText(r.Snapshot))
	if r.Last > 0 {
		a.Say("  log           entries %d to %d; applied at least to %d", r.First, r.Last, r.Reached)
	}
	if r.Torn > 0 {
		a.Say("                and %s of an interrupted write, which nobody relies on", quantity.BytesText(r.Torn))
	}
	if !r.State.IsZero() {
		a.Say("  state         %s at entry %d", r.State, r.Index)
	}
	a.Say("  blobs         %d of programs and inputs, %d of results", r.Public, r.Outputs)
	if r.Bucket != "" {
		a.Say("  not checked   what is in %s: programs, inputs, packs and large results", r.Bucket)
	}
	if r.Missing > 0 {
		a.Say("  not here      at least %s that the state needs, such as %s: another coordinator must have them", terminal.Plural(r.Missing, "blob"), r.Example)
	}
	for _, d := range r.Damage {
		a.Say("DAMAGED  %s", d)
	}
	if !ok {
		a.Say("Problems: %d.", len(r.Damage))
		return terminal.Told(terminal.ExitInvalid)
	}
	a.Say("All is well, in %s.", quantity.DurationText(time.Since(began)))
	return nil
}

func entryText(index uint64) string {
	if index == 0 {
		return "none"
	}
	return fmt.Sprintf("up to entry %d", index)
}

func (c *operatorFsckCommand) backup(a *app, size int64) error {
	m, _, err := backup.Check(a.Context, c.Path)
	if err != nil && !errors.Is(err, backup.ErrCut) && !errors.Is(err, backup.ErrDamaged) {
		return err
	}
	damage := []string{}
	if err != nil {
		damage = append(damage, err.Error())
	}
	a.Print(struct {
		OK     bool     `json:"ok"`
		Damage []string `json:"damage"`
		Bytes  int64    `json:"bytes"`
		backup.Manifest
	}{err == nil, damage, size, m})
	if err != nil {
		a.Say("DAMAGED  %v", err)
		return terminal.Told(terminal.ExitInvalid)
	}
	a.Say("Backup of cluster %s, taken %s, %s", m.Cluster, time.UnixMilli(m.Wall).Format(time.RFC3339), quantity.BytesText(size))
	a.Say("  state         %s at entry %d", m.State, m.Index)
	a.Say("  blobs         %d of programs and inputs, %d of results", m.Public, m.Outputs)
	a.Say("All is well.")
	return nil
}

type operatorRestoreCommand struct {
	File    string         `arg:"" help:"The backup." placeholder:"FILE" type:"path"`
	Data    string         `help:"Data folder for the new node: a new or empty one." required:"" placeholder:"DIR" type:"path"`
	Name    string         `help:"Name for the new node, which no node had before. By default, one is made up." placeholder:"NAME"`
	Cluster task.ClusterID `help:"Refuse the backup unless it is of this cluster." placeholder:"ID"`
	Key     string         `name:"cluster-key" help:"The file cluster.key of an old coordinator. With it, addresses with a fingerprint stay good." placeholder:"FILE" type:"path"`
	Fork    bool           `help:"Make a separate cluster, to try the backup while the old cluster runs. The volunteers stay with the old one."`
	Quota   int64          `help:"Space for inputs, and again for outputs, such as 10GiB. 0 means no limit." default:"0" placeholder:"SIZE" type:"bytes"`
}

func (c *operatorRestoreCommand) Run(a *app) error {
	terminal.OutliveReaders()
	if err := terminal.InRange("--quota", c.Quota, 0, 1<<60, "bytes"); err != nil {
		return err
	}
	if c.Name != "" {
		if err := task.CheckHandle(c.Name); err != nil {
			return terminal.Usagef("--name: %w", err)
		}
	}
	if _, err := os.Stat(c.File); errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("there is no backup %s", c.File)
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
	}{done, c.Data, terminal.Round(time.Since(began).Seconds(), 2)})
	a.Say("Restored cluster %s, as it was at entry %d of its log, into %s: %s of programs and inputs, %s of results, in %s.",
		m.Cluster, m.Index, c.Data, terminal.Plural(m.Public, "blob"), terminal.Plural(m.Outputs, "blob"), quantity.DurationText(time.Since(began)))
	a.Say("Taken at:       %s", time.UnixMilli(m.Wall).Format(time.RFC3339))
	if c.Fork {
		a.Say("Its new id:     %s", done.Cluster)
	}
	a.Say("Start the node: sheaf coordinator --data %s --listen HOST:PORT", c.Data)
	for _, old := range done.Members {
		if c.Fork {
			a.Say("Taken from:     %s (node %s, which goes on as it is)", old.URL, old.Node)
		} else {
			a.Say("Was reached at: %s (node %s, which must never run again)", old.URL, old.Node)
		}
	}
	switch {
	case c.Key != "":
		a.Say("Volunteers go on by themselves at these addresses. Keep %s for the next restore: the new nodes do not have it.", c.Key)
	case done.NewFingerprint && !c.Fork:
		a.Say("WARNING: volunteers know the cluster by a fingerprint that this node does not have. Unless it shows the old certificate (--tls-cert), each of them needs a new address. To spare them that, delete %s and restore again with --cluster-key FILE: the file cluster.key of an old data folder.", c.Data)
	}
	if !c.Fork {
		a.Say("Keep the operator's key: operator.key is in an old data folder, not in the backup. Copy it before you delete that folder.")
	}
	return nil
}

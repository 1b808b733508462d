package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/members"
	"github.com/sheafgrid/sheaf/internal/quantity"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

type operatorMembersCommand struct{ serverFlags }

func (c *operatorMembersCommand) Run(a *app) error {
	s, err := c.operator(a)
	if err != nil {
		return err
	}
	v, err := s.membersAnyway(a.Context)
	if err != nil {
		return err
	}
	a.Print(v)
	showMembers(a, &v)
	return nil
}

// operator finds the cluster, and reads as its operator. A key is never made here: a new one would be nobody's.
func (f *serverFlags) operator(a *app) (*session, error) {
	s, err := f.reader(a)
	if err != nil {
		return nil, err
	}
	if s.Key == nil {
		return nil, fmt.Errorf("there is no key in %s; name an operator's key with --account or SHEAF_ACCOUNT. The first one is operator.key in the data folder of the cluster's first node", f.Account)
	}
	return s, nil
}

// members reads how the coordinators stand.
func (s *session) members(ctx context.Context) (protocol.MembersView, error) {
	return get[protocol.MembersView](ctx, s, protocol.PathMembers)
}

// leaderless is how long a command waits for a leader before it asks any coordinator what it knows.
const leaderless = 8 * time.Second

// membersAnyway is members, or, while nobody leads, how they stand as seen by any coordinator that answers.
func (s *session) membersAnyway(ctx context.Context) (v protocol.MembersView, err error) {
	short, cancel := context.WithTimeout(ctx, leaderless)
	defer cancel()
	if v, err = s.members(short); err == nil || ctx.Err() != nil {
		return v, err
	}
	again, cancel := context.WithTimeout(ctx, leaderless)
	defer cancel()
	if stale, missing := get[protocol.MembersView](again, s, protocol.PathMembers+"?stale=1"); missing == nil {
		return stale, nil
	}
	return v, err
}

func showMembers(a *app, v *protocol.MembersView) {
	var rows [][]string
	for _, m := range v.Members {
		role := m.Role
		if m.Leader {
			role = "leader"
		}
		row := []string{string(m.Node), role, m.URL, m.Raft}
		if m.Reached {
			row = append(row, contactText(m.LastContact), fmt.Sprint(m.Applied), quantity.BytesText(m.LogBytes), m.Digest, freeText(m.DiskFree), m.Program)
		} else {
			row = append(row, "no answer")
		}
		rows = append(rows, row)
	}
	a.Table([]string{"NAME", "ROLE", "URL", "RAFT", "LEADER SEEN", "APPLIED", "LOG", "STATE", "DISK FREE", "PROGRAM"}, rows)
	for _, m := range v.Members {
		switch {
		case m.Role == protocol.RoleJoining:
			a.Say("%s has copied %s (%s), but has no vote yet%s.", m.Node, terminal.Plural(m.Copied, "blob"), quantity.BytesText(m.CopiedBytes), because(m.Waits))
		case m.Role == protocol.RoleLeaving:
			a.Say("%s is being removed, and keeps its vote until then%s.", m.Node, because(m.Waits))
		}
	}
}

func because(waits string) string {
	if waits == "" {
		return ""
	}
	return ": " + waits
}

func contactText(ms int64) string {
	if ms < 0 {
		return "never"
	}
	return quantity.DurationText(time.Duration(ms)*time.Millisecond) + " ago"
}

func freeText(bytes int64) string {
	if bytes < 0 {
		return "unknown"
	}
	return quantity.BytesText(bytes)
}

type operatorHealthCommand struct{ serverFlags }

func (c *operatorHealthCommand) Run(a *app) error {
	s, err := c.operator(a)
	if err != nil {
		return err
	}
	v, err := s.membersAnyway(a.Context)
	if err != nil {
		return err
	}
	a.Print(map[string]any{"ok": v.OK, "leader": v.Leader, "members": len(v.Members), "reasons": append([]string{}, v.Reasons...)})
	if v.OK {
		a.Say("%s, led by %s: all is well.", terminal.Plural(len(v.Members), "coordinator"), v.Leader)
	}
	for _, r := range v.Reasons {
		a.Say("%s.", r)
	}
	if !v.OK {
		return terminal.Told(terminal.ExitFailed)
	}
	return nil
}

type operatorTransferCommand struct {
	Name string `arg:"" optional:"" help:"The new leader. Without a name, the one that is most up to date."`
	serverFlags
}

func (c *operatorTransferCommand) Run(a *app) error {
	s, err := c.operator(a)
	if err != nil {
		return err
	}
	before, err := s.members(a.Context)
	if err != nil {
		return err
	}
	if _, err := s.Call(a.Context, protocol.PurposeOperate, protocol.Operate{Action: protocol.ActionTransfer, Node: task.NodeID(c.Name)}); err != nil {
		return err
	}
	after, err := s.awaitMembers(a, min(c.Timeout, transferLimit), func(v *protocol.MembersView) bool {
		if c.Name == "" {
			return v.Leader != before.Leader
		}
		return v.Leader == task.NodeID(c.Name)
	})
	if err != nil {
		return fmt.Errorf("%w; %s leads, and its log says why", err, after.Leader)
	}
	a.Print(map[string]any{"leader": after.Leader, "before": before.Leader})
	a.Say("%s leads now.", after.Leader)
	return nil
}

// transferLimit is within which another coordinator leads, if it can.
const transferLimit = 20 * time.Second

// awaitMembers reads the members until something holds of them, for as long as is given. It returns what it read last.
func (s *session) awaitMembers(a *app, limit time.Duration, holds func(*protocol.MembersView) bool) (v protocol.MembersView, err error) {
	ctx, cancel := context.WithTimeout(a.Context, limit)
	defer cancel()
	for {
		next, err := s.members(ctx)
		switch {
		case err == nil:
			if v = next; holds(&v) {
				return v, nil
			}
		case ctx.Err() == nil:
			return v, err
		}
		select {
		case <-ctx.Done():
			if a.Context.Err() != nil {
				return v, a.Context.Err()
			}
			return v, fmt.Errorf("not done within %s", quantity.DurationText(limit))
		case <-time.After(300 * time.Millisecond):
		}
	}
}

// find is a member of a view by name.
func find(v *protocol.MembersView, name string) *protocol.MemberView {
	i := slices.IndexFunc(v.Members, func(m protocol.MemberView) bool { return m.Node == task.NodeID(name) })
	if i < 0 {
		return nil
	}
	return &v.Members[i]
}

type operatorAddCommand struct {
	Name string        `arg:"" help:"The new coordinator, or one that you want to keep after all."`
	Wait time.Duration `help:"How long to wait until it has its vote." default:"10m"`
	serverFlags
}

func (c *operatorAddCommand) Run(a *app) error {
	s, err := c.operator(a)
	if err != nil {
		return err
	}
	if err := c.await(a, s); err != nil {
		return err
	}
	a.Print(map[string]any{"node": c.Name, "role": protocol.RoleVoter})
	a.Say("%s has its vote.", c.Name)
	return nil
}

// await waits until the named coordinator has its vote, and takes its removal back if there is one under way.
func (c *operatorAddCommand) await(a *app, s *session) error {
	if _, err := s.members(a.Context); err != nil { // nobody leads: who is a member cannot be told
		return err
	}
	began, told, met := time.Now(), "", false
	asked := false
	v, err := s.awaitMembers(a, c.Wait, func(v *protocol.MembersView) bool {
		m := find(v, c.Name)
		switch {
		case m == nil && slices.Contains(v.Removed, task.NodeID(c.Name)):
			return true
		case m == nil:
			if !asked && time.Since(began) > slowAnswer {
				asked = true
				fmt.Fprintf(a.Stderr, "sheaf: no coordinator is called %s; waiting for it to join (sheaf operator token prints the command to start it with)\n", c.Name)
			}
			return met
		case m.Role == protocol.RoleLeaving && !met:
			met = true
			return true
		}
		met = true
		if m.Waits != told {
			told = m.Waits
			a.Say("%s has copied %s (%s)%s", c.Name, terminal.Plural(m.Copied, "blob"), quantity.BytesText(m.CopiedBytes), because(told))
		}
		return m.Role == protocol.RoleVoter
	})
	m := find(&v, c.Name)
	switch {
	case err != nil && (errors.Is(err, context.Canceled) || exitCode(a.Context, err) == terminal.ExitUnavailable):
		return err
	case err != nil && !met:
		return fmt.Errorf("no coordinator is called %s; start it with the command that sheaf operator token prints", c.Name)
	case err != nil:
		return fmt.Errorf("%s has no vote yet: %w%s; it goes on trying", c.Name, err, because(told))
	case m == nil:
		return fmt.Errorf("%s was removed, and its name cannot come back; start it with an empty folder and another --name, with the command that sheaf operator token prints", c.Name)
	case m.Role == protocol.RoleLeaving:
		_, err = s.Call(a.Context, protocol.PurposeOperate, protocol.Operate{Action: protocol.ActionKeep, Node: m.Node})
	}
	return err
}

type operatorRemoveCommand struct {
	Name string        `arg:"" help:"The coordinator to remove."`
	Wait time.Duration `help:"How long this command waits. The cluster finishes the removal in any case." default:"10m"`
	serverFlags
}

func (c *operatorRemoveCommand) Run(a *app) error {
	s, err := c.operator(a)
	if err != nil {
		return err
	}
	done, err := s.Call(a.Context, protocol.PurposeOperate, protocol.Operate{Action: protocol.ActionRemove, Node: task.NodeID(c.Name)})
	if err != nil {
		return err
	}
	told := ""
	v, err := s.awaitMembers(a, c.Wait, func(v *protocol.MembersView) bool {
		m := find(v, c.Name)
		if m != nil && m.Waits != told {
			told = m.Waits
			a.Say("%s is still there%s", c.Name, because(told))
		}
		return m == nil
	})
	if err != nil {
		if errors.Is(err, context.Canceled) {
			return err
		}
		return fmt.Errorf("%s is not removed yet: %w%s; the cluster goes on with it, and sheaf operator add %s takes it back", c.Name, err, because(told), c.Name)
	}
	a.Print(map[string]any{"node": c.Name, "removed": true, "existed": done.Existed, "members": len(v.Members)})
	a.Say("%s is removed; %s left.", c.Name, terminal.Count(len(v.Members), "coordinator is", "coordinators are"))
	if inFolderOf(c.Account, c.Name) {
		a.Say("Its data folder has your key: copy %s elsewhere before you delete the folder.", c.Account)
	}
	return nil
}

// inFolderOf reports whether a key lies in the data folder of a coordinator.
func inFolderOf(account, name string) bool {
	b, err := os.ReadFile(filepath.Join(filepath.Dir(account), "node.json"))
	var id struct {
		Node string `json:"node"`
	}
	return err == nil && json.Unmarshal(b, &id) == nil && id.Node == name
}

type operatorCommand struct {
	Members     operatorMembersCommand     `cmd:"" help:"Show the state of each coordinator."`
	Health      operatorHealthCommand      `cmd:"" help:"Check whether all coordinators are well."`
	Add         operatorAddCommand         `cmd:"" help:"Wait until a new coordinator has its vote, or keep one that you were removing."`
	Remove      operatorRemoveCommand      `cmd:"" help:"Remove a coordinator for good, after copying what it stores."`
	Transfer    operatorTransferCommand    `cmd:"" help:"Let another coordinator lead."`
	Keys        operatorKeysCommand        `cmd:"" help:"List, add, remove and replace the keys of operators."`
	Publishers  operatorPublishersCommand  `cmd:"" help:"Show or choose who may publish programs and submit jobs."`
	Accounts    operatorAccountsCommand    `cmd:"" help:"List accounts."`
	Machines    operatorMachinesCommand    `cmd:"" help:"List volunteers' machines."`
	MinVersion  operatorMinVersionCommand  `cmd:"" help:"Show or set the oldest client version that gets work."`
	Ban         operatorBanCommand         `cmd:"" help:"Keep an account or a machine out for some time."`
	Unban       operatorUnbanCommand       `cmd:"" help:"Lift a ban."`
	Bans        operatorBansCommand        `cmd:"" help:"List the bans that hold now."`
	Cancel      operatorCancelCommand      `cmd:"" help:"Cancel anybody's job."`
	Forget      operatorForgetCommand      `cmd:"" help:"Delete the results of anybody's jobs, after a notice."`
	Usage       operatorUsageCommand       `cmd:"" help:"Show who uses how much disk, work and transfer."`
	Policy      operatorPolicyCommand      `cmd:"" help:"Show or change how computing power is shared, and what it costs."`
	Admit       operatorAdmitCommand       `cmd:"" help:"Put a project into a class: newcomer, education, civic or open."`
	Mirror      operatorMirrorCommand      `cmd:"" help:"Announce a mirror, or remove one."`
	Python      operatorPythonCommand      `cmd:"" help:"Publish the runtime for Python, for publishers who have none."`
	BOINC       operatorBOINCCommand       `cmd:"" help:"Serve BOINC clients, and sign the program that they run." name:"boinc"`
	Certificate operatorCertificateCommand `cmd:"" help:"Install, renew, show or remove a coordinator's public certificate."`
	Backup      operatorBackupCommand      `cmd:"" help:"Back up a running cluster."`
	Fsck        operatorFsckCommand        `cmd:"" help:"Check a backup, or the data folder of a stopped node."`
	Restore     operatorRestoreCommand     `cmd:"" help:"Make the first node of a new cluster from a backup."`
	Token       operatorTokenCommand       `cmd:"" help:"Make a token with which one more coordinator can join."`
	Storage     operatorStorageCommand     `cmd:"" help:"Show how much space the coordinators' disks have."`
	Task        operatorTaskCommand        `cmd:"" help:"Show what each machine returned for a task, and where results differ."`
}

type operatorTokenCommand struct {
	Data  string        `help:"Data folder of a coordinator on this machine. Without it, the command asks the cluster, as its operator." type:"path" placeholder:"DIR"`
	Valid time.Duration `help:"How long the token is valid. Default: ${default}." default:"24h" placeholder:"TIME"`
	serverFlags
}

func (c *operatorTokenCommand) Run(a *app) error {
	if c.Valid < protocol.MinTokenLife || c.Valid > protocol.MaxTokenLife {
		return terminal.Usagef("--valid %s: want %s to %s", c.Valid, protocol.MinTokenLife, protocol.MaxTokenLife)
	}
	t, err := c.make(a)
	if err != nil {
		return err
	}
	a.Print(t)
	a.Say("One more coordinator can join until %s, on its machine, with:", t.Until.Local().Format("2006-01-02 15:04 MST"))
	a.Say("")
	a.Say("    SHEAF_JOIN_TOKEN=%s sheaf coordinator --data DIR --name NAME --listen HOST:PORT --join %s", t.Token, terminal.ShellWord(t.Join))
	a.Say("")
	a.Say("If it replaces a coordinator that is lost for good, add: --replace NAME-OF-THAT-ONE")
	a.Say("To wait until it has its vote: sheaf operator add NAME")
	return nil
}

// make makes the token here, or asks for one.
func (c *operatorTokenCommand) make(a *app) (t protocol.JoinTokenView, err error) {
	if c.Data != "" {
		t, err = members.Invite(c.Data, time.Now(), c.Valid)
		if errors.Is(err, fs.ErrNotExist) {
			err = fmt.Errorf("%s is no data folder of a coordinator; name that of a member with --data", c.Data)
		}
		return t, err
	}
	s, err := c.operator(a)
	if err != nil {
		return t, err
	}
	return get[protocol.JoinTokenView](a.Context, s, fmt.Sprintf("%s%d", protocol.PathJoinToken, int64(c.Valid/time.Second)))
}

type operatorStorageCommand struct{ serverFlags }

func (c *operatorStorageCommand) Run(a *app) error {
	s, err := c.reader(a)
	if err != nil {
		return err
	}
	for i, url := range c.Server {
		ctx, cancel := context.WithTimeout(a.Context, c.Timeout)
		var v protocol.StorageView
		err := s.Remote.GetJSONAt(ctx, url, protocol.PathStorage, &v)
		cancel()
		if err != nil {
			return err
		}
		a.Print(v)
		if i > 0 {
			a.Say("")
		}
		sayStorage(a, &v)
	}
	return nil
}

func sayStorage(a *app, v *protocol.StorageView) {
	a.Say("Coordinator %s: %s free on its disk; below %s, uploads are refused.", v.Node, quantity.BytesText(v.Free), quantity.BytesText(v.Reserve))
	if v.Bucket != "" {
		a.Say("Blobs are in the bucket %s; what follows is on this disk.", v.Bucket)
	}
	a.Say("Programs, inputs, sheaves: %s in %s%s", quantity.BytesText(v.Public.Bytes), terminal.Plural(uint64(v.Public.Blobs), "blob"), quotaText(v.Public.Quota))
	a.Say("Outputs:                   %s in %s%s", quantity.BytesText(v.Outputs.Bytes), terminal.Plural(uint64(v.Outputs.Blobs), "blob"), quotaText(v.Outputs.Quota))
	k := v.Scrub
	a.Say("Checked for damage:        %s in %s, at %s a second; %d damaged, %d of them repaired", quantity.BytesText(k.Bytes), terminal.Plural(uint64(k.Blobs), "blob"), quantity.BytesText(k.Pace), k.Damaged, k.Repaired)
	for _, lost := range k.Lost {
		a.Say("    not repaired: %s", lost)
	}
	a.Say("Deleted as unused:         %s in %s", quantity.BytesText(v.Collect.Bytes), terminal.Plural(uint64(v.Collect.Blobs), "blob"))
	if v.Bucket != "" {
		a.Say("    from the bucket, while this coordinator led; %s in %s put aside, and %s of uploads removed", quantity.BytesText(v.Collect.AsideBytes), terminal.Plural(uint64(v.Collect.Aside), "blob"), terminal.Plural(uint64(v.Collect.Unfinished), "beginning"))
	}
	if v.Collect.Failed != "" {
		a.Say("    nothing could be deleted last time: %s", v.Collect.Failed)
	}
}

func quotaText(quota int64) string {
	if quota == 0 {
		return ""
	}
	return fmt.Sprintf(", of a quota of %s", quantity.BytesText(quota))
}

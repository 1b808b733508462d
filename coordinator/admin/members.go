package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/account"
	"github.com/sheafgrid/sheaf/task"
)

// Members returns the state of each coordinator, as the leader sees it.
func (c *Client) Members(ctx context.Context) (protocol.MembersView, error) {
	return account.Get[protocol.MembersView](ctx, c.Account, protocol.PathMembers)
}

// leaderTimeout is how long MembersOrStale waits for a leader.
const leaderTimeout = 8 * time.Second

// MembersOrStale is like Members, but without a leader it returns the view of any coordinator that answers.
func (c *Client) MembersOrStale(ctx context.Context) (v protocol.MembersView, err error) {
	wait := leaderTimeout
	if c.Remote.Contact().View.Leader == "" { // the old leader has already timed out, so an election would end soon
		wait /= 3
	}
	short, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	if v, err = c.Members(short); err == nil || ctx.Err() != nil {
		return v, err
	}
	again, cancel := context.WithTimeout(ctx, leaderTimeout)
	defer cancel()
	// Start with the coordinator that is known to answer. A paused one would use up all the time.
	const path = protocol.PathMembers + "?stale=1"
	if c.Remote.GetSignedJSONAt(again, c.Remote.Contact().At.String(), path, &v, c.Key) == nil {
		return v, nil
	}
	if stale, missing := account.Get[protocol.MembersView](again, c.Account, path); missing == nil {
		return stale, nil
	}
	return v, err
}

// transferLimit is the longest time that a successful transfer of leadership takes.
const transferLimit = 20 * time.Second

// Transfer hands the leadership to the named coordinator, or to the most up-to-date coordinator if name is empty. It
// returns the old leader and the new leader.
func (c *Client) Transfer(ctx context.Context, name task.NodeID) (before, after task.NodeID, err error) {
	old, err := c.Members(ctx)
	if err == nil {
		_, err = c.Call(ctx, protocol.PurposeOperate, protocol.Operate{Action: protocol.ActionTransfer, Node: name})
	}
	if err != nil {
		return "", "", err
	}
	v, err := c.awaitMembers(ctx, min(c.Config.Timeout, transferLimit), func(v *protocol.MembersView) bool {
		if name == "" {
			return v.Leader != old.Leader
		}
		return v.Leader == name
	})
	if err != nil {
		err = fmt.Errorf("%w; for the reason, see the log of the leader, %s", err, v.Leader)
	}
	return old.Leader, v.Leader, err
}

// AwaitVote waits until the named coordinator is a voter, and cancels its removal if that is under way. Progress is
// reported to say.
func (c *Client) AwaitVote(ctx context.Context, name task.NodeID, limit time.Duration, say func(format string, args ...any)) error {
	if _, err := c.Members(ctx); err != nil { // without a leader, the membership is unknown
		return err
	}
	began, reason, seen := time.Now(), "", false
	warned := false
	v, err := c.awaitMembers(ctx, limit, func(v *protocol.MembersView) bool {
		m := find(v, name)
		switch {
		case m == nil && slices.Contains(v.Removed, name):
			return true
		case m == nil:
			if !warned && time.Since(began) > account.SlowAnswer {
				warned = true
				c.Config.Logger.Warn(fmt.Sprintf("no coordinator is called %s; waiting for it to join (sheaf operator token prints the command to start it with)", name))
			}
			return seen
		case m.Role == protocol.RoleLeaving && !seen:
			seen = true
			return true
		}
		seen = true
		if m.Waits != reason && m.Role != protocol.RoleVoter { // a voter's counts are reset
			reason = m.Waits
			say("%s has copied %s (%s)%s", name, terminal.Plural(m.Copied, "blob"), quantity.BytesText(m.CopiedBytes), Because(reason))
		}
		return m.Role == protocol.RoleVoter
	})
	m := find(&v, name)
	switch {
	case errors.Is(err, context.Canceled), publisher.CodeOf(err) == publisher.CodeUnavailable:
		return err
	case err != nil && !seen:
		return fmt.Errorf("no coordinator is called %s; start it with the command that sheaf operator token prints", name)
	case err != nil:
		return fmt.Errorf("%s is not a voting member yet: %w%s; it will keep trying", name, err, Because(reason))
	case m == nil:
		return fmt.Errorf("%s was removed, and its name cannot be reused; start it with an empty directory and a new --name, using the command printed by 'sheaf operator token'", name)
	case m.Role == protocol.RoleLeaving:
		_, err = c.Call(ctx, protocol.PurposeOperate, protocol.Operate{Action: protocol.ActionKeep, Node: name})
	}
	return err
}

// Remove removes a coordinator permanently, and waits until it is gone. It returns the number of remaining
// coordinators, and whether the removal had been requested before. Progress is reported to say.
func (c *Client) Remove(ctx context.Context, name task.NodeID, limit time.Duration, say func(format string, args ...any)) (left int, existed bool, err error) {
	done, err := c.Call(ctx, protocol.PurposeOperate, protocol.Operate{Action: protocol.ActionRemove, Node: name})
	if err != nil {
		return 0, false, err
	}
	reason := ""
	v, err := c.awaitMembers(ctx, limit, func(v *protocol.MembersView) bool {
		m := find(v, name)
		if m != nil && m.Waits != reason {
			reason = m.Waits
			say("%s is still a member%s", name, Because(reason))
		}
		return m == nil
	})
	if err != nil && !errors.Is(err, context.Canceled) {
		err = fmt.Errorf("%s has not been removed yet: %w%s; the cluster will keep trying, unless you cancel the removal with sheaf operator add %s", name, err, Because(reason), name)
	}
	return len(v.Members), done.Existed, err
}

// awaitMembers polls the members until done returns true or the time limit passes. It returns the last view that it
// read.
func (c *Client) awaitMembers(ctx context.Context, limit time.Duration, done func(*protocol.MembersView) bool) (v protocol.MembersView, err error) {
	limited, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for {
		next, err := c.Members(limited)
		switch {
		case err == nil:
			v = next
			if done(&v) {
				return v, nil
			}
		case limited.Err() == nil:
			return v, err
		}
		if !pace.Sleep(limited, 300*time.Millisecond) {
			return v, cmp.Or(ctx.Err(), fmt.Errorf("timed out after %s", quantity.DurationText(limit)))
		}
	}
}

// find returns the member with the given name, or nil.
func find(v *protocol.MembersView, name task.NodeID) *protocol.MemberView {
	i := slices.IndexFunc(v.Members, func(m protocol.MemberView) bool { return m.Node == name })
	if i < 0 {
		return nil
	}
	return &v.Members[i]
}

// Because formats the reason why a member is waiting, to be appended to a sentence.
func Because(waits string) string {
	if waits == "" {
		return ""
	}
	return ": " + waits
}

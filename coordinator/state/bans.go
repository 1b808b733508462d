package state

import (
	"slices"
	"time"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// Ban keeps an account or a host out. It ends by cluster time, without a command, and is never changed in place.
type Ban struct {
	Reason string      `msgpack:"r"`
	Since  task.Millis `msgpack:"s"`
	Until  task.Millis `msgpack:"u"`
	By     task.Key    `msgpack:"b"`
}

// Holds reports whether there is a ban, and it has not ended.
func (b *Ban) Holds(now task.Millis) bool { return b != nil && now < b.Until }

// refusal is what the banned are told; nil unless the ban holds.
func (b *Ban) refusal(who phrase, now task.Millis) *Refusal {
	if !b.Holds(now) {
		return nil
	}
	return because(bannedUntil,
		who, time.UnixMilli(int64(b.Until)).UTC().Format(time.DateTime), b.Reason)
}

// AccountBanned is what an account is told while it is banned, or nil. Outside of Apply, now is the leader's time: in
// an idle cluster that of the last entry stands still.
func (s *Registry) AccountBanned(key task.Key, now task.Millis) *Refusal {
	return s.accounts.At(s.accountOf[key]).Ban.refusal(yourAccount, now)
}

// HostBanned is the same for a host. Of its own ban and its account's, it is told the one that ends later.
func (s *Registry) HostBanned(h *Host, now task.Millis) *Refusal {
	if ban := s.accounts.At(h.Account).Ban; ban != nil && !h.Ban.Holds(ban.Until) {
		return ban.refusal(yourAccount, now)
	}
	return h.Ban.refusal(thisMachine, now)
}

// SetBan bans an account or a host, or lifts its ban.
type SetBan struct {
	Request `msgpack:"q"`
	Ban     protocol.Ban `msgpack:"b"`
}

// apply bans, and ends all that the banned have under way. Results that they have returned are judged like any others,
// and their credit stays. A key that is both an account's and a host's is banned as both.
func (c *SetBan) apply(s *State) Answer {
	account, host := s.Registry.accountOf[c.Ban.Key], s.Registry.hostOf[c.Ban.Key]
	if why := c.refuse(s, account, host); why != nil {
		return refusal(why)
	}
	var ban *Ban
	said := protocol.AnnouncedBan{Key: c.Ban.Key, By: c.Request.Key}
	if now := s.cluster.Now; c.Ban.For > 0 {
		ban = &Ban{Reason: c.Ban.Reason, Since: now, Until: now + c.Ban.For, By: c.Request.Key}
		said.Until = ban.Until
	} else if !s.Account(account).Ban.Holds(now) && !s.Host(host).Ban.Holds(now) {
		return Answer{Existed: true}
	}
	s.Log.add(&said)
	s.Registry.setBan(account, host, ban)
	if ban != nil && account != 0 {
		s.expel(account, ban)
	}
	if ban != nil && host != 0 {
		s.Work.dropAttempts(host)
	}
	return Answer{}
}

// setBan sets or lifts the ban of an account and a host, either of which may be 0.
func (s *Registry) setBan(account task.AccountID, host task.HostID, ban *Ban) {
	if account != 0 {
		s.accounts.Edit(account).Ban = ban
	}
	if host != 0 {
		s.hosts.Edit(host).Ban = ban
	}
}

func (c *SetBan) refuse(s *State, account task.AccountID, host task.HostID) *Refusal {
	if why := s.cluster.permit(c.Request.Key, protocol.RoleModerator, toBan); why != nil {
		return why
	}
	switch b := &c.Ban; {
	case account == 0 && host == 0:
		return because(nobodyToBan, b.Key)
	case b.For == 0:
		return nil
	case b.For < 0 || b.For > protocol.MaxBan:
		return because(banTooLong)
	case b.Reason == "" || len(b.Reason) > protocol.MaxReason:
		return because(banNeedsReason, protocol.MaxReason)
	case s.cluster.listedRole(b.Key) != protocol.RoleNone:
		return because(banOfOperator, b.Key)
	}
	if running := s.runningOf(account); len(running) > 0 && !c.Ban.CancelJobs {
		return because(banCancelsJobs, running[0])
	}
	return nil
}

// expel ends what a banned account has under way, and takes its name off the list of volunteers.
func (s *State) expel(account task.AccountID, ban *Ban) {
	s.Registry.setListing(account, "", "", "")
	for _, job := range s.runningOf(account) {
		s.cancel(job, ban.By, ban.Reason)
	}
	var hosts []task.HostID
	for id := range s.Registry.HostsOf(account) {
		hosts = append(hosts, id)
	}
	for _, id := range slices.Backward(hosts) { // the oldest first, as every version does it (R3)
		s.Work.dropAttempts(id)
	}
}

// runningOf are an account's running chains and jobs. Rounds and examinations are parts of those.
func (s *State) runningOf(account task.AccountID) (ids []task.JobID) {
	for _, n := range s.Chains.running {
		if chain := s.Chains.chains.At(n); chain.Account == account {
			ids = append(ids, chain.ID)
		}
	}
	for _, n := range s.Work.active {
		if j := s.Work.jobs.At(n); j.Account == account && j.Of == 0 && !s.Chains.Began(n) {
			ids = append(ids, j.ID)
		}
	}
	return ids
}

// dropAttempts gives the tasks that a host holds to others.
func (s *Work) dropAttempts(host task.HostID) {
	for _, slot := range s.heldBy(host) {
		if a := s.attempts.At(slot); a.State == AttemptOpen {
			s.trust.giveUp(a)
			s.closeAttempt(slot, AttemptDropped)
		}
	}
}

// bans: the banned hold no task, run no job, and are on no list. Only a cancelled job has an operator's reason.
func (c *checker) bans() {
	s, now := c.s, c.s.cluster.Now
	for id, h := range s.Registry.hosts.From(1) {
		c.expect(s.OpenCount(id) == 0 || s.Registry.HostBanned(h, now) == nil, "host %d is banned, but holds %d attempts", id, s.OpenCount(id))
	}
	for id, a := range s.Registry.accounts.From(1) {
		if a.Ban.Holds(now) {
			running := s.runningOf(id)
			c.expect(len(running) == 0 && a.Listed == "", "account %d is banned, runs the jobs %v, and is listed as %q", id, running, a.Listed)
		}
	}
	for n, j := range s.Work.jobs.From(1) {
		if j.Reason != "" {
			c.expect(j.State == JobCancelled, "an operator cancelled job %d, but its state is %d", n, j.State)
		}
	}
}

package views

import (
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/coordinator/voters"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/charter"
)

// Policy returns the scheduling policy, and the announced next policy if there is one.
func Policy(v *state.State) protocol.PolicyView {
	c := v.Cluster()
	out := protocol.PolicyView{Policy: c.Policy, Time: c.Now}
	if c.Partners.Changed != 0 {
		out.Partners = new(c.Partners)
	}
	if c.From != 0 {
		out.Coming, out.From = new(c.Coming), c.From
	}
	out.Sites = trustedSites(v)
	return out
}

const leastResults = 100 // how many results a day needs before shares of it are shown

// Shares returns how the fleet has been divided today.
func Shares(v *state.State) protocol.SharesView {
	today, waiting := v.Shares.Today(), v.Shares.ClassWaits()
	out := protocol.SharesView{Day: today.Day, Time: v.Cluster().Now, Projects: []protocol.ProjectPart{}}
	enough := v.Cluster().Day.Results >= leastResults
	for _, c := range today.Classes {
		one := protocol.ClassToday{Class: c.Class, Floor: c.Floor, Waiting: waiting[c.Class]}
		if enough {
			one.Part = new(percent(c.Used, today.Used))
		}
		if enough && c.While > 0 {
			one.Got = new(percent(c.Got, c.While))
		}
		out.Classes = append(out.Classes, one)
	}
	for _, p := range today.Projects {
		if part := percent(p.Used, today.Used); enough && part > 0 {
			out.Projects = append(out.Projects, protocol.ProjectPart{Project: p.Project, Class: p.Class, Part: part})
		}
	}
	return out
}

// percent returns a rounded percentage. Credits are far too small to overflow here.
func percent(part, whole uint64) uint8 {
	if whole == 0 {
		return 0
	}
	return uint8((part*100 + whole/2) / whole)
}

// Waits returns how long the jobs of each class wait for their first result.
func (s *Reader) Waits() protocol.WaitsView {
	now := s.Node.Now()
	out := protocol.WaitsView{Time: now}
	s.Node.View(func(v *state.State) {
		out.Promises = v.Shares.Promises()
		for class := range charter.Class(charter.Classes) {
			out.Classes = append(out.Classes, classWait(v, class, now))
		}
	})
	return out
}

func classWait(v *state.State, class charter.Class, now task.Millis) protocol.ClassWait {
	seen := v.Shares.WaitsOf(class)
	return protocol.ClassWait{Class: class, Waiting: v.Shares.ClassWaits()[class], Wait: v.Shares.Forecast(class, now), Forecasts: seen.Given, Held: seen.Held}
}

const seenWithin task.Millis = 60 * 60 * 1000 // how recently a machine must have called to count in a quote

// Quote returns the class, share and forecasts that a job would get if the reader submitted it now.
func (s *Reader) Quote(reader task.Key, project string, credit, memory uint64, meter uint16) (out protocol.QuoteView) {
	now := s.Node.Now()
	able, votes, cores := s.able(memory, meter, now-seenWithin)
	s.Node.View(func(v *state.State) {
		account, _ := v.AccountByKey(reader) // 0 for a new account
		class := v.Shares.ClassFor(project, account)
		runs := v.Shares.RunsOf(credit)
		out = protocol.QuoteView{
			ClassWait: classWait(v, class, now), Policy: v.Cluster().Policy, Share: v.Shares.ShareOf(class, account), Time: now,
			Run: runs.Forecast(nil), Runs: runs.Given, RunsHeld: runs.Held, Able: able, Cores: cores,
			Refusal: submitRefusal(v, reader, project, now),
		}
	})
	if votes > able {
		out.AbleWithSites = votes
	}
	return out
}

// able returns how many accounts have a recently seen machine with enough memory, their votes if trusted sites count,
// and the cores of all recently seen machines.
// For a native program that is not pinned, only the largest class of CPUs counts.
func (s *Reader) able(memory uint64, meter uint16, since task.Millis) (most, votes int, cores uint64) {
	accounts := map[task.Class]*voters.Set{}
	Scan(s, (*state.Registry).ActiveHosts, func(v *state.State, _ task.HostID, h *state.Host) {
		if !h.Computes() || h.Closed || h.Seen <= since {
			return
		}
		cores += uint64(h.Facts.Cores)
		class := task.Class{}
		if task.PlatformOf(meter).Native() && meter != task.MeterPinnedAMD64 {
			class = h.Facts.Class()
		}
		if !h.Facts.Class().CanRun(meter) || h.Facts.Memory != 0 && h.Facts.Memory < memory { // 0 means unknown
			return
		}
		if accounts[class] == nil {
			accounts[class] = &voters.Set{}
		}
		accounts[class].Add(v.Cluster().Voter(h.Account, h.Facts.Machine))
		most, votes = max(most, accounts[class].Accounts()), max(votes, accounts[class].Votes())
	})
	return most, votes, cores
}

// Package forecasts runs in a coordinator, and tells publishers what share of the fleet a job would get and how long
// it would wait.
package forecasts

import (
	"errors"
	"net/http"

	"github.com/sheafgrid/sheaf/coordinator/addon"
	"github.com/sheafgrid/sheaf/coordinator/answer"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/coordinator/views"
	"github.com/sheafgrid/sheaf/coordinator/voters"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/task/charter"
)

// Server answers requests for quotes and waiting times.
type Server struct{ addon.Core }

// Routes returns the server's handlers. The leader answers both of them.
func (s *Server) Routes() answer.Routes {
	return answer.Routes{
		"GET " + protocol.PathWaits:                                         s.Forward.Fresh(answer.JSON(answer.Plain(s.Waits))),
		"GET " + protocol.PathQuote + "{project}/{credit}/{memory}/{meter}": s.Forward.Fresh(answer.JSON(s.readQuote)),
	}
}

func (s *Server) readQuote(r *http.Request) (any, error) {
	credit, err1 := answer.PathNumber(r, "credit", 64)
	memory, err2 := answer.PathNumber(r, "memory", 64)
	meter, err3 := answer.PathNumber(r, "meter", 16)
	if err := errors.Join(err1, err2, err3); err != nil {
		return nil, err
	}
	return s.quote(s.Signer(r), r.PathValue("project"), credit, memory, uint16(meter)), nil
}

// Waits returns how long the jobs of each class wait for their first result.
func (s *Server) Waits() protocol.WaitsView {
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

// quote returns the class, share and forecasts that a job would get if the reader submitted it now.
func (s *Server) quote(reader task.Key, project string, credit, memory uint64, meter uint16) (out protocol.QuoteView) {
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
func (s *Server) able(memory uint64, meter uint16, since task.Millis) (most, votes int, cores uint64) {
	accounts := map[task.Class]*voters.Set{}
	views.Scan(s.Views, (*state.Registry).ActiveHosts, func(v *state.State, _ task.HostID, h *state.Host) {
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

// submitRefusal returns why a key could not submit a job to a project, which need not exist yet, or "".
func submitRefusal(v *state.State, key task.Key, project string, now task.Millis) string {
	id, exists := v.ProjectByName(project)
	switch {
	case v.Registry.AccountBanned(key, now) != nil:
		return "your account is banned"
	case !v.Registry.MayPublish(key):
		return "your key may not publish there; ask the operator to list it"
	case exists && v.Account(v.Project(id).Owner).Key != key:
		return "the project's name belongs to another account; choose another name"
	}
	return ""
}

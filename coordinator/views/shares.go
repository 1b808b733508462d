package views

import (
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/protocol"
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

package state

import (
	"slices"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// SetMinClient sets the oldest version of the client that gets work. Unlike a policy, it never waits for a notice period.
type SetMinClient struct {
	Request `msgpack:"q"`
	Version string `msgpack:"v,omitempty"`
}

func (c *SetMinClient) apply(s *State) Answer {
	if why := s.cluster.permit(c.Request.Key, protocol.RoleAdmin, toRequireClient); why != nil {
		return refusal(why)
	}
	existed := s.cluster.MinClient == c.Version
	s.cluster.MinClient = c.Version
	return Answer{Existed: existed}
}

// BoincApplication is the signed application that all coordinators give to BOINC clients. A record never changes.
type BoincApplication struct {
	List     string        `msgpack:"l"`                     // the text of application.json
	Programs []task.Digest `msgpack:"p,omitempty"`           // the public blobs that it lists
	Replaced []task.Digest `msgpack:"r,omitempty"`           // the programs before those, which clients may still have to download
	Projects []string      `msgpack:"o,omitempty" since:"4"` // those whose own programs it lists; sorted
}

// Unsandboxed returns the projects whose own programs BOINC clients may run. The receiver may be nil.
func (a *BoincApplication) Unsandboxed() []string {
	if a == nil {
		return nil
	}
	return a.Projects
}

// Blobs returns the programs that must be kept. The receiver may be nil.
func (a *BoincApplication) Blobs() []task.Digest {
	if a == nil {
		return nil
	}
	return slices.Concat(a.Programs, a.Replaced)
}

// SetBoincApplication replaces the application. The leader has checked its signatures and blobs.
type SetBoincApplication struct {
	Request  `msgpack:"q"`
	List     string        `msgpack:"l"`
	Programs []task.Digest `msgpack:"p,omitempty"`
	Projects []string      `msgpack:"o,omitempty" since:"4"`
}

func (c *SetBoincApplication) apply(s *State) Answer {
	if why := s.cluster.permit(c.Request.Key, protocol.RoleAdmin, toServeBoinc); why != nil {
		return refusal(why)
	}
	next := &BoincApplication{List: c.List, Programs: slices.Clone(c.Programs), Projects: slices.Clone(c.Projects)}
	switch old := s.cluster.BoincApplication; {
	case old == nil:
	case old.List == c.List:
		return Answer{Existed: true}
	case slices.Equal(old.Programs, c.Programs): // only the key is new
		next.Replaced = old.Replaced
	default:
		next.Replaced = old.Programs
	}
	s.cluster.BoincApplication = next
	return Answer{}
}

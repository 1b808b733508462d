package state

import (
	"github.com/sheafgrid/sheaf/coordinator/state/pages"
	"github.com/sheafgrid/sheaf/task"
)

// Life is a host's record with one app version. Only Fails and Next still matter (pace.go); the other fields belong to
// old jobs with a bound, in which a wrong result ended a life and began a new one.
type Life struct {
	Host    task.HostID    `msgpack:"h"`
	Version task.VersionID `msgpack:"v"`
	State   LifeState      `msgpack:"s"`
	Strikes uint8          `msgpack:"k"`           // lives before it that ended with a wrong result
	Trials  uint8          `msgpack:"q"`           // on trial: known results that it still has to confirm
	Tenure  uint32         `msgpack:"t"`           // results returned
	Clean   uint32         `msgpack:"c"`           // of them, confirmed by others
	GivenUp uint64         `msgpack:"g"`           // its last 64 attempts, the latest lowest: 1 if it gave that up
	Last    uint32         `msgpack:"l"`           // slot of its latest vote; each vote knows the one before
	Era     uint32         `msgpack:"e"`           // of its version, in which it was last counted
	Fails   uint8          `msgpack:"x,omitempty"` // by how many it had more failures than accepted results
	Next    task.Millis    `msgpack:"n,omitempty"` // when it is to have its next task, where it has failures
	Found   *Finding       `msgpack:"f,omitempty"` // how the life before it ended; nobody changes it
	End     uint32         `msgpack:"z,omitempty"` // once it is over: the how manieth of its version that ended so
}

type lifeKey struct {
	host    task.HostID
	version task.VersionID
}

// lifeOf returns the place of a host's present life with an app version; 0 if it has none yet.
func (s *reputation) lifeOf(host task.HostID, version task.VersionID) uint32 {
	return s.present[lifeKey{host, version}]
}

// lifeAt is lifeOf for the app version that computes a stage.
func (s *reputation) lifeAt(stage task.StageID, host task.HostID) uint32 {
	return s.lifeOf(host, s.work.versionOf(stage))
}

// live returns the place of a host's present life, begun if there is none.
func (s *reputation) live(host task.HostID, version task.VersionID) uint32 {
	place := s.lifeOf(host, version)
	switch l := s.lives.At(place); {
	case place == 0:
		return s.beginLife(Life{Host: host, Version: version})
	case l.State == LifeOver: // through no fault of the host's
		return s.beginLife(l.successor())
	}
	return place
}

func (s *reputation) beginLife(l Life) uint32 {
	place := pages.Append(&s.lives, l)
	s.present[lifeKey{l.Host, l.Version}] = place
	return place
}

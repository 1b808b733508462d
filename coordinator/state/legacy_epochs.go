package state

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"

	"github.com/sheafgrid/sheaf/coordinator/state/pages"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
	"github.com/sheafgrid/sheaf/validation"
)

// Epoch is a time in which lots are drawn with one key (T4).
type Epoch struct {
	Began task.Millis `msgpack:"b"`
	Drawn uint64      `msgpack:"d"` // results that took part and are not sealed
	Told  uint64      `msgpack:"t"` // the entry of the public log that has its key; 0: none has
	// Key is that of an epoch before a restore, which the cluster's secret does not give any more. It is here until it
	// is told.
	Key []byte `msgpack:"k,omitempty"`
}

// Epochs are the keys of the lots by which results are checked.
type Epochs struct {
	cluster *Cluster
	log     *Log
	table   pages.Table[uint32, Epoch]
	drawn   *validation.Lots // with the key of the present one; nil: not made yet
}

// NextEpoch begins the next epoch, if the present one is number Epoch: results from now on take part with its key.
type NextEpoch struct {
	Epoch uint32 `msgpack:"e"`
}

// Key is the key of an epoch. It follows from the cluster's secret, so that only coordinators know it, and says nothing
// of the others: one that is over can be published once all that was drawn with it is sealed.
func (s *Epochs) Key(epoch uint32) []byte {
	if epoch < s.table.Len() && s.table.At(epoch).Key != nil {
		return s.table.At(epoch).Key
	}
	mac := hmac.New(sha256.New, s.cluster.Secret)
	mac.Write(binary.BigEndian.AppendUint32([]byte("sheaf epoch "), epoch))
	return mac.Sum(nil)
}

// Told is the entry of the public log that has the key of an epoch, if one has.
func (s *Epochs) Told(epoch uint64) (entry uint64, ok bool) {
	if epoch >= uint64(s.table.Len()) {
		return 0, false
	}
	entry = s.table.At(uint32(epoch)).Told
	return entry, entry != 0
}

// begin begins the next epoch. The hash of its key is public already, and that of the one after it is published now: so
// each was fixed before anybody could know what will be drawn with it.
func (s *Epochs) begin() {
	s.cluster.Epoch = pages.Append(&s.table, Epoch{Began: s.cluster.Now})
	s.drawn = nil
	s.announce(s.cluster.Epoch+1, false)
}

func (c *NextEpoch) apply(s *State) (_ Answer) {
	if c.Epoch != s.cluster.Epoch {
		return
	}
	s.Epochs.begin()
	s.Epochs.tell(c.Epoch)
	return
}

// enter counts a result that takes part in the draws of an epoch.
func (s *Epochs) enter(epoch uint32) { s.table.Edit(epoch).Drawn++ }

// forget notes that a result that took part in the lots of an epoch is sealed. With the last one the epoch ends, so
// that whoever has the results need not wait for its key.
func (s *Epochs) forget(epoch uint32) {
	e := s.table.Edit(epoch)
	e.Drawn--
	if e.Drawn > 0 {
		return
	}
	if epoch == s.cluster.Epoch {
		s.begin()
	}
	s.tell(epoch)
}

// tell publishes the key of an epoch that is over, once all that was drawn with it is sealed.
func (s *Epochs) tell(epoch uint32) {
	if e := s.table.At(epoch); epoch == s.cluster.Epoch || e.Drawn > 0 || e.Told != 0 {
		return
	}
	entry := s.log.entries.Len()
	s.announce(epoch, true)
	e := s.table.Edit(epoch)
	e.Told, e.Key = entry, nil
}

func (s *Epochs) announce(epoch uint32, whole bool) {
	key := s.Key(epoch)
	a := protocol.AnnouncedEpoch{Epoch: uint64(epoch), Hash: task.Sum(key)}
	if whole {
		copy(a.Key[:], key)
	}
	s.log.add(&a)
}

// renew goes on with the keys that a new secret gives. Whoever has the old one knows the key of the present epoch, and
// of the next, whose hash is public: nothing is drawn with them any more. What was drawn is told in its time.
func (s *Epochs) renew(secret []byte) {
	present := s.cluster.Epoch
	pages.Append(&s.table, Epoch{Began: s.cluster.Now})
	for i := range s.table.From(1) {
		if s.table.At(i).Told == 0 {
			s.table.Edit(i).Key = s.Key(i)
		}
	}
	s.cluster.Secret = secret
	s.announce(present+2, false)
	s.begin()
	s.tell(present)
	s.tell(present + 1)
}

// lots draws with the key of the present epoch.
func (s *Epochs) lots() *validation.Lots {
	if s.drawn == nil {
		s.drawn = validation.NewLots(s.Key(s.cluster.Epoch))
	}
	return s.drawn
}
